/* Reads ranges of the store on behalf of a user, and restricts them to the keys
 * that the user may read. */
#include "internal.h"

#include <string.h>

/* Converts an unbounded end from the span's form (empty) to mvcc's ("\0"). */
static struct bytes end_of(struct bytes end)
{
    return end.len > 0 ? end : bytes_of("", 1);
}

/* A span that ends at the key "\0" is empty, but mvcc would read that end as
 * unbounded. */
static bool ends_before_all(struct span span)
{
    return span.end.len == 1 && span.end.data[0] == 0;
}

int view_range(struct job *job, struct span span, enum mvcc_want want,
               mvcc_visit_cb visit, void *arg)
{
    struct span piece;
    int err = 0;

    while (err == 0 && !ends_before_all(span) &&
           spans_cut(&job->caller.readable, span, &piece)) {
        struct mvcc_range range = {.key = piece.begin,
                                   .end = end_of(piece.end),
                                   .rev = job->rev,
                                   .want = want};
        struct mvcc_range_result result;

        err = mvcc_range(job->reader, &range, visit, arg, &result);
        if (piece.end.len == 0)
            break;
        span.begin = piece.end;
    }
    return err;
}

int view_usage(struct job *job, struct span span, int64_t rev,
               mvcc_usage_cb visit, void *arg)
{
    struct span piece;
    int err = 0;

    while (err == 0 && !ends_before_all(span) &&
           spans_cut(&job->caller.readable, span, &piece)) {
        struct mvcc_range range = {
            .key = piece.begin, .end = end_of(piece.end), .rev = rev};

        err = mvcc_visit_usage(job->reader, &range, visit, arg);
        if (piece.end.len == 0)
            break;
        span.begin = piece.end;
    }
    return err;
}

int view_count(struct job *job, struct span span, int64_t enough,
               int64_t *count)
{
    struct span piece;
    int err = 0;

    *count = 0;
    while (err == 0 && *count < enough && !ends_before_all(span) &&
           spans_cut(&job->caller.readable, span, &piece)) {
        struct mvcc_range range = {.key = piece.begin,
                                   .end = end_of(piece.end),
                                   .rev = job->rev,
                                   .enough = enough - *count,
                                   .want = MVCC_COUNT};
        struct mvcc_range_result result;

        err = mvcc_range(job->reader, &range, NULL, NULL, &result);
        *count += result.count;
        if (piece.end.len == 0)
            break;
        span.begin = piece.end;
    }
    return err;
}

/* view_last does not distinguish keys that share this many bytes after the
 * prefix. */
#define LAST_DEPTH_MAX 512

static int keep_key(void *arg, const struct mvcc_kv *kv)
{
    struct buf *key = arg;

    key->len = 0;
    buf_append(key, kv->key.data, kv->key.len);
    return MVCC_ENOUGH;
}

/* Appends to `key` the greatest byte for which [key, end) is not empty, by
 * binary search. Such a byte exists, because the range had at least two keys,
 * and only one can equal `key`. Sets *count to the keys in the new range;
 * counting stops at about 2. */
static int add_byte(struct job *job, struct buf *key, struct bytes end,
                    int64_t *count)
{
    unsigned low = 0;
    unsigned high = 256;
    int err = 0;

    buf_append(key, "", 1);
    do {
        unsigned middle = (low + high) / 2;

        key->data[key->len - 1] = (uint8_t)middle;
        err = view_count(job, (struct span){bytes_of(key->data, key->len), end},
                         2, count);
        if (*count > 0)
            low = middle;
        else
            high = middle;
    } while (err == 0 && high > low && (high - low > 1 || *count == 0));
    return err;
}

/* Builds the last key byte by byte, because the MVCC index cannot be iterated
 * backward but counts keys quickly. */
int view_last(struct job *job, struct span span, struct bytes prefix,
              struct buf *key)
{
    int64_t count;
    int err = view_count(job, span, 2, &count);

    key->len = 0;
    if (err < 0 || count == 0)
        return err;
    buf_append(key, prefix.data, prefix.len);
    while (err == 0 && count > 1 && key->len < prefix.len + LAST_DEPTH_MAX)
        err = add_byte(job, key, span.end, &count);
    if (err == 0)
        err = view_range(job,
                         (struct span){bytes_of(key->data, key->len), span.end},
                         MVCC_KEYS, keep_key, key);
    return err < 0 ? err : 0;
}

struct row {
    struct json_object *object;
    size_t piece;
};

static int json_out_row(void *arg, const struct mvcc_kv *kv)
{
    const struct row *row = arg;
    struct mvcc_fields fields;

    json_out_version(row->object, kv);
    if (row->piece > 0 && mvcc_decode(kv->record, &fields) == 0)
        json_out_piece(row->object, fields.value, row->piece);
    return 0;
}

int view_row(struct job *job, struct bytes key, struct json_object *row,
             size_t piece)
{
    struct mvcc_range range = {
        .key = key, .rev = job->rev, .want = MVCC_RECORDS};
    struct mvcc_range_result result;

    return view_has(job, key) ? mvcc_range(job->reader, &range, json_out_row,
                                           &(struct row){row, piece}, &result)
                              : 0;
}

bool view_has(const struct job *job, struct bytes key)
{
    return spans_have(&job->caller.readable, key);
}

int64_t view_compacted(const struct job *job)
{
    int64_t rev = mvcc_compacted(job->console->mvcc);

    return rev > 0 ? rev : 0;
}

bool view_has_all(const struct job *job)
{
    const struct spans *readable = &job->caller.readable;

    return readable->n == 1 &&
           span_covers(readable->items[0],
                       (struct span){.begin = bytes_of("", 1)});
}

struct bytes view_folder(struct bytes prefix, struct bytes sep,
                         struct bytes key)
{
    const uint8_t *rest = key.data + prefix.len;
    const uint8_t *at =
        sep.len > 0 ? memmem(rest, key.len - prefix.len, sep.data, sep.len)
                    : NULL;

    return at == NULL ? bytes_of(NULL, 0)
                      : bytes_of(key.data, (size_t)(at - key.data) + sep.len);
}
