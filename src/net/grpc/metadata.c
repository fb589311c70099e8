/* Reads a call's metadata from the request headers, and applies the admission
 * rules that all calls share. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/err.h"
#include "chorad/base/units.h"
#include "chorad/base/utf8.h"

#include <stdio.h>
#include <string.h>

static bool equals(struct bytes b, const char *text, size_t len)
{
    return b.len == len && memcmp(b.data, text, len) == 0;
}
#define IS(b, literal) equals((b), (literal), sizeof(literal) - 1)

struct bytes metadata_find(const struct http2_field *fields, const char *name)
{
    size_t len = strlen(name);

    for (; fields != NULL; fields = fields->next)
        if (equals(fields->name, name, len))
            return fields->value;
    return (struct bytes){0};
}

bool metadata_is_grpc(struct bytes type)
{
    static const char grpc[] = "application/grpc";
    size_t len = sizeof(grpc) - 1;

    if (type.len < len || memcmp(type.data, grpc, len) != 0)
        return false;
    return type.len == len || type.data[len] == '+' || type.data[len] == ';';
}

/* ---- grpc-timeout ---------------------------------------------------- */

uint64_t rpc_timeout_unit_ns(char unit)
{
    switch (unit) {
    case 'n':
        return 1;
    case 'u':
        return NS_PER_US;
    case 'm':
        return NS_PER_MS;
    case 'S':
        return NS_PER_S;
    case 'M':
        return 60 * NS_PER_S;
    case 'H':
        return 3600 * NS_PER_S;
    default:
        return 0;
    }
}

uint64_t rpc_deadline_after(uint64_t n, uint64_t unit_ns, uint64_t age_ns)
{
    if (n > INT64_MAX / unit_ns)
        return UINT64_MAX;
    return clock_mono_ns() + (n * unit_ns > age_ns ? n * unit_ns - age_ns : 0);
}

/* Parses grpc-timeout: one to eight digits and a unit. The error messages are
 * modeled on grpc-go's. */
static int read_timeout(struct call *call, struct bytes value, char *text,
                        size_t size)
{
    const char *why = NULL;
    uint64_t unit = 0;
    uint64_t n = 0;

    if (value.len < 2)
        why = "transport: timeout string is too short";
    else if (value.len > 9)
        why = "transport: timeout string is too long";
    else if ((unit = rpc_timeout_unit_ns((char)value.data[value.len - 1])) == 0)
        why = "transport: timeout unit is not recognized";
    for (size_t i = 0; why == NULL && i + 1 < value.len; i++) {
        if (value.data[i] < '0' || value.data[i] > '9')
            why = "strconv.ParseUint";
        else
            n = n * 10 + (uint64_t)(value.data[i] - '0');
    }
    if (why == NULL) {
        call->pub.deadline_ns = rpc_deadline_after(
            n, unit, connection_input_age_ns(http2_connection(call->stream)));
        return 0;
    }
    if (strncmp(why, "strconv", 7) == 0)
        (void)snprintf(text, size,
                       "malformed grpc-timeout: strconv.ParseUint: parsing "
                       "\"%.*s\": invalid syntax",
                       (int)(value.len - 1), (const char *)value.data);
    else
        (void)snprintf(text, size, "malformed grpc-timeout: %s: \"%.*s\"", why,
                       (int)(value.len < 64 ? value.len : 64),
                       (const char *)value.data);
    return -1;
}

/* ---- the fields ------------------------------------------------------ */

/* Keeps the first value of a repeated header. The value is copied, because the
 * call may outlive the stream's headers. */
static void keep_first(struct call *call, struct bytes *kept,
                       struct bytes value)
{
    if (kept->data == NULL)
        *kept = bytes_of(arena_dup(&call->pub.arena, value.data, value.len),
                         value.len);
}

/* Longer trace headers are ignored, because their copies are not charged to the
 * memory budget. */
#define TRACE_HEADER_MAX 512

void metadata_keep_trace(struct call *call, struct bytes *kept,
                         struct bytes value)
{
    if (call->pub.shard->server->config.on_status != NULL && value.len > 0 &&
        value.len <= TRACE_HEADER_MAX)
        keep_first(call, kept, value);
}

/* Reads the metadata that gRPC itself does not define: that of etcd's clients,
 * of W3C Trace Context and of grpc-gateway. Other headers are ignored. */
static void read_own(struct call *call, const struct http2_field *field)
{
    struct rpc_call *pub = &call->pub;
    struct bytes name = field->name;

    if (IS(name, "hasleader"))
        pub->has_leader = pub->has_leader || IS(field->value, "true");
    else if (IS(name, "client-api-version"))
        keep_first(call, &pub->api_version, field->value);
    else if (IS(name, "user-agent"))
        pub->is_grpc_go =
            bytes_has_prefix(field->value, bytes_of("grpc-go/", 8));
    else if (IS(name, "token"))
        keep_first(call, &pub->token, field->value);
    else if (IS(name, "authorization"))
        keep_first(call, &pub->authorization, field->value);
    else if (IS(name, "traceparent"))
        metadata_keep_trace(call, &pub->traceparent, field->value);
    else if (IS(name, "tracestate"))
        metadata_keep_trace(call, &pub->tracestate, field->value);
    else if (IS(name, "grpcgateway-accept")) {
        /* A grpc-gateway has forwarded this request for an HTTP client, so the
         * certificate is the gateway's and not the client's. */
        pub->common_name = (struct bytes){0};
        pub->has_certificate = false;
    }
}

/* Returns the length of `v` if it is valid base64, and otherwise the offset of
 * the error. As in grpc-go's decodeBinHeader, padding is allowed only if the
 * length is a multiple of four. */
static size_t base64_good(struct bytes v)
{
    size_t n = v.len;

    if (v.len % 4 == 0 && n > 0 && v.data[n - 1] == '=')
        n -= v.data[n - 2] == '=' ? 2 : 1;
    for (size_t i = 0; i < n; i++) {
        uint8_t c = v.data[i];

        if (!((c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
              (c >= '0' && c <= '9') || c == '+' || c == '/'))
            return i;
    }
    return n % 4 == 1 ? n - 1 : v.len;
}

/* A header whose name ends in "-bin" has a base64 value (source:
 * PROTOCOL-HTTP2). */
static bool is_binary(struct bytes name)
{
    return name.len > 4 && memcmp(name.data + name.len - 4, "-bin", 4) == 0;
}

/* chorad does not use binary metadata, but rejects an invalid value as grpc-go
 * does. */
static int check_binary(const struct http2_field *field, char *text,
                        size_t size)
{
    size_t good = base64_good(field->value);

    if (good == field->value.len)
        return 0;
    (void)snprintf(text, size,
                   "malformed binary metadata \"%.*s\" in header \"%.*s\": "
                   "illegal base64 data at input byte %zu",
                   (int)(field->value.len < 256 ? field->value.len : 256),
                   (const char *)field->value.data,
                   (int)(field->name.len < 64 ? field->name.len : 64),
                   (const char *)field->name.data, good);
    return -1;
}

int metadata_read(struct call *call, const struct http2_field *fields,
                  char *text, size_t size)
{
    int err = 0;

    call->pub.deadline_ns = UINT64_MAX;
    for (; fields != NULL && err == 0; fields = fields->next) {
        struct bytes name = fields->name;

        if (name.len > 0 && name.data[0] == ':')
            continue;
        if (IS(name, "grpc-timeout"))
            err = read_timeout(call, fields->value, text, size);
        else if (IS(name, "grpc-encoding"))
            call->encoding_name = fields->value;
        else if (is_binary(name))
            err = check_binary(fields, text, size);
        else
            read_own(call, fields);
    }
    return err;
}

static bool is_refused_by_learner(const struct rpc_call *pub)
{
    const struct rpc_config *config = &pub->shard->server->config;

    return config->is_learner != NULL && config->is_learner(config->ctx) &&
           (pub->method->on_learner == NULL || !pub->method->on_learner(pub));
}

static bool lacks_required_leader(const struct rpc_call *pub)
{
    const struct rpc_config *config = &pub->shard->server->config;

    return pub->has_leader && config->has_leader != NULL &&
           !config->has_leader(config->ctx);
}

int rpc_check_role(const struct rpc_call *pub)
{
    if (is_refused_by_learner(pub))
        return ERR_LEARNER;
    return lacks_required_leader(pub) ? ERR_NO_LEADER : 0;
}

int metadata_check(struct call *call)
{
    if (call->pub.token.data == NULL)
        call->pub.token = call->pub.authorization;
    if (is_refused_by_learner(&call->pub))
        return ERR_LEARNER;
    if (!utf8_is_valid(call->pub.api_version))
        return ERR_BAD_CLIENT_VERSION;
    rpc_metrics_api_version(call);
    return lacks_required_leader(&call->pub) ? ERR_NO_LEADER : 0;
}
