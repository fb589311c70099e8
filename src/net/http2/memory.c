/* The library's memory: the shard's blocks, and one send buffer for all
 * sessions of a shard.
 *
 * The send buffer, 16 KB, is by far the largest part of a session, and each has
 * one from the beginning. nghttp2_session_mem_send writes a frame there and
 * returns it, and session.c copies it at once, before any session writes the
 * next; so they can share it. A header block's further frames lie elsewhere. */
#include "internal.h"

#include <string.h>

/* The one thing of that size that a session asks for when it is made. */
#define SEND_BUFFER_MIN ((size_t)16 * 1024)

static struct shard *shard_of_session(const struct http2_session *session)
{
    return connection_shard(session->connection);
}

static void *library_malloc(size_t size, void *arg)
{
    struct http2_session *session = arg;

    if (!session->made && !session->shares_buffer && size >= SEND_BUFFER_MIN &&
        size <= SHARD_SCRATCH_BYTES) {
        session->shares_buffer = true;
        return shard_scratch(shard_of_session(session));
    }
    return shard_alloc(shard_of_session(session), size);
}

static void library_free(void *ptr, void *arg)
{
    struct shard *shard = shard_of_session(arg);

    if (ptr != shard_scratch(shard))
        shard_free(shard, ptr);
}

static void *library_calloc(size_t n, size_t size, void *arg)
{
    if (size > 0 && n > SIZE_MAX / size)
        return NULL;
    return memset(shard_alloc(shard_of_session(arg), n * size), 0, n * size);
}

static void *library_realloc(void *ptr, size_t size, void *arg)
{
    struct shard *shard = shard_of_session(arg);
    void *copy;

    if (ptr == NULL)
        return library_malloc(size, arg);
    if (ptr != shard_scratch(shard))
        return shard_realloc(shard, ptr, size);
    copy = shard_alloc(shard, size);
    memcpy(copy, ptr, size < SEND_BUFFER_MIN ? size : SEND_BUFFER_MIN);
    return copy;
}

nghttp2_mem memory_of(struct http2_session *session)
{
    return (nghttp2_mem){session, library_malloc, library_free, library_calloc,
                         library_realloc};
}
