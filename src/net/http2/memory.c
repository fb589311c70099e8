/* Gives nghttp2 an allocator that uses the shard's block cache. */
#include "internal.h"

#include <string.h>

static struct shard *shard_of_session(const struct http2_session *session)
{
    return connection_shard(session->connection);
}

static void *library_malloc(size_t size, void *arg)
{
    return shard_alloc(shard_of_session(arg), size);
}

static void library_free(void *ptr, void *arg)
{
    shard_free(shard_of_session(arg), ptr);
}

static void *library_calloc(size_t n, size_t size, void *arg)
{
    if (size > 0 && n > SIZE_MAX / size)
        return NULL;
    return memset(shard_alloc(shard_of_session(arg), n * size), 0, n * size);
}

static void *library_realloc(void *ptr, size_t size, void *arg)
{
    return shard_realloc(shard_of_session(arg), ptr, size);
}

nghttp2_mem memory_of(struct http2_session *session)
{
    return (nghttp2_mem){session, library_malloc, library_free, library_calloc,
                         library_realloc};
}
