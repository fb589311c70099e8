/* Sends HTTP responses: security headers, JSON bodies, and errors in the
 * gateway's format. */
#include "internal.h"

#include "chorad/repair.h"

#include <string.h>

/* These headers ensure that the page runs only its own scripts, whatever a key
 * or value contains, and that no other page can frame it. */
static const struct http_field secure[] = {
    {"content-security-policy",
     "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' "
     "data:; connect-src 'self'; base-uri 'none'; form-action 'none'; "
     "frame-ancestors 'none'; require-trusted-types-for 'script'; "
     "trusted-types 'none'"},
    {"x-content-type-options", "nosniff"},
    {"referrer-policy", "no-referrer"},
    {"cross-origin-opener-policy", "same-origin"},
    {"cross-origin-resource-policy", "same-origin"},
};

void respond_secure(struct http_exchange *x)
{
    for (size_t i = 0; i < sizeof(secure) / sizeof(secure[0]); i++)
        http_add_field(x, secure[i].name, secure[i].value);
}

static const struct http_field data_fields[] = {
    {"content-type", "application/json"},
    {"cache-control", "no-store"},
};

static void respond_data(struct http_exchange *x, unsigned status,
                         struct bytes json)
{
    http_respond(x, &(struct http_response){.status = status,
                                            .fields = data_fields,
                                            .fields_n = 2,
                                            .body = json});
}

void respond_json(struct http_exchange *x, struct bytes json)
{
    respond_data(x, 200, json);
}

static struct json_object *error_object(int grpc_code, const char *text)
{
    struct json_object *object = json_object_new_object();

    json_out_int(object, "code", grpc_code);
    json_out_text(object, "message", text);
    return object;
}

/* Frees the object. */
static void respond_object(struct http_exchange *x, unsigned status,
                           struct json_object *object)
{
    struct buf json = {0};

    json_out_json(&json, object);
    respond_data(x, status, bytes_of(json.data, json.len));
    buf_close(&json);
    json_object_put(object);
}

void respond_error(struct http_exchange *x, unsigned status, int grpc_code,
                   const char *text)
{
    respond_object(x, status, error_object(grpc_code, text));
}

/* Any client gets this response, because none can log in while the node is not
 * running. It therefore reports a repair's progress only as a percentage; byte
 * counts would disclose the store's size. */
void respond_unavailable(struct http_exchange *x, const char *reason)
{
    struct json_object *object = error_object(GRPC_UNAVAILABLE, reason);
    unsigned percent;

    json_out_true(object, "standby", true);
    if (repair_progress_percent(&percent))
        json_out_int(object, "repair_percent", percent);
    respond_object(x, 503, object);
}

void respond_failure(struct http_exchange *x, int err, const struct errmsg *msg)
{
    int code = err_grpc_status(err);
    unsigned status =
        err == ERR_TOO_MANY_REQUESTS ? 429 : rpc_http_status(code);

    respond_error(x, status, code,
                  msg != NULL && msg->text[0] != '\0' ? msg->text
                                                      : err_text(err));
}
