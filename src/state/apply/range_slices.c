/* Encodes large responses in slices. The part that apply_range_begin only
 * measured is read again, at the same revision, when there is buffer space for
 * it. */
#include "range.h"

#include "chorad/base/pb.h"

struct slice {
    struct apply_rest *rest;
    struct buf *out;
    size_t room;
    size_t skip; /* bytes of the kv under way that have been made before */
};

/* As much of the part as hasn't been made and there is room for. */
static void put_slice_part(struct slice *slice, struct bytes part)
{
    size_t skip = slice->skip < part.len ? slice->skip : part.len;
    size_t len = part.len - skip;

    if (len > slice->room)
        len = slice->room;
    if (len > 0)
        buf_append(slice->out, part.data + skip, len);
    slice->skip -= skip;
    slice->room -= len;
}

/* Ends the range where there is no more room. */
static int visit_slice(void *arg, const struct mvcc_kv *kv)
{
    struct slice *slice = arg;
    struct apply_rest *rest = slice->rest;
    size_t size = range_kv_size(kv);
    size_t left = size - rest->skip;
    bool whole = left <= slice->room;

    /* The record isn't the one that was measured. */
    if (size <= rest->skip)
        return ERR_CORRUPT;
    /* A kv may be longer than many slices. */
    rest->skip = whole ? 0 : rest->skip + slice->room;
    if (kv->record.data != NULL) {
        uint8_t head[16];
        uint8_t *end = pb_put_len(head, RANGE_KVS, kv->record.len);

        put_slice_part(slice, bytes_of(head, (size_t)(end - head)));
        put_slice_part(slice, kv->record);
    } else {
        struct buf made = {0};

        range_put_bare(&made, kv, 0);
        put_slice_part(slice, bytes_of(made.data, made.len));
        buf_close(&made);
    }
    rest->from.len = 0;
    buf_append(&rest->from, kv->key.data, kv->key.len);
    if (!whole)
        return MVCC_ENOUGH;
    /* The next key there can be. */
    buf_append(&rest->from, "", 1);
    rest->keys--;
    slice->skip = 0;
    return slice->room == 0 ? MVCC_ENOUGH : 0;
}

/* About as many as fit: keys are found before they are visited. */
static int64_t keys_for(const struct apply_rest *rest, size_t max)
{
    size_t each = (rest->skip + rest->len) / (size_t)rest->keys + 1;
    int64_t keys = (int64_t)(max / each) + 2;

    return keys < rest->keys ? keys : rest->keys;
}

int apply_range_rest(struct mvcc_reader *reader, struct apply_rest *rest,
                     size_t max, struct buf *out)
{
    struct slice slice = {rest, out, max, rest->skip};
    int64_t keys = keys_for(rest, max);
    int64_t left = rest->keys - keys;
    /* `from` moves on while it is read. */
    struct buf from = rest->from;
    struct mvcc_range range = {
        .key = bytes_of(from.data, from.len),
        .end = bytes_of(rest->end.data, rest->end.len),
        .rev = rest->rev,
        .limit = keys,
        .enough = keys,
        .want = rest->want,
    };
    struct mvcc_range_result result;
    size_t before = out->len;
    int err;

    rest->from = (struct buf){0};
    /* At once: it would grow to twice as much, and lie there with it. */
    (void)buf_reserve(out,
                      (max < rest->len ? max : rest->len) + rest->tail.len);
    err = mvcc_range(reader, &range, visit_slice, &slice, &result);
    buf_close(&from);
    if (err < 0)
        return err;
    if (rest->keys == 0)
        buf_append(out, rest->tail.data, rest->tail.len);
    /* At the same revision there is the same to be read. What the client was
     * told of the length can't be taken back. */
    if (out->len - before > rest->len || (err == 0 && rest->keys > left))
        return ERR_CORRUPT;
    rest->len -= out->len - before;
    return rest->keys == 0 && rest->len > 0 ? ERR_CORRUPT : 0;
}

void apply_rest_reset(struct apply_rest *rest)
{
    size_t max = rest->max;

    apply_rest_close(rest);
    rest->max = max;
}

void apply_rest_close(struct apply_rest *rest)
{
    buf_close(&rest->from);
    buf_close(&rest->end);
    buf_close(&rest->tail);
    *rest = (struct apply_rest){0};
}
