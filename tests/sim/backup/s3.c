/* Serves S3 requests from objects in memory. */
#include "s3.h"

#include "chorad/base/check.h"
#include "sim.h"

#include <stdio.h>
#include <stdlib.h>

#define KEY_MAX 256

struct object {
    char key[KEY_MAX];
    char writer[64];
    uint64_t etag;
    struct buf data;
    struct object *next;
};

static struct object *objects; /* sorted by key */

/* Returns the link to the first object whose key is not less than `key`. */
static struct object **seek(const char *key)
{
    struct object **at = &objects;

    while (*at != NULL && strcmp((*at)->key, key) < 0)
        at = &(*at)->next;
    return at;
}

static void respond_error(struct s3_exchange *x, long status, const char *code)
{
    x->status = status;
    if (strcmp(x->method, "HEAD") != 0)
        buf_printf(&x->response_body,
                   "<Error><Code>%s</Code><Message>simulated</Message></Error>",
                   code);
}

/* ---- the bucket ---- */

/* Sets `out` to the decoded value, or to "" if the query has no such parameter. */
static void read_parameter(const char *query, const char *name,
                           char out[KEY_MAX])
{
    const char *at = strstr(query, name);
    size_t len = 0;

    for (at = at != NULL ? at + strlen(name) : ""; *at != '\0' && *at != '&';
         at += *at == '%' ? 3 : 1) {
        CHECK(len + 1 < KEY_MAX);
        out[len++] = *at == '%'
                         ? (char)strtol((char[]){at[1], at[2], '\0'}, NULL, 16)
                         : *at;
    }
    out[len] = '\0';
}

static bool is_listed(const struct object *object, const char *prefix)
{
    return object != NULL && strncmp(object->key, prefix, strlen(prefix)) == 0;
}

/* A page may have fewer keys than the client allows. */
static void list_objects(struct s3_exchange *x, const char *query)
{
    struct buf *out = &x->response_body;
    uint64_t space = sim_chance(200) ? sim_between(1, 20) : 1000;
    char prefix[KEY_MAX];
    char after[KEY_MAX];
    char token[KEY_MAX];
    const struct object *o;

    read_parameter(query, "prefix=", prefix);
    read_parameter(query, "start-after=", after);
    read_parameter(query, "continuation-token=", token);
    o = *seek(token[0] != '\0' ? token : prefix);
    while (o != NULL && strcmp(o->key, after) <= 0)
        o = o->next;
    buf_printf(out, "<ListBucketResult>");
    for (; is_listed(o, prefix) && space > 0; o = o->next, space--)
        buf_printf(out, "<Contents><Key>%s</Key><Size>%zu</Size></Contents>",
                   o->key, o->data.len);
    if (is_listed(o, prefix))
        buf_printf(out,
                   "<IsTruncated>true</IsTruncated>"
                   "<NextContinuationToken>%s</NextContinuationToken>",
                   o->key);
    buf_printf(out, "</ListBucketResult>");
}

static void serve_bucket(struct s3_exchange *x, const char *query)
{
    SIM_RULE(strcmp(x->method, "GET") == 0, "%s %s is not simulated", x->method,
             x->url);
    if (strstr(query, "uploads=") != NULL)
        buf_printf(&x->response_body, "<ListMultipartUploadsResult/>");
    else
        list_objects(x, query);
}

/* ---- objects ---- */

static void put_object(struct s3_exchange *x, struct object **at,
                       const char *key)
{
    static uint64_t etags;
    struct object *object = mem_zalloc(sizeof(*object));

    (void)snprintf(object->key, sizeof(object->key), "%s", key);
    memcpy(object->writer, x->writer, sizeof(object->writer));
    object->etag = ++etags;
    buf_append(&object->data, x->request_body.data, x->request_body.len);
    object->next = *at;
    *at = object;
}

/* Objects are smaller than the ranges that the client requests. */
static void get_object(struct s3_exchange *x, const struct object *object)
{
    size_t size = object->data.len;
    size_t first = strtoul(x->range + strlen("bytes="), NULL, 10);

    if (first >= size) {
        respond_error(x, 416, "InvalidRange");
        return;
    }
    x->status = 206;
    (void)snprintf(x->etag, sizeof(x->etag), "%" PRIu64, object->etag);
    (void)snprintf(x->content_range, sizeof(x->content_range),
                   "bytes %zu-%zu/%zu", first, size - 1, size);
    buf_append(&x->response_body, object->data.data + first, size - first);
}

static void delete_object(struct object **at)
{
    struct object *object = *at;

    *at = object->next;
    buf_close(&object->data);
    free(object);
}

static void serve_object(struct s3_exchange *x, const char *key)
{
    struct object **at = seek(key);
    bool exists = *at != NULL && strcmp((*at)->key, key) == 0;
    bool puts = strcmp(x->method, "PUT") == 0;

    SIM_RULE(!puts || strcmp(x->if_none_match, "*") == 0,
             "a PUT could overwrite %s", key);
    if (puts && exists)
        respond_error(x, 412, "PreconditionFailed");
    else if (puts)
        put_object(x, at, key);
    else if (!exists)
        respond_error(x, 404, "NoSuchKey");
    else if (strcmp(x->method, "GET") == 0)
        get_object(x, *at);
    else if (strcmp(x->method, "HEAD") == 0)
        memcpy(x->writer, (*at)->writer, sizeof(x->writer));
    else
        delete_object(at);
}

void s3_serve(struct s3_exchange *x)
{
    const char *query = strchr(x->url, '?');

    x->status = 200;
    if (query != NULL)
        serve_bucket(x, query);
    else
        serve_object(x, strstr(x->url, "/prefix/") + 1);
}

void s3_reject(struct s3_exchange *x)
{
    static const struct {
        long status;
        const char *code;
    } errors[] = {
        {503, "SlowDown"},
        {500, "InternalError"},
        {400, "RequestTimeout"},
        {403, "AccessDenied"},
        {403, "RequestTimeTooSkewed"},
        {404, "NoSuchBucket"},
        {307, "TemporaryRedirect"},
    };
    size_t i = sim_below(sizeof(errors) / sizeof(errors[0]));

    respond_error(x, errors[i].status, errors[i].code);
}
