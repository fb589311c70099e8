/* Makes one HTTP exchange through libcurl, with timeouts and cancellation. */
#include "s3.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

/* A transfer that never stalls still times out: after twice the stall timeout,
 * plus the time that its bytes so far would take at this rate (16 kB/s). */
#define MIN_BYTES_PER_MS 16
#define BEST_EFFORT_MS 2000
/* After this long without progress, the server may have queued the connection
 * behind an idle one (see s3_pool.c). */
#define QUEUED_MS 1000

static size_t on_response_data(char *data, size_t size, size_t n, void *arg)
{
    struct s3_response *response = arg;

    if (size * n > response->body_max - response->body.len)
        return 0;
    buf_append(&response->body, data, size * n);
    return size * n;
}

static struct curl_slist *make_header_list(const struct s3_message *message)
{
    struct curl_slist *list = NULL;

    for (size_t i = 0; i < message->n_headers; i++) {
        list = libcurl.curl_slist_append(list, message->headers[i]);
        /* Abort when out of memory, as mem_alloc does. Continuing could drop
         * the If-None-Match header. */
        if (list == NULL)
            abort();
    }
    return list;
}

#define SET(option, value)                                                     \
    (libcurl.curl_easy_setopt(s3->easy, option, value) == CURLE_OK)

/* libcurl follows no redirects by default, so a redirect cannot send the
 * credentials to another host. */
static bool set_connection_options(struct s3 *s3,
                                   const struct s3_channel *channel)
{
    /* QUICK_EXIT keeps a cancellation from waiting for a DNS lookup. */
    return SET(CURLOPT_NOSIGNAL, 1L) && SET(CURLOPT_QUICK_EXIT, 1L) &&
           SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
           SET(CURLOPT_USERAGENT, "chorad/" CHORAD_VERSION) &&
           SET(CURLOPT_BUFFERSIZE, 128L << 10) &&
           (!channel->no_proxy || SET(CURLOPT_PROXY, "")) &&
           libcurl_set_cas(s3->easy, channel->ca_file,
                           channel->keeps_system_cas);
}

static bool set_request_options(struct s3 *s3, const struct s3_message *message,
                                struct curl_slist *headers,
                                struct s3_response *response)
{
    bool ok =
        SET(CURLOPT_URL, message->url) && SET(CURLOPT_HTTPHEADER, headers) &&
        SET(CURLOPT_CUSTOMREQUEST, message->method) &&
        SET(CURLOPT_NOBODY, (long)(strcmp(message->method, "HEAD") == 0)) &&
        SET(CURLOPT_ERRORBUFFER, response->transport_text) &&
        SET(CURLOPT_WRITEFUNCTION, on_response_data) &&
        SET(CURLOPT_WRITEDATA, response);

    /* PUT and POST need a Content-Length even without a body. */
    if (ok && message->method[0] == 'P')
        ok = SET(CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)message->body.len) &&
             SET(CURLOPT_POSTFIELDS,
                 message->body.len > 0 ? (const char *)message->body.data : "");
    return ok;
}

static uint64_t bytes_exchanged(struct s3 *s3,
                                const struct s3_response *response)
{
    curl_off_t sent = 0;

    (void)libcurl.curl_easy_getinfo(s3->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    return (uint64_t)sent + response->body.len;
}

static bool has_new_connection(struct s3 *s3)
{
    long count = 0;

    (void)libcurl.curl_easy_getinfo(s3->easy, CURLINFO_NUM_CONNECTS, &count);
    return count > 0;
}

static CURLcode run_transfer(struct objstore *store,
                             const struct s3_channel *channel,
                             struct s3_response *response)
{
    struct s3 *s3 = store->s3;
    uint64_t stall_ms =
        channel->best_effort && s3->config.stall_ms > BEST_EFFORT_MS
            ? BEST_EFFORT_MS
            : s3->config.stall_ms + channel->extra_wait_ms;
    uint64_t start_ms = clock_mono_ns() / NS_PER_MS;
    uint64_t progress_ms = start_ms;
    uint64_t bytes = 0;

    while (!atomic_load(&store->canceled)) {
        const CURLMsg *done;
        uint64_t now_ms;
        int count;

        if (libcurl.curl_multi_perform(s3->multi, &count) != CURLM_OK)
            return CURLE_FAILED_INIT;
        done = libcurl.curl_multi_info_read(s3->multi, &count);
        if (done != NULL)
            return done->data.result;
        now_ms = clock_mono_ns() / NS_PER_MS;
        if (bytes_exchanged(s3, response) != bytes) {
            bytes = bytes_exchanged(s3, response);
            progress_ms = now_ms;
        }
        if (now_ms - progress_ms > stall_ms ||
            now_ms - start_ms > 2 * stall_ms + bytes / MIN_BYTES_PER_MS)
            return CURLE_OPERATION_TIMEDOUT;
        if (now_ms - progress_ms > QUEUED_MS)
            s3_pool_unblock(has_new_connection(s3));
        if (libcurl.curl_multi_poll(s3->multi, NULL, 0, S3_POLL_MS, NULL) !=
            CURLM_OK)
            return CURLE_FAILED_INIT;
    }
    return CURLE_ABORTED_BY_CALLBACK;
}

static void copy_response_header(struct s3 *s3, const char *name,
                                 char out[S3_HEADER_MAX])
{
    struct curl_header *header;

    if (libcurl.curl_easy_header(s3->easy, name, 0, CURLH_HEADER, -1,
                                 &header) == CURLHE_OK)
        (void)snprintf(out, S3_HEADER_MAX, "%s", header->value);
}

int s3_transfer(struct objstore *store, const struct s3_message *message,
                const struct s3_channel *channel, struct s3_response *response,
                struct errmsg *msg)
{
    struct s3 *s3 = store->s3;
    struct curl_slist *headers = make_header_list(message);

    response->body_max = channel->body_max;
    response->transport = CURLE_FAILED_INIT;
    s3->multi = s3_pool_take();
    if (s3->multi != NULL && set_connection_options(s3, channel) &&
        set_request_options(s3, message, headers, response) &&
        libcurl.curl_multi_add_handle(s3->multi, s3->easy) == CURLM_OK) {
        response->transport = run_transfer(store, channel, response);
        (void)libcurl.curl_easy_getinfo(s3->easy, CURLINFO_RESPONSE_CODE,
                                        &response->status);
        copy_response_header(s3, "ETag", response->etag);
        copy_response_header(s3, "Content-Range", response->content_range);
        copy_response_header(s3, "Date", response->date);
        copy_response_header(s3, "x-amz-bucket-region",
                             response->bucket_region);
        copy_response_header(s3, S3_WRITER_HEADER, response->writer);
        (void)libcurl.curl_multi_remove_handle(s3->multi, s3->easy);
    }
    libcurl.curl_easy_reset(s3->easy);
    s3_pool_return(s3->multi);
    libcurl.curl_slist_free_all(headers);
    return response->transport == CURLE_OK
               ? 0
               : objstore_check_canceled(store, msg);
}

int s3_transport_error(const struct s3_response *response, struct errmsg *msg)
{
    const char *text = response->transport_text[0] != '\0'
                           ? response->transport_text
                           : libcurl.curl_easy_strerror(response->transport);

    switch (response->transport) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
        return err_set(
            msg, ERR_IO,
            "%s: check the endpoint's host name and the CA file "
            "(--backup-s3-ca-file, AWS_CA_BUNDLE or the profile's ca_bundle)",
            text);
    case CURLE_WRITE_ERROR:
        return err_set(msg, ERR_IO, "the response exceeds %zu bytes",
                       response->body_max);
    case CURLE_URL_MALFORMAT:
        return err_set(msg, ERR_IO, "%s", text);
    default:
        return err_set(msg, ERR_AGAIN, "%s", text);
    }
}

int s3_sleep(struct objstore *store, uint64_t ms, struct errmsg *msg)
{
    const struct timespec step = {0, S3_POLL_MS * NS_PER_MS};
    uint64_t until_ns = clock_mono_ns() + ms * NS_PER_MS;

    while (clock_mono_ns() < until_ns && !atomic_load(&store->canceled))
        (void)nanosleep(&step, NULL);
    return objstore_check_canceled(store, msg);
}
