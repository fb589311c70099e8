/* Queues output for a socket and sends it with writev. Small pieces are copied
 * together into chunks, and large ones are referenced in place. */
#include "internal.h"

#include "chorad/base/check.h"

#include <errno.h>
#include <linux/sockios.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#define RING_FIRST 8
#define CHUNKS_KEPT ((size_t)64)

static struct stretch *stretch_at(struct output *out, size_t i)
{
    return &out->ring[(out->head + i) & (out->cap - 1)];
}

static void ring_grow(struct output *out, struct shard *shard)
{
    size_t cap = out->cap == 0 ? RING_FIRST : out->cap * 2;
    struct stretch *ring = shard_alloc(shard, cap * sizeof(*ring));

    for (size_t i = 0; i < out->n; i++)
        ring[i] = *stretch_at(out, i);
    shard_free(shard, out->ring);
    out->ring = ring;
    out->cap = cap;
    out->head = 0;
}

static struct stretch *stretch_add(struct output *out, struct shard *shard)
{
    struct stretch *s;

    if (out->n == out->cap)
        ring_grow(out, shard);
    s = stretch_at(out, out->n++);
    *s = (struct stretch){0};
    return s;
}

/* ---- chunks ---------------------------------------------------------- */

static struct chunk *chunk_take(struct shard *shard)
{
    struct chunk *chunk = shard->chunks;

    if (chunk == NULL)
        return mem_alloc(sizeof(*chunk));
    shard->chunks = chunk->next;
    shard->chunks_n--;
    return chunk;
}

static void chunk_give(struct shard *shard, struct chunk *chunk)
{
    if (shard->chunks_n >= CHUNKS_KEPT) {
        free(chunk);
        return;
    }
    chunk->next = shard->chunks;
    shard->chunks = chunk;
    shard->chunks_n++;
}

void output_close_pool(struct shard *shard)
{
    while (shard->chunks != NULL) {
        struct chunk *chunk = shard->chunks;

        shard->chunks = chunk->next;
        free(chunk);
    }
    shard->chunks_n = 0;
}

/* Hands the full open chunk to the last stretch in the queue, which releases it
 * once it has been written. */
static void chunk_leave(struct output *out)
{
    CHECK(out->n > 0);
    stretch_at(out, out->n - 1)->chunk = out->open;
    out->open = NULL;
}

/* ---- queueing -------------------------------------------------------- */

/* Copies the bytes into the open chunk, and queues them. */
static void fill_chunk(struct output *out, struct shard *shard,
                       const uint8_t *data, size_t len)
{
    uint8_t *to = out->open->data + out->filled;
    struct stretch *last = out->n > 0 ? stretch_at(out, out->n - 1) : NULL;

    memcpy(to, data, len);
    out->filled += len;
    out->bytes += len;
    /* Extend the last stretch if it ends where these bytes begin in the same
     * chunk. This keeps the vector for writev short. */
    if (last != NULL && last->data + last->len == to && last->release == NULL &&
        out->filled > len) {
        last->len += len;
        return;
    }
    last = stretch_add(out, shard);
    last->data = to;
    last->len = len;
}

void output_put(struct output *out, struct shard *shard, const void *data,
                size_t len)
{
    const uint8_t *from = data;

    while (len > 0) {
        size_t part;

        if (out->open != NULL && out->filled == CHUNK_BYTES)
            chunk_leave(out);
        if (out->open == NULL) {
            out->open = chunk_take(shard);
            out->filled = 0;
        }
        part = CHUNK_BYTES - out->filled;
        if (part > len)
            part = len;
        fill_chunk(out, shard, from, part);
        from += part;
        len -= part;
    }
}

void connection_put(struct connection *c, const void *data, size_t len)
{
    output_put(&c->out, c->shard, data, len);
}

void connection_put_ref(struct connection *c, struct bytes bytes,
                        void (*release)(void *owner), void *owner)
{
    struct stretch *s;

    /* Release an empty piece at once. An entry leaves the queue only as bytes
     * are written, so an empty one could stay there. */
    if (bytes.len == 0) {
        if (release != NULL)
            release(owner);
        return;
    }
    s = stretch_add(&c->out, c->shard);
    s->data = bytes.data;
    s->len = bytes.len;
    s->release = release;
    s->owner = owner;
    c->out.bytes += bytes.len;
}

size_t connection_queued(const struct connection *c)
{
    return c->out.bytes + (c->secure != NULL ? c->secure->out.bytes : 0);
}

uint64_t connection_written(const struct connection *c)
{
    return c->secure != NULL ? c->secure->out.written : c->out.written;
}

uint64_t connection_delivered(const struct connection *c)
{
    uint64_t written = connection_written(c);
    int unsent = 0;

    (void)ioctl(c->fd, SIOCOUTQ, &unsent);
    return written > (uint64_t)unsent ? written - (uint64_t)unsent : 0;
}

size_t connection_room(const struct connection *c)
{
    size_t waiting = connection_queued(c);

    return waiting >= OUTPUT_BYTES ? 0 : OUTPUT_BYTES - waiting;
}

bool connection_is_sent(const struct connection *c)
{
    return connection_queued(c) == 0;
}

/* ---- writing --------------------------------------------------------- */

static void stretch_done(struct shard *shard, struct stretch *s)
{
    if (s->release != NULL)
        s->release(s->owner);
    if (s->chunk != NULL)
        chunk_give(shard, s->chunk);
}

static void drop_written(struct output *out, struct shard *shard,
                         size_t written)
{
    out->bytes -= written;
    while (written > 0) {
        struct stretch *s = stretch_at(out, 0);

        if (written < s->len) {
            s->data += written;
            s->len -= written;
            return;
        }
        written -= s->len;
        stretch_done(shard, s);
        out->head = (out->head + 1) & (out->cap - 1);
        out->n--;
    }
}

/* An idle connection keeps no memory for output. */
static void release_output(struct output *out, struct shard *shard)
{
    if (out->open != NULL)
        chunk_give(shard, out->open);
    shard_free(shard, out->ring);
    *out = (struct output){.written = out->written};
}

size_t output_peek(struct output *out, struct iovec *vectors, size_t room,
                   size_t *bytes)
{
    size_t n = 0;

    for (*bytes = 0; n < out->n && n < VECTORS && *bytes < room; n++) {
        const struct stretch *s = stretch_at(out, n);
        size_t len = s->len < room - *bytes ? s->len : room - *bytes;

        vectors[n].iov_base = (void *)(uintptr_t)s->data;
        vectors[n].iov_len = len;
        *bytes += len;
    }
    return n;
}

void output_drop(struct output *out, struct shard *shard, size_t bytes)
{
    drop_written(out, shard, bytes);
    if (out->n == 0)
        release_output(out, shard);
}

int output_write(struct output *out, struct shard *shard, int fd)
{
    struct iovec vectors[VECTORS];

    while (out->bytes > 0) {
        size_t asked;
        size_t n = output_peek(out, vectors, SIZE_MAX, &asked);
        ssize_t written = writev(fd, vectors, (int)n);

        if (written < 0 && errno == EINTR)
            continue;
        if (written < 0)
            return errno;
        drop_written(out, shard, (size_t)written);
        out->written += (size_t)written;
        /* A short write means that the send buffer is full. Another call would
         * only return EAGAIN. */
        if ((size_t)written < asked)
            return EAGAIN;
    }
    if (out->n == 0)
        release_output(out, shard);
    return 0;
}

void output_close(struct output *out, struct shard *shard)
{
    for (size_t i = 0; i < out->n; i++)
        stretch_done(shard, stretch_at(out, i));
    release_output(out, shard);
}
