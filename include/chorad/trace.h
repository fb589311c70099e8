/* Samples traces and exports their spans to an OpenTelemetry collector over OTLP/gRPC.
 *
 *   any thread: tracer_sample, tracer_submit --> bounded queue --> exporter thread
 *
 * A caller never waits for the collector: spans that do not fit are dropped. */
#ifndef CHORAD_TRACE_H
#define CHORAD_TRACE_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stdint.h>

/* ---- W3C Trace Context; no I/O ---- */

#define TRACE_ID_BYTES 16
#define TRACE_SPAN_ID_BYTES 8
/* The length that W3C Trace Context, section 3.3.1.5, asks vendors to propagate. */
#define TRACE_STATE_MAX 512

struct trace_context {
    uint8_t trace_id[TRACE_ID_BYTES];
    uint8_t parent_id[TRACE_SPAN_ID_BYTES];
    bool has_parent;
    bool sampled;
    struct bytes state; /* borrowed from the tracestate header */
};

/* Reads the two headers, either of which may be empty. ERR_MALFORMED if `parent` is
 * invalid; *out is then zeroed. A `state` that is too long or invalid is left out. */
int trace_context_parse(struct bytes parent, struct bytes state,
                        struct trace_context *out);

/* ---- spans ---- */

enum trace_type { TRACE_TEXT, TRACE_INT, TRACE_BOOL };

/* Texts may be any bytes. They are cut at TRACE_TEXT_MAX bytes, and bytes that are not
 * UTF-8 are written as \xNN. */
#define TRACE_TEXT_MAX 256

struct trace_attribute {
    const char *key;
    enum trace_type type;
    struct bytes text;
    int64_t number;
};

struct trace_span {
    const char *name;
    size_t parent;     /* index of an earlier span; ignored for the first */
    uint64_t start_ns; /* monotonic */
    uint64_t end_ns;
    const struct trace_attribute *attributes;
    size_t n_attributes;
    const char *error; /* NULL unless the operation failed */
};

/* ---- the tracer ---- */

struct tracer;

/* The texts are borrowed until tracer_close. */
struct tracer_config {
    const char *address; /* host:port */
    const char *service_name;
    const char *instance_id; /* "" for none */
    uint32_t samples_per_million;
};

/* Loads gRPC and starts the exporter thread. The collector need not be running. */
int tracer_open(const struct tracer_config *config, struct tracer **out,
                struct errmsg *msg);
/* Exports the queued spans, but gives up after 1 second. NULL is allowed. */
void tracer_close(struct tracer *tracer);

/* Whether to record a request with these headers. A valid `parent` decides. Otherwise a
 * new trace begins at the configured rate. Any thread. */
bool tracer_sample(const struct tracer *tracer, struct bytes parent,
                   struct bytes state, struct trace_context *out);

/* Queues all spans of one request, or drops them all. The first is the server span.
 * Nothing is borrowed beyond the call. Any thread. */
void tracer_submit(struct tracer *tracer, const struct trace_context *context,
                   const struct trace_span *spans, size_t n);

#endif
