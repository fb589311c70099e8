/* Implements the request and response interface that HTTP/1.1 and HTTP/2
 * share. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/hex.h"

#include <string.h>
#include <time.h>

/* ---- percent encoding ------------------------------------------------ */

/* Returns the decoded string, or NULL for an invalid escape or "%00". If `plus`
 * is true, '+' becomes a space. */
static char *percent_decode(struct arena *arena, const char *text, size_t len,
                            bool plus)
{
    char *out = arena_alloc(arena, len + 1);
    size_t n = 0;

    for (size_t i = 0; i < len; i++) {
        int high;
        int low;

        if (text[i] != '%') {
            out[n++] = (char)(plus && text[i] == '+' ? ' ' : text[i]);
            continue;
        }
        high = i + 2 < len ? hex_digit_value(text[i + 1]) : -1;
        low = i + 2 < len ? hex_digit_value(text[i + 2]) : -1;
        /* Reject "%00": it would end the string here, but not for other
         * parsers. */
        if (high < 0 || low < 0 || high + low == 0)
            return NULL;
        out[n++] = (char)(high << 4 | low);
        i += 2;
    }
    out[n] = '\0';
    return out;
}

/* ---- lifecycle ------------------------------------------------------- */

/* Calls on_request, at most once for the current handler. Waits for the body
 * only if the handler has called http_take_body. */
static void notify_request(struct http_exchange *x)
{
    if (x->requested || x->done || (x->taken && !x->whole))
        return;
    x->requested = true;
    x->service->handler->on_request(x);
}

static void refuse_long_body(struct http_exchange *x)
{
    static const char text[] = "http: request body too large\n";
    const struct http_field type = {"content-type",
                                    "text/plain; charset=utf-8"};

    if (x->begun)
        http_abort(x);
    else
        http_respond(x, &(struct http_response){
                            .status = 413,
                            .fields = &type,
                            .fields_n = 1,
                            .body = bytes_of(text, sizeof(text) - 1)});
}

static void notify_head(struct http_exchange *x)
{
    if (x->service->handler->on_head != NULL)
        x->service->handler->on_head(x);
    /* Refuse an oversized body before "100 Continue" is sent. */
    if (x->taken && !x->done && x->length != UINT64_MAX &&
        x->length > x->body_max)
        refuse_long_body(x);
    notify_request(x);
}

bool exchange_begin(struct http_exchange *x, const char *method,
                    const char *target, uint64_t length)
{
    size_t path_len = strcspn(target, "?");

    /* Split before decoding, because "%3F" belongs to the path. */
    x->path = percent_decode(&x->arena, target, path_len, false);
    if (x->path == NULL)
        return false;
    x->method = arena_strdup(&x->arena, method);
    x->target = arena_strdup(&x->arena, target);
    x->query = x->target + path_len + (target[path_len] == '?');
    x->length = length;
    x->bodiless = strcmp(method, "HEAD") == 0;
    notify_head(x);
    return true;
}

void http_hand_over(struct http_exchange *x, const struct http_service *service)
{
    CHECK(!x->begun && !x->done && !x->taken);
    x->service = service;
    x->user = NULL;
    x->requested = false;
    notify_head(x);
}

void exchange_close(struct http_exchange *x)
{
    if (x->method != NULL)
        x->service->handler->on_closed(x);
    x->method = NULL;
    x->user = NULL;
    x->added_n = 0;
    x->body_len = 0;
    x->taken = x->paused = x->whole = x->requested = false;
    x->begun = x->bodiless = x->done = x->above = x->aborted = false;
    /* With HTTP/1.1, the connection's next request reuses the arena's
     * memory. */
    arena_reset(&x->arena);
}

/* ---- the body -------------------------------------------------------- */

void http_take_body(struct http_exchange *x, size_t max)
{
    CHECK(!x->requested && !x->taken);
    x->taken = true;
    x->body_max = max;
}

void exchange_body(struct http_exchange *x, struct bytes part)
{
    if (!x->taken || x->done || part.len == 0)
        return;
    if (part.len > x->body_max - x->body_len) {
        refuse_long_body(x);
        return;
    }
    /* A streamed body (HTTP_ENDLESS) is not counted, because its length has no
     * limit. */
    if (x->body_max != HTTP_ENDLESS)
        x->body_len += part.len;
    if (x->service->handler->on_body != NULL)
        x->service->handler->on_body(x, part);
}

void exchange_whole(struct http_exchange *x)
{
    if (x->method == NULL)
        return;
    x->whole = true;
    notify_request(x);
}

bool exchange_cut(struct http_exchange *x, const char *why)
{
    if (!x->done && x->service->handler->on_cut != NULL)
        x->service->handler->on_cut(x, why);
    return x->done;
}

void http_pause_body(struct http_exchange *x)
{
    if (!x->taken || x->paused || x->done)
        return;
    x->paused = true;
    x->version->pause(x);
}

void http_resume_body(struct http_exchange *x)
{
    if (!x->paused || x->done)
        return;
    x->paused = false;
    x->version->pause(x);
}

/* ---- the response ---------------------------------------------------- */

void http_add_field(struct http_exchange *x, const char *name,
                    const char *value)
{
    CHECK(x->added_n < HTTP_ADDED_MAX);
    x->added[x->added_n++] =
        (struct http_field){name, arena_strdup(&x->arena, value)};
}

static bool is_bodiless(const struct http_exchange *x, unsigned status)
{
    return x->bodiless || status < 200 || status == 204 || status == 304;
}

/* An aborted exchange stays valid until on_closed. Its handler's output is
 * discarded meanwhile. */
void http_respond(struct http_exchange *x, const struct http_response *response)
{
    if (x->aborted)
        return;
    CHECK(!x->begun && !x->done);
    x->bodiless = is_bodiless(x, response->status);
    x->done = true;
    x->version->response(x, response);
}

void http_begin(struct http_exchange *x, const struct http_response *response)
{
    if (x->aborted)
        return;
    CHECK(!x->begun && !x->done && response->body.len == 0);
    x->bodiless = is_bodiless(x, response->status);
    x->begun = true;
    x->head_n = x->added_n;
    x->version->begin(x, response);
}

void http_send(struct http_exchange *x, struct bytes part)
{
    if (x->aborted)
        return;
    CHECK(x->begun && !x->done);
    if (part.len == 0 || x->bodiless)
        return;
    x->version->send(x, part);
    if (http_queued(x) >= HTTP_LOW_BYTES)
        x->above = true;
}

void http_end(struct http_exchange *x)
{
    if (x->aborted)
        return;
    CHECK(x->begun && !x->done);
    x->done = true;
    x->version->end(x);
}

void http_abort(struct http_exchange *x)
{
    if (x->aborted)
        return;
    x->aborted = x->done = true;
    x->version->abort(x);
}

size_t http_queued(const struct http_exchange *x)
{
    return x->aborted ? SIZE_MAX : x->version->queued(x);
}

size_t http_backlog(const struct http_exchange *x)
{
    return x->version->backlog(x);
}

void exchange_taken(struct http_exchange *x)
{
    if (!x->above || http_queued(x) >= HTTP_LOW_BYTES)
        return;
    x->above = false;
    if (!x->done && x->service->handler->on_drained != NULL)
        x->service->handler->on_drained(x);
}

bool http_wants_upgrade(const struct http_exchange *x)
{
    return x->version->wants_upgrade != NULL && x->version->wants_upgrade(x);
}

void http_upgrade(struct http_exchange *x, const struct http_response *response,
                  const struct connection_protocol *protocol, void *arg)
{
    CHECK(http_wants_upgrade(x) && response->status == 101);
    x->version->upgrade(x, protocol, arg);
    http_respond(x, response);
}

/* Each thread formats the date at most once per second. */
const char *http_date(void)
{
    static _Thread_local time_t made;
    static _Thread_local char text[40];
    time_t now = time(NULL);
    struct tm tm;

    if (now == made)
        return text;
    made = now;
    (void)gmtime_r(&now, &tm);
    (void)strftime(text, sizeof(text), "%a, %d %b %Y %H:%M:%S GMT", &tm);
    return text;
}

/* ---- the query ------------------------------------------------------- */

/* As in Go, pairs that cannot be decoded are skipped. */
static void visit_pair(const char *pair, size_t len,
                       void (*visit)(void *arg, const char *name,
                                     const char *value),
                       void *arg)
{
    struct arena arena = {0};
    const char *equals = memchr(pair, '=', len);
    size_t name_len = equals != NULL ? (size_t)(equals - pair) : len;
    const char *name = percent_decode(&arena, pair, name_len, true);
    const char *value = "";

    if (equals != NULL)
        value = percent_decode(&arena, equals + 1, len - name_len - 1, true);
    if (len > 0 && name != NULL && value != NULL)
        visit(arg, name, value);
    arena_close(&arena);
}

/* The query is decoded on demand, because most handlers never use it. */
void http_query(const struct http_exchange *x,
                void (*visit)(void *arg, const char *name, const char *value),
                void *arg)
{
    const char *at = x->query;

    while (*at != '\0') {
        size_t len = strcspn(at, "&");

        visit_pair(at, len, visit, arg);
        at += len;
        at += *at == '&';
    }
}

/* ---- accessors ------------------------------------------------------- */

void *http_arg(const struct http_exchange *x)
{
    return x->service->arg;
}

struct connection *http_connection(const struct http_exchange *x)
{
    return x->connection;
}

bool http_is_secure(const struct http_exchange *x)
{
    return x->secure;
}

struct shard *http_shard(const struct http_exchange *x)
{
    return x->shard;
}

void http_set_user(struct http_exchange *x, void *user)
{
    x->user = user;
}

void *http_user(const struct http_exchange *x)
{
    return x->user;
}

const char *http_method(const struct http_exchange *x)
{
    return x->method;
}

const char *http_target(const struct http_exchange *x)
{
    return x->target;
}

const char *http_path(const struct http_exchange *x)
{
    return x->path;
}

const char *http_value(struct http_exchange *x, const char *name)
{
    return x->version->value(x, name);
}
