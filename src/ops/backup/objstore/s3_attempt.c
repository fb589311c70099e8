/* Makes one signed HTTP exchange with S3 through libcurl. */
#include "s3.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>

/* A transfer that is slower than 16 kB/s on average times out. */
#define MIN_BYTES_PER_MS 16
#define BEST_EFFORT_MS 2000

static size_t on_response_data(char *data, size_t size, size_t n, void *arg)
{
    struct buf *body = arg;

    if (size * n > S3_BODY_MAX - body->len)
        return 0;
    buf_append(body, data, size * n);
    return size * n;
}

static void add_request_header(struct curl_slist **list, const char *name,
                               const char *value)
{
    char *line = mem_printf("%s%s", name, value);

    *list = libcurl.curl_slist_append(*list, line);
    /* As in mem_alloc. To continue could drop If-None-Match. */
    if (*list == NULL)
        abort();
    free(line);
}

/* libcurl signs every header in the list, and adds the date itself. */
static struct curl_slist *make_request_headers(
    const struct s3_request *request, const struct s3_credentials *credentials)
{
    struct curl_slist *list = NULL;
    uint8_t hash[SHA256_DIGEST_LENGTH];
    char hex[2 * SHA256_DIGEST_LENGTH + 1];

    (void)SHA256(request->body.data, request->body.len, hash);
    for (size_t i = 0; i < sizeof(hash); i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", hash[i]);
    add_request_header(&list, "x-amz-content-sha256: ", hex);
    if (credentials->token != NULL)
        add_request_header(&list, "x-amz-security-token: ", credentials->token);
    if (request->method[0] == 'P')
        add_request_header(&list, "Content-Type: ", "application/octet-stream");
    for (size_t i = 0; i < 2 && request->headers[i] != NULL; i++)
        add_request_header(&list, request->headers[i], "");
    return list;
}

static char *make_request_url(const struct s3_config *config,
                              const struct s3_request *request)
{
    struct buf url = {0};

    buf_printf(&url, "%s", config->bucket_url);
    /* The path of a bucket is "/bucket", or "/" in virtual-host style. */
    if (request->name != NULL ||
        strchr(config->bucket_url + strlen("https://"), '/') == NULL)
        buf_append(&url, "/", 1);
    if (request->name != NULL) {
        s3_escape(&url, config->key_prefix, true);
        s3_escape(&url, request->name, true);
    }
    if (request->query.len > 0)
        buf_printf(&url, "?%s", (const char *)request->query.data);
    buf_append(&url, "", 1);
    return (char *)url.data;
}

#define SET(option, value)                                                     \
    (libcurl.curl_easy_setopt(s3->easy, option, value) == CURLE_OK)

/* Redirects are off by default, so credentials reach only the configured host. */
static bool set_connection_options(struct s3 *s3,
                                   const struct s3_credentials *credentials)
{
    char signature[128];

    (void)snprintf(signature, sizeof(signature), "aws:amz:%s:s3",
                   s3->config.region);
    /* QUICK_EXIT keeps a cancellation from waiting for a DNS lookup. */
    return SET(CURLOPT_NOSIGNAL, 1L) && SET(CURLOPT_QUICK_EXIT, 1L) &&
           SET(CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           SET(CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2) &&
           SET(CURLOPT_USERAGENT, "chorad/" CHORAD_VERSION) &&
           SET(CURLOPT_BUFFERSIZE, 128L << 10) &&
           SET(CURLOPT_AWS_SIGV4, signature) &&
           SET(CURLOPT_USERNAME, credentials->key_id) &&
           SET(CURLOPT_PASSWORD, credentials->secret) &&
           (s3->config.ca_file == NULL ||
            (SET(CURLOPT_CAINFO, s3->config.ca_file) &&
             SET(CURLOPT_CAPATH, (char *)NULL)));
}

static bool set_request_options(struct s3 *s3, const struct s3_request *request,
                                struct curl_slist *headers,
                                struct s3_response *response)
{
    char *url = make_request_url(&s3->config, request);
    bool ok =
        SET(CURLOPT_URL, url) && SET(CURLOPT_HTTPHEADER, headers) &&
        SET(CURLOPT_CUSTOMREQUEST, request->method) &&
        SET(CURLOPT_NOBODY, (long)(strcmp(request->method, "HEAD") == 0)) &&
        SET(CURLOPT_ERRORBUFFER, response->transport_text) &&
        SET(CURLOPT_WRITEFUNCTION, on_response_data) &&
        SET(CURLOPT_WRITEDATA, &response->body);

    free(url);
    /* PUT and POST need a Content-Length even without a body. */
    if (ok && request->method[0] == 'P')
        ok = SET(CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.len) &&
             SET(CURLOPT_POSTFIELDS,
                 request->body.len > 0 ? (const char *)request->body.data : "");
    return ok;
}

static uint64_t bytes_exchanged(struct s3 *s3,
                                const struct s3_response *response)
{
    curl_off_t sent = 0;

    (void)libcurl.curl_easy_getinfo(s3->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    return (uint64_t)sent + response->body.len;
}

static CURLcode run_transfer(struct objstore *store,
                             const struct s3_request *request,
                             struct s3_response *response)
{
    struct s3 *s3 = store->s3;
    uint64_t stall_ms = request->best_effort
                            ? BEST_EFFORT_MS
                            : s3->config.stall_ms + request->extra_wait_ms;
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

int s3_attempt(struct objstore *store, const struct s3_request *request,
               const struct s3_credentials *credentials,
               struct s3_response *response, struct errmsg *msg)
{
    struct s3 *s3 = store->s3;
    struct curl_slist *headers = make_request_headers(request, credentials);

    response->transport = CURLE_FAILED_INIT;
    if (set_connection_options(s3, credentials) &&
        set_request_options(s3, request, headers, response) &&
        libcurl.curl_multi_add_handle(s3->multi, s3->easy) == CURLM_OK) {
        response->transport = run_transfer(store, request, response);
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
    libcurl.curl_slist_free_all(headers);
    return response->transport == CURLE_OK
               ? 0
               : objstore_check_canceled(store, msg);
}
