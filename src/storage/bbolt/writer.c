/* Writes a bbolt file in two passes: the first counts pages and the second emits
 * them. tree.c builds the pages of each bucket. */
#include "tree.h"

#include "chorad/base/check.h"
#include <stdlib.h>

struct root_entry {
    struct root_entry *next;
    uint64_t page;
    size_t len;
    uint8_t name[];
};

struct bbolt_writer {
    struct tree tree;
    /* The buckets of the current pass. end_pass writes them to the root
     * bucket. */
    struct root_entry *first;
    struct root_entry *last;
    bool planned;
    struct bbolt_info plan;
};

struct bbolt_writer *bbolt_writer_open(void)
{
    struct bbolt_writer *w = mem_zalloc(sizeof(*w));

    tree_open(&w->tree);
    return w;
}

static void forget_buckets(struct bbolt_writer *w)
{
    while (w->first != NULL) {
        struct root_entry *entry = w->first;

        w->first = entry->next;
        free(entry);
    }
    w->last = NULL;
}

void bbolt_writer_close(struct bbolt_writer *w)
{
    if (w == NULL)
        return;
    forget_buckets(w);
    tree_close(&w->tree);
    free(w);
}

static int end_bucket(struct bbolt_writer *w)
{
    return w->last != NULL ? tree_end(&w->tree, &w->last->page) : 0;
}

int bbolt_writer_bucket(struct bbolt_writer *w, struct bytes name)
{
    struct root_entry *entry;
    int err;

    if (name.len > BBOLT_KEY_MAX)
        return ERR_TOOBIG;
    if (name.len == 0 ||
        (w->last != NULL &&
         bytes_cmp(bytes_of(w->last->name, w->last->len), name) >= 0))
        return ERR_INVALID;
    err = end_bucket(w);
    if (err < 0)
        return err;
    entry = mem_alloc(sizeof(*entry) + name.len);
    *entry = (struct root_entry){.len = name.len};
    memcpy(entry->name, name.data, name.len);
    if (w->last != NULL)
        w->last->next = entry;
    else
        w->first = entry;
    w->last = entry;
    return 0;
}

int bbolt_writer_put(struct bbolt_writer *w, struct bytes key,
                     struct bytes value)
{
    if (w->last == NULL)
        return ERR_INVALID;
    return tree_put(&w->tree, key, value, 0);
}

/* Finishes the last bucket, writes the root bucket, and sets *root to its page.
 * Every bucket gets its own pages. bbolt may store a small bucket inline, but
 * reads both forms. */
static int end_pass(struct bbolt_writer *w, uint64_t *root)
{
    int err = end_bucket(w);

    /* Every bucket's root page is known now, so the root bucket can follow
     * them. */
    for (struct root_entry *e = w->first; e != NULL && err == 0; e = e->next) {
        uint8_t value[BUCKET_BYTES];

        le_put_u64(value, e->page);
        le_put_u64(value + 8, 0);
        err = tree_put(&w->tree, bytes_of(e->name, e->len),
                       bytes_of(value, sizeof(value)), LEAF_IS_BUCKET);
    }
    forget_buckets(w);
    return err < 0 ? err : tree_end(&w->tree, root);
}

static int write_meta(struct bbolt_writer *w, uint64_t id, uint64_t txid)
{
    uint8_t page[BBOLT_PAGE_BYTES] = {0};
    struct bbolt_info meta = w->plan;

    meta.txid = txid;
    format_put_head(page, &(struct page_head){.id = id, .flags = PAGE_META});
    format_put_meta(page + PAGE_HEAD, &meta);
    return w->tree.write(w->tree.write_arg, bytes_of(page, sizeof(page)));
}

int bbolt_writer_plan(struct bbolt_writer *w, uint64_t txid,
                      bbolt_write_cb write, void *arg)
{
    int err;

    CHECK(!w->planned && txid > 0);
    err = end_pass(w, &w->plan.root);
    if (err < 0)
        return err;
    w->planned = true;
    w->plan.page_bytes = BBOLT_PAGE_BYTES;
    w->plan.pages = w->tree.next_page;
    /* Write no free list, like etcd on Linux. bbolt then finds the free pages
     * by walking the tree. */
    w->plan.free_list = NO_FREE_LIST;
    /* The meta pages come first in the file, and specify the root page. Finding
     * that page is the purpose of the first pass. */
    tree_restart(&w->tree, write, arg);
    /* Both meta pages describe the same tree, so a reader can use the second if
     * the first is damaged. bbolt writes its backups in the same way. */
    err = write_meta(w, 0, txid);
    return err < 0 ? err : write_meta(w, 1, txid - 1);
}

uint64_t bbolt_writer_size(const struct bbolt_writer *w)
{
    return w->plan.pages * BBOLT_PAGE_BYTES;
}

int bbolt_writer_finish(struct bbolt_writer *w)
{
    uint64_t root = 0;
    int err;

    CHECK(w->planned);
    err = end_pass(w, &root);
    if (err < 0)
        return err;
    /* If the second pass had different records, the meta pages that were
     * already written are wrong. */
    return root == w->plan.root && w->tree.next_page == w->plan.pages
               ? 0
               : ERR_INVALID;
}
