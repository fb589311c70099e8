/* Keeps the idle connections of all S3 stores of the process, each in a libcurl
 * multi handle.
 *
 * Some servers and proxies give each connection one of a few workers until it
 * closes, and queue further connections. An idle connection can then block a
 * request of another store, so the idle connections are closed when a request
 * stalls. */
#include "s3.h"

/* This exceeds the number of stores that a replay opens. */
#define IDLE_MAX 64
/* After the server may have queued a connection, this many requests close their
 * connection instead of returning it to the pool. */
#define UNPOOLED_REQUESTS 1000

static _Atomic(CURLM *) idle_handles[IDLE_MAX];
static atomic_int unpooled_requests;

static CURLM *take_idle_handle(void)
{
    CURLM *multi = NULL;

    for (size_t i = 0; i < IDLE_MAX && multi == NULL; i++)
        multi = atomic_exchange(&idle_handles[i], NULL);
    return multi;
}

CURLM *s3_pool_take(void)
{
    CURLM *multi = take_idle_handle();

    return multi != NULL ? multi : libcurl.curl_multi_init();
}

void s3_pool_return(CURLM *multi)
{
    if (unpooled_requests > 0)
        unpooled_requests--;
    else
        for (size_t i = 0; i < IDLE_MAX && multi != NULL; i++)
            multi = atomic_exchange(&idle_handles[i], multi);
    if (multi != NULL)
        (void)libcurl.curl_multi_cleanup(multi);
}

bool s3_pool_close_one(void)
{
    CURLM *multi = take_idle_handle();

    if (multi != NULL)
        (void)libcurl.curl_multi_cleanup(multi);
    return multi != NULL;
}

void s3_pool_unblock(bool is_new_connection)
{
    /* A request on a reused connection is only slow, not queued, so pooling is
     * suspended only for a new connection. */
    while (s3_pool_close_one())
        if (is_new_connection)
            unpooled_requests = UNPOOLED_REQUESTS;
}
