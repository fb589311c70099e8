/* Encodes and sends the remainder of a large response (chorad/query.h) in
 * slices, as the client consumes it. Neither a read transaction nor the call is
 * held between slices. Permissions are checked only when the response
 * begins. */
#include "services/access.h"
#include "services/report.h"

#include "chorad/base/clock.h"
#include "chorad/http2.h"

#include <stdlib.h>

struct remainder_source {
    struct http2_source source;
    struct access access;
    struct query_remainder rest;
    struct call_report *report;
};

/* Uses the shard's shared reader. Other calls use that reader only between
 * slices. */
static int read_slice(struct http2_source *source, size_t max, struct buf *out)
{
    struct remainder_source *s =
        container_of(source, struct remainder_source, source);
    uint64_t begin_ns = clock_mono_ns();
    int err =
        query_range_continue(access_reader(&s->access), &s->rest, max, out);

    call_report_add_read(s->report, clock_mono_ns() - begin_ns);
    source->left = s->rest.len;
    return err;
}

static void release_remainder(struct http2_source *source)
{
    struct remainder_source *s =
        container_of(source, struct remainder_source, source);

    call_report_end(s->report, s->rest.len > 0
                                   ? "the response was not sent completely"
                                   : NULL);
    query_remainder_close(&s->rest);
    free(s);
}

void access_reply_remainder(struct rpc_call *call, const struct access *access,
                            struct buf *out, struct query_remainder *rest)
{
    struct remainder_source *s = mem_alloc(sizeof(*s));

    *s = (struct remainder_source){
        .source = {.read = read_slice,
                   .release = release_remainder,
                   .left = rest->len,
                   .held = query_remainder_bytes(rest),
                   .may_repeat = access != NULL},
        .access = access != NULL
                      ? *access
                      : (struct access){.source = local_of(call)->source},
        .rest = *rest,
        .report = call_report_begin(call, bytes_of(out->data, out->len), rest),
    };
    rpc_reply_source(call, out, &s->source);
}
