/* Fetches one URL with libcurl. */
#include "chorad/http_get.h"

#include "chorad/libcurl.h"

struct download {
    struct buf *body;
    size_t max_bytes;
};

static size_t append_download(char *data, size_t size, size_t count, void *arg)
{
    struct download *download = arg;
    size_t len = size * count;

    if (len > download->max_bytes - download->body->len)
        return 0;
    buf_append(download->body, data, len);
    return len;
}

static bool set_file_option(CURL *curl, CURLoption option, const char *path)
{
    return path == NULL || path[0] == '\0' ||
           libcurl.curl_easy_setopt(curl, option, path) == CURLE_OK;
}

static bool set_get_options(CURL *curl, const struct http_get *request,
                            struct download *download)
{
    CURLcode (*set)(CURL *, CURLoption, ...) = libcurl.curl_easy_setopt;
    long verify = !request->skip_verify;

    return set(curl, CURLOPT_URL, request->url) == CURLE_OK &&
           set(curl, CURLOPT_PROTOCOLS_STR, "http,https") == CURLE_OK &&
           set(curl, CURLOPT_PROXY, "") == CURLE_OK &&
           set(curl, CURLOPT_NOSIGNAL, 1L) == CURLE_OK &&
           set(curl, CURLOPT_TIMEOUT_MS, (long)request->timeout_ms) ==
               CURLE_OK &&
           set(curl, CURLOPT_SSL_VERIFYPEER, verify) == CURLE_OK &&
           set(curl, CURLOPT_SSL_VERIFYHOST, 2 * verify) == CURLE_OK &&
           set(curl, CURLOPT_CERTINFO, 1L) == CURLE_OK &&
           set(curl, CURLOPT_WRITEFUNCTION, append_download) == CURLE_OK &&
           set(curl, CURLOPT_WRITEDATA, download) == CURLE_OK &&
           libcurl_set_cas(curl, request->ca_file, false) &&
           set_file_option(curl, CURLOPT_SSLCERT, request->cert_file) &&
           set_file_option(curl, CURLOPT_SSLKEY, request->key_file);
}

static int64_t parse_http_date(const char *text)
{
    time_t time = libcurl.curl_getdate(text, NULL);

    return time > 0 ? time : 0;
}

static void read_get_result(CURL *curl, struct http_get_result *result)
{
    static const char expiry[] = "Expire date:";
    static const char start[] = "Start date:";
    struct curl_certinfo *chain = NULL;
    struct curl_header *date;

    (void)libcurl.curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE,
                                    &result->status);
    if (libcurl.curl_easy_header(curl, "Date", 0, CURLH_HEADER, -1, &date) ==
        CURLHE_OK)
        result->date_s = parse_http_date(date->value);
    if (libcurl.curl_easy_getinfo(curl, CURLINFO_CERTINFO, &chain) !=
            CURLE_OK ||
        chain == NULL || chain->num_of_certs == 0)
        return;
    for (const struct curl_slist *field = chain->certinfo[0]; field != NULL;
         field = field->next)
        if (strncmp(field->data, expiry, strlen(expiry)) == 0)
            result->certificate_expiry_s =
                parse_http_date(field->data + strlen(expiry));
        else if (strncmp(field->data, start, strlen(start)) == 0)
            result->certificate_start_s =
                parse_http_date(field->data + strlen(start));
}

int http_get(const struct http_get *request, struct http_get_result *result,
             struct errmsg *msg)
{
    struct download download = {&result->body, request->max_bytes};
    CURLcode code = CURLE_FAILED_INIT;
    int err = libcurl_load(msg);
    CURL *curl;

    *result = (struct http_get_result){0};
    if (err < 0)
        return err;
    curl = libcurl.curl_easy_init();
    if (curl != NULL && set_get_options(curl, request, &download))
        code = libcurl.curl_easy_perform(curl);
    if (code == CURLE_OK)
        read_get_result(curl, result);
    libcurl.curl_easy_cleanup(curl);
    if (code == CURLE_WRITE_ERROR)
        return err_set(msg, ERR_TOOBIG, "the response exceeds %zu bytes",
                       request->max_bytes);
    if (code != CURLE_OK)
        return err_set(msg, ERR_IO, "%s", libcurl.curl_easy_strerror(code));
    return 0;
}
