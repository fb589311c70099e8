/* Implements the `tree` endpoint: lists the children of a prefix, which are the
 * folders and keys directly under it, by seeking past each folder. It then adds
 * key sizes and folder counts. */
#include "internal.h"

#include <string.h>

#define TREE_LIMIT_MAX 2000
#define TREE_LIMIT_UNSET 200
#define TREE_VALUE_BYTES_MAX 1024
/* After skipping this many keys of a folder that is already listed, the scan
 * seeks to the folder's end. */
#define SEEK_AFTER_KEYS 16
/* Counting for one response stops at about this many keys. That takes about
 * 50 ms if mvcc must count them one by one. */
#define TREE_COUNTED_MAX 1500000

struct tree_item {
    struct bytes key; /* a folder's name ends with the separator */
    bool folder;
    int64_t keys;
    struct json_object *row;
};

struct tree {
    struct span span; /* the range left to list */
    struct bytes prefix;
    struct bytes sep;
    size_t limit;
    size_t values;
    struct tree_item *items;
    size_t n;
    size_t bytes;     /* size of the keys that were listed or stepped over */
    unsigned passed;  /* keys skipped in the last folder */
    bool paged;       /* the request has `after` or `last` */
    size_t back;      /* children left for step_back; 0: list forward */
    struct bytes end; /* step_back continues before this key */
    bool more;
    bool listed;
    struct json_object *list;
    size_t sent;    /* items that have a row */
    size_t counted; /* items that count_folders has handled */
    int64_t left;   /* how many more keys may be counted */
};

/* ---- listing the children ---- */

static bool is_last_folder(const struct tree *tree, struct bytes folder)
{
    const struct tree_item *last =
        tree->n > 0 ? &tree->items[tree->n - 1] : NULL;

    return last != NULL && last->folder && bytes_cmp(last->key, folder) == 0;
}

static int visit_child(void *arg, const struct mvcc_kv *kv)
{
    struct job *job = arg;
    struct tree *tree = job->state;
    struct bytes folder = view_folder(tree->prefix, tree->sep, kv->key);
    bool is_folder = folder.data != NULL;
    struct bytes name = is_folder ? folder : kv->key;

    if (is_folder && is_last_folder(tree, folder))
        return ++tree->passed >= SEEK_AFTER_KEYS ? MVCC_ENOUGH : 0;
    if (tree->n == tree->limit || tree->bytes > RESPONSE_KEY_BYTES) {
        tree->more = true;
        return MVCC_ENOUGH;
    }
    tree->passed = 0;
    tree->bytes += name.len;
    tree->items[tree->n++] = (struct tree_item){
        .key = bytes_of(arena_dup(&job->arena, name.data, name.len), name.len),
        .folder = is_folder,
    };
    return 0;
}

/* Continues the listing after `key`, or after all keys in it if it is a
 * folder. */
static void seek_behind(struct job *job, struct tree *tree, struct bytes key)
{
    struct span passed = view_folder(tree->prefix, tree->sep, key).data != NULL
                             ? span_of_prefix(&job->arena, key)
                             : span_of_key(&job->arena, key);

    tree->span.begin = passed.end;
    /* No key sorts after a folder whose name is all 0xff bytes. */
    tree->listed = passed.end.len == 0;
}

/* Finds the start of the last page. It steps back from the end, one child at a
 * time, to the child before that page. */
static int step_back(struct job *job, struct tree *tree)
{
    struct buf key = {0};
    int err = 0;

    while (tree->back > 0 && !job_is_due(job) && err == 0) {
        struct bytes child;
        struct bytes folder;

        err = view_last(job, (struct span){tree->span.begin, tree->end},
                        tree->prefix, &key);
        if (err < 0 || key.len == 0) {
            tree->back = 0;
            tree->bytes = 0;
            break;
        }
        child = bytes_of(arena_dup(&job->arena, key.data, key.len), key.len);
        folder = view_folder(tree->prefix, tree->sep, child);
        tree->end = folder.data != NULL ? folder : child;
        tree->bytes += key.len;
        if (--tree->back > 0 && tree->bytes <= RESPONSE_KEY_BYTES)
            continue;
        tree->back = 0;
        tree->bytes = 0;
        json_out_bytes(job->response, "after", "after64", tree->end);
        seek_behind(job, tree, tree->end);
    }
    buf_close(&key);
    return err;
}

static int list_children(struct job *job, struct tree *tree)
{
    while (!tree->listed && !job_is_due(job)) {
        int err = view_range(job, tree->span, MVCC_KEYS, visit_child, job);

        if (err < 0)
            return err;
        tree->listed = err == 0 || tree->more;
        if (!tree->listed)
            seek_behind(job, tree, tree->items[tree->n - 1].key);
    }
    return 0;
}

/* ---- rows and counts ---- */

static int json_out_rows(struct job *job, struct tree *tree)
{
    int err = 0;

    for (; tree->sent < tree->n && !job_is_due(job) && err == 0; tree->sent++) {
        struct tree_item *item = &tree->items[tree->sent];

        item->row = json_out_item(tree->list);
        json_out_bytes(item->row, "k", "k64", item->key);
        if (item->folder)
            json_out_true(item->row, "folder", true);
        else
            err = view_row(job, item->key, item->row, tree->values);
    }
    return err;
}

static int count_folder(struct job *job, struct tree *tree,
                        struct tree_item *item)
{
    int err = 0;

    if (tree->left > 0)
        err = view_count(job, span_of_prefix(&job->arena, item->key),
                         tree->left, &item->keys);
    json_out_int(item->row, "keys", item->keys > 0 ? item->keys : 1);
    if (item->keys >= tree->left)
        json_out_true(item->row, "at_least", true);
    tree->left -= item->keys;
    return err;
}

static int count_folders(struct job *job, struct tree *tree)
{
    int err = 0;

    for (; tree->counted < tree->n && !job_is_due(job) && err == 0;
         tree->counted++)
        if (tree->items[tree->counted].folder)
            err = count_folder(job, tree, &tree->items[tree->counted]);
    return err;
}

/* Reports the number of keys under the prefix. It reuses the items' counts if
 * they are complete. */
static int count_all(struct job *job, struct tree *tree)
{
    int64_t sum = 0;
    int64_t n = 0;
    bool exact = !tree->more && tree->left > 0;
    int err = 0;

    for (size_t i = 0; i < tree->n; i++)
        sum += tree->items[i].folder ? tree->items[i].keys : 1;
    if (!exact && tree->left > 0) {
        err = view_count(job, span_of_prefix(&job->arena, tree->prefix),
                         tree->left, &n);
        exact = n < tree->left;
    }
    json_out_int(job->response, "keys", n > sum ? n : sum);
    if (!exact)
        json_out_true(job->response, "at_least", true);
    return err;
}

/* ---- the request --------------------------------------------------------- */

static void ask_last(struct job *job, struct tree *tree)
{
    struct bytes before = ask_bytes(job, "before");

    if (!ask_bool(job, "last"))
        return;
    if (before.len > 0 && !bytes_has_prefix(before, tree->prefix))
        ask_refuse(job, "before", "a key or folder under the prefix");
    if (before.len > 0)
        tree->span.end = before;
    tree->end = tree->span.end;
    tree->back = tree->limit + 1;
    tree->paged = true;
}

static int begin_tree(struct job *job)
{
    static const struct ask_limits limits = {1, TREE_LIMIT_MAX,
                                             TREE_LIMIT_UNSET};
    static const struct ask_limits values = {0, TREE_VALUE_BYTES_MAX, 0};
    struct tree *tree = arena_zalloc(&job->arena, sizeof(*tree));
    struct bytes after = ask_bytes(job, "after");

    job->rev = ask_rev(job, "rev");
    tree->prefix = ask_bytes(job, "prefix");
    tree->sep = ask_text(job, "sep", "/");
    tree->limit = (size_t)ask_number(job, "limit", limits);
    tree->values = (size_t)ask_number(job, "values", values);
    tree->span = span_of_prefix(&job->arena, tree->prefix);
    tree->left = TREE_COUNTED_MAX;
    tree->paged = after.len > 0;
    if (tree->paged && !bytes_has_prefix(after, tree->prefix))
        ask_refuse(job, "after", "a key or folder under the prefix");
    if (!tree->paged)
        ask_last(job, tree);
    if (job->err < 0)
        return job->err;
    if (after.len > 0)
        seek_behind(job, tree, after);
    tree->items = arena_alloc(&job->arena, tree->limit * sizeof(*tree->items));
    job->state = tree;
    json_out_int(job->response, "rev", job->rev);
    tree->list = json_out_list(job->response, "items");
    return 0;
}

/* Each step before count_all stops when the time slice expires, and resumes in
 * the next time slice. */
int tree_run(struct job *job)
{
    struct tree *tree;
    int err = job->state == NULL ? begin_tree(job) : 0;

    if (err < 0)
        return err;
    tree = job->state;
    err = step_back(job, tree);
    if (err == 0 && tree->back == 0)
        err = list_children(job, tree);
    if (err == 0 && tree->listed)
        err = json_out_rows(job, tree);
    if (err == 0 && tree->listed && tree->sent == tree->n)
        err = count_folders(job, tree);
    job->goes_on =
        !tree->listed || tree->sent < tree->n || tree->counted < tree->n;
    if (err < 0 || job->goes_on)
        return err;
    if (tree->more)
        json_out_bytes(job->response, "next", "next64",
                       tree->items[tree->n - 1].key);
    return tree->paged ? 0 : count_all(job, tree);
}
