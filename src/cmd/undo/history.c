/* Reads the keys under a prefix at one revision from the cluster, in pages.
 *
 * A Range limits keys, not bytes. The limit starts small, doubles while pages
 * are small, and shrinks when they are large. */
#include "internal.h"

#include "chorad/base/key_prefix.h"

#include <inttypes.h>
#include <stdlib.h>

#define PAGE_KEYS_FIRST 16
#define PAGE_KEYS_MAX 4096
#define PAGE_BYTES ((size_t)1024 * 1024)

struct history {
    struct undo_source source; /* first, so that it can be cast */
    const struct undo_cluster *cluster;
    int64_t revision;
    int64_t limit;
    struct buf from; /* the lowest key that has not been returned */
    struct buf end;
    struct arena arena;
    Etcdserverpb__RangeResponse *page;
    size_t position;
    struct undo_kv kv;
};

static void adapt_limit(struct history *history)
{
    size_t bytes = protobuf_c_message_get_packed_size(&history->page->base);

    if (bytes < PAGE_BYTES && history->limit < PAGE_KEYS_MAX)
        history->limit *= 2;
    else if (bytes > 4 * PAGE_BYTES && history->limit > 1)
        history->limit /= 2;
}

static int read_page(struct history *history, struct errmsg *msg)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    int err;

    request.key = undo_binary(bytes_of(history->from.data, history->from.len));
    request.range_end =
        undo_binary(bytes_of(history->end.data, history->end.len));
    request.revision = history->revision;
    for (;;) {
        arena_reset(&history->arena);
        request.limit = history->limit;
        err = undo_send_range(history->cluster, &request, &history->arena,
                              &history->page, msg);
        if (err != ERR_TOOBIG || history->limit == 1)
            break;
        history->limit = 1;
    }
    if (err == 0 && history->page->more && history->page->n_kvs == 0)
        err = err_set(msg, ERR_MALFORMED, "the server sent an empty page");
    if (err < 0)
        return err_wrap(msg, err, "cannot read revision %" PRId64,
                        history->revision);
    history->position = 0;
    adapt_limit(history);
    return 0;
}

static int next_in_history(struct undo_source *source,
                           const struct undo_kv **kv, struct errmsg *msg)
{
    struct history *history = (struct history *)source;
    struct buf *from = &history->from;

    *kv = NULL;
    if (history->position == history->page->n_kvs && history->page->more) {
        int err = read_page(history, msg);

        if (err < 0)
            return err;
    }
    if (history->position == history->page->n_kvs)
        return 0;
    history->kv = undo_kv_of(history->page->kvs[history->position++]);
    if (bytes_cmp(history->kv.key, bytes_of(from->data, from->len)) < 0)
        return err_set(msg, ERR_MALFORMED, "the server sent keys out of order");
    from->len = 0;
    buf_append(from, history->kv.key.data, history->kv.key.len);
    buf_append(from, "", 1);
    *kv = &history->kv;
    return 0;
}

static void close_history(struct undo_source *source)
{
    struct history *history = (struct history *)source;

    arena_close(&history->arena);
    buf_close(&history->from);
    buf_close(&history->end);
    free(history);
}

int undo_history_open(const struct undo_cluster *cluster, int64_t revision,
                      struct undo_source **out, struct errmsg *msg)
{
    struct history *history = mem_zalloc(sizeof(*history));
    int err;

    history->source = (struct undo_source){next_in_history, close_history};
    history->cluster = cluster;
    history->revision = revision;
    history->limit = PAGE_KEYS_FIRST;
    if (cluster->prefix.len > 0)
        buf_append(&history->from, cluster->prefix.data, cluster->prefix.len);
    else
        buf_append(&history->from, "", 1);
    key_prefix_end(&history->end, cluster->prefix);
    err = read_page(history, msg);
    if (err < 0)
        close_history(&history->source);
    else
        *out = &history->source;
    return err;
}
