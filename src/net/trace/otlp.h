/* Encodes spans as OTLP messages. Does no I/O. */
#ifndef CHORAD_TRACE_OTLP_H
#define CHORAD_TRACE_OTLP_H

#include "chorad/base/clock.h"
#include "chorad/trace.h"
#include "otlp.pb-c.h"

struct otlp_source {
    const struct trace_context *context;
    struct prng *ids;
    uint64_t wall_offset_ns; /* added to monotonic times */
};

/* Appends a ScopeSpans message with the spans. Protobuf merges concatenated messages,
 * so `out` remains one valid ScopeSpans. */
void otlp_append_spans(struct buf *out, const struct otlp_source *source,
                       const struct trace_span *spans, size_t n);

/* Adds the instrumentation scope to `spans`, and returns a request in the arena that
 * borrows them. */
const ProtobufCMessage *otlp_export_request(const struct tracer_config *config,
                                            struct buf *spans,
                                            struct arena *arena);

#endif
