/* Collects outgoing bytes. Small pieces are copied into one buffer, and large
 * payloads are referenced in place. */
#ifndef CHORAD_PEER_OUT_H
#define CHORAD_PEER_OUT_H

#include "chorad/base/mem.h"
#include <stdbool.h>
#include <uv.h>

/* Payloads of at least this size are cheaper to reference than to copy. */
#define OUT_REF_MIN 2048
/* Maximum referenced payloads, so that all pieces fit in one writev(2). */
#define OUT_REFS_MAX 500
#define OUT_BUFS_MAX (2 * OUT_REFS_MAX + 1)

/* A referenced payload, which follows the first `at` copied bytes. */
struct out_ref {
    size_t at;
    struct shared *owner;
    const uint8_t *data;
    size_t len;
};

/* Zeroed memory is empty. */
struct out {
    struct buf copied;
    struct out_ref *refs;
    size_t ref_count;
    size_t ref_cap;
    size_t len; /* all bytes, copied or not */
};

/* Reserves `extra` bytes. The caller writes them and then calls out_added. */
static inline uint8_t *out_reserve(struct out *out, size_t extra)
{
    return buf_reserve(&out->copied, extra);
}

static inline void out_added(struct out *out, const uint8_t *end)
{
    size_t added = (size_t)(end - (out->copied.data + out->copied.len));
    out->copied.len += added;
    out->len += added;
}

void out_append(struct out *out, const void *data, size_t len);

/* Appends a payload by taking a reference on `owner`. Copies it instead if it is
 * small, `owner` is NULL, or OUT_REFS_MAX is reached. */
void out_payload(struct out *out, struct shared *owner, const uint8_t *data,
                 size_t len);

/* Returns true if the batch is full and should be written. */
static inline bool out_is_full(const struct out *out, size_t bytes_max)
{
    return out->len >= bytes_max || out->ref_count >= OUT_REFS_MAX;
}

/* Fills `pieces` for writev(2) and returns their number, at most OUT_BUFS_MAX. */
size_t out_pieces(const struct out *out, uv_buf_t *pieces);

/* Empties `out`. Keeps its buffer unless that exceeds 4 MiB. */
void out_reset(struct out *out);
void out_close(struct out *out);

#endif
