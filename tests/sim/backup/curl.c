/* Replaces libcurl by transfers to the simulated S3 server. A request that its client has
 * abandoned still reaches the server. */
#include "backup.h"

#include "chorad/base/check.h"
#include "chorad/libcurl.h"
#include "s3.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

struct transfer {
    struct s3_exchange exchange;
    size_t request_len;
    curl_write_callback write;
    void *write_arg;
    enum request_outcome outcome;
    bool done;
    CURLMsg result;
};

/* An easy handle, or a multi handle with at most one transfer. */
struct handle {
    struct transfer *transfer;
};

#define COPY(array, text) (void)snprintf(array, sizeof(array), "%s", text)

/* ---- handles ---- */

static void *new_handle(void)
{
    return mem_zalloc(sizeof(struct handle));
}

static CURLMcode multi_cleanup(CURLM *multi)
{
    free(multi);
    return CURLM_OK;
}

static struct transfer *transfer_of(void *handle)
{
    struct handle *h = handle;

    if (h->transfer == NULL)
        h->transfer = mem_zalloc(sizeof(*h->transfer));
    return h->transfer;
}

/* An abandoned transfer is never freed. */
static void easy_reset(CURL *easy)
{
    struct transfer *t = transfer_of(easy);

    ((struct handle *)easy)->transfer = NULL;
    if (!t->done)
        return;
    buf_close(&t->exchange.request_body);
    buf_close(&t->exchange.response_body);
    free(t);
}

/* ---- requests ---- */

static struct curl_slist *slist_append(struct curl_slist *list,
                                       const char *line)
{
    struct curl_slist *item = mem_alloc(sizeof(*item));

    *item = (struct curl_slist){mem_strdup(line), list};
    return item;
}

static void slist_free_all(struct curl_slist *list)
{
    while (list != NULL) {
        struct curl_slist *next = list->next;

        free(list->data);
        free(list);
        list = next;
    }
}

static void set_headers(struct s3_exchange *x, const struct curl_slist *list)
{
    for (; list != NULL; list = list->next) {
        (void)sscanf(list->data, "Range: %63s", x->range);
        (void)sscanf(list->data, "If-None-Match: %7s", x->if_none_match);
        (void)sscanf(list->data, S3_WRITER ": %63s", x->writer);
    }
}

static CURLcode easy_setopt(CURL *easy, CURLoption option, ...)
{
    struct transfer *t = transfer_of(easy);
    struct s3_exchange *x = &t->exchange;
    va_list args;

    va_start(args, option);
    if (option == CURLOPT_URL)
        COPY(x->url, va_arg(args, const char *));
    else if (option == CURLOPT_CUSTOMREQUEST)
        COPY(x->method, va_arg(args, const char *));
    else if (option == CURLOPT_HTTPHEADER)
        set_headers(x, va_arg(args, const struct curl_slist *));
    else if (option == CURLOPT_POSTFIELDSIZE_LARGE)
        t->request_len = (size_t)va_arg(args, curl_off_t);
    else if (option == CURLOPT_POSTFIELDS)
        buf_append(&x->request_body, va_arg(args, const char *),
                   t->request_len);
    else if (option == CURLOPT_WRITEFUNCTION)
        t->write = va_arg(args, curl_write_callback);
    else if (option == CURLOPT_WRITEDATA)
        t->write_arg = va_arg(args, void *);
    va_end(args);
    return CURLE_OK;
}

/* ---- transfers ---- */

/* The connection breaks before the response or within its body. */
static void cut_response(struct transfer *t)
{
    struct s3_exchange *x = &t->exchange;

    t->result.data.result = CURLE_RECV_ERROR;
    x->response_body.len = sim_below(x->response_body.len + 1) / 2;
    if (x->response_body.len == 0)
        x->status = 0;
}

static void arrive(void *arg)
{
    struct transfer *t = arg;

    if (t->outcome == REQUEST_UNREACHABLE)
        t->result.data.result = CURLE_COULDNT_CONNECT;
    else if (t->outcome == REQUEST_REJECTED)
        s3_reject(&t->exchange);
    else
        s3_serve(&t->exchange);
    if (t->outcome == REQUEST_RESPONSE_LOST)
        cut_response(t);
    t->done = true;
    task_wake(t, true);
}

static CURLMcode multi_add_handle(CURLM *multi, CURL *easy)
{
    struct request_fate fate = faults_draw();
    struct transfer *t = transfer_of(easy);

    ((struct handle *)multi)->transfer = t;
    t->outcome = fate.outcome;
    if (fate.delay_ns > 0)
        sim_at(fate.delay_ns, NULL, arrive, t);
    else
        arrive(t);
    return CURLM_OK;
}

static CURLMcode multi_remove_handle(CURLM *multi, CURL *easy)
{
    (void)easy;
    ((struct handle *)multi)->transfer = NULL;
    return CURLM_OK;
}

static CURLMcode multi_poll(CURLM *multi, struct curl_waitfd fds[],
                            unsigned fd_count, int timeout_ms, int *ready)
{
    (void)fds;
    CHECK(fd_count == 0);
    if (ready != NULL)
        *ready = 0;
    (void)task_wait(transfer_of(multi), (uint64_t)timeout_ms * SIM_MS);
    return CURLM_OK;
}

static CURLMcode multi_perform(CURLM *multi, int *running)
{
    struct transfer *t = transfer_of(multi);
    const struct buf *body = &t->exchange.response_body;

    *running = !t->done;
    if (body->len > 0)
        CHECK(t->write((char *)body->data, 1, body->len, t->write_arg) ==
              body->len);
    return CURLM_OK;
}

static CURLMsg *multi_info_read(CURLM *multi, int *queued)
{
    struct transfer *t = transfer_of(multi);

    *queued = 0;
    return t->done ? &t->result : NULL;
}

/* ---- responses ---- */

static CURLcode easy_getinfo(CURL *easy, CURLINFO info, ...)
{
    va_list args;

    if (info != CURLINFO_RESPONSE_CODE)
        return CURLE_UNKNOWN_OPTION;
    va_start(args, info);
    *va_arg(args, long *) = transfer_of(easy)->exchange.status;
    va_end(args);
    return CURLE_OK;
}

static CURLHcode easy_header(CURL *easy, const char *name, size_t index,
                             unsigned origin, int request,
                             struct curl_header **out)
{
    static struct curl_header header;
    struct s3_exchange *x = &transfer_of(easy)->exchange;

    (void)index;
    (void)origin;
    (void)request;
    if (strcmp(name, "ETag") == 0)
        header.value = x->etag;
    else if (strcmp(name, "Content-Range") == 0)
        header.value = x->content_range;
    else if (strcmp(name, S3_WRITER) == 0)
        header.value = x->writer;
    else
        return CURLHE_MISSING;
    *out = &header;
    return CURLHE_OK;
}

static const char *easy_strerror(CURLcode code)
{
    return code == CURLE_OPERATION_TIMEDOUT ? "timeout" : "connection failed";
}

/* The server sends no Date header. */
static time_t parse_date(const char *text, const time_t *unused)
{
    (void)text;
    (void)unused;
    return -1;
}

/* Hides the real user's AWS and backup settings, and the files in the home directory. */
SIM_WRAP(char *, getenv, const char *name)
{
    return strncmp(name, "AWS_", 4) == 0 || strncmp(name, "ETCD_", 5) == 0 ||
                   strcmp(name, "HOME") == 0
               ? NULL
               : __real_getenv(name);
}

SIM_WRAP(int, libcurl_load, struct errmsg *msg)
{
    (void)msg;
    libcurl = (struct libcurl){
        .curl_easy_cleanup = free,
        .curl_easy_getinfo = easy_getinfo,
        .curl_easy_header = easy_header,
        .curl_easy_init = new_handle,
        .curl_easy_reset = easy_reset,
        .curl_easy_setopt = easy_setopt,
        .curl_easy_strerror = easy_strerror,
        .curl_getdate = parse_date,
        .curl_multi_add_handle = multi_add_handle,
        .curl_multi_cleanup = multi_cleanup,
        .curl_multi_info_read = multi_info_read,
        .curl_multi_init = new_handle,
        .curl_multi_perform = multi_perform,
        .curl_multi_poll = multi_poll,
        .curl_multi_remove_handle = multi_remove_handle,
        .curl_slist_append = slist_append,
        .curl_slist_free_all = slist_free_all,
    };
    return 0;
}
