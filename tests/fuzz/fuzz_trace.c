/* A client's trace headers and request, up to the encoded spans. A newline separates
 * traceparent from tracestate, and the whole input is also the request. */
#include "api/services/trace/operation.h"
#include "net/trace/otlp.h"

#include "chorad/base/check.h"
#include "chorad/base/utf8.h"
#include "chorad/codec.h"

#include <stdio.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_id(const uint8_t *id, size_t n, const uint8_t *text)
{
    for (size_t i = 0; i < n; i++) {
        char hex[3];

        (void)snprintf(hex, sizeof(hex), "%02x", id[i]);
        CHECK(memcmp(hex, text + 2 * i, 2) == 0);
    }
}

static void check_encoding(const struct trace_context *context,
                           const struct operation *operation)
{
    const struct trace_span span = {.name = operation->name,
                                    .attributes = operation->attributes,
                                    .n_attributes = operation->n};
    struct prng ids = {1};
    struct arena arena = {0};
    struct buf out = {0};
    const Otlp__ScopeSpans *decoded;

    otlp_append_spans(&out, &(struct otlp_source){context, &ids, 0}, &span, 1);
    CHECK(out.len < 4096);
    decoded = (const Otlp__ScopeSpans *)codec_unpack(
        &otlp__scope_spans__descriptor, &arena, bytes_of(out.data, out.len));
    CHECK(decoded != NULL && decoded->spans[0]->n_attributes == operation->n);
    for (size_t i = 0; i < operation->n; i++) {
        const Otlp__Value *value = decoded->spans[0]->attributes[i]->value;

        if (value->value_case == OTLP__VALUE__VALUE_STRING_VALUE)
            CHECK(utf8_is_valid(
                bytes_of(value->string_value.data, value->string_value.len)));
    }
    arena_close(&arena);
    buf_close(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const methods[] = {"etcdserverpb.KV/Txn",
                                          "etcdserverpb.KV/Range"};
    const uint8_t *newline = size > 0 ? memchr(data, '\n', size) : NULL;
    struct bytes parent = bytes_of(data, size);
    struct bytes state = {0};
    struct trace_context context;

    if (newline != NULL) {
        parent.len = (size_t)(newline - data);
        state = bytes_of(newline + 1, size - parent.len - 1);
    }
    if (trace_context_parse(parent, state, &context) == 0) {
        check_id(context.trace_id, TRACE_ID_BYTES, data + 3);
        check_id(context.parent_id, TRACE_SPAN_ID_BYTES, data + 36);
    }
    CHECK(context.state.len <= TRACE_STATE_MAX && utf8_is_valid(context.state));
    for (size_t i = 0; i < 2; i++) {
        struct operation operation;

        CHECK(operation_describe(methods[i], bytes_of(data, size), &operation));
        check_encoding(&context, &operation);
    }
    return 0;
}
