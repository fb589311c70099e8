/* Builds and sends the responses to ranges and read-only transactions. */
#include "range_response.h"

/* If a connection has this many unsent bytes, a new response gets no allowance
 * for encoding records in advance (`max` in struct query_remainder). */
#define BACKLOG_BYTES ((size_t)1024 * 1024)

void range_response_begin(struct rpc_call *call,
                          struct range_response *response, struct buf *out,
                          bool owns_out)
{
    size_t backlog = rpc_backlog(call);

    *response = (struct range_response){.out = out, .owns_out = owns_out};
    response->rest.max =
        backlog < BACKLOG_BYTES ? service_limits()->whole_response_bytes : 0;
}

int range_response_read(struct rpc_call *call, struct mvcc_reader *reader,
                        const Etcdserverpb__RangeRequest *req,
                        struct range_response *response)
{
    int err =
        query_range_begin(reader, req, node_header(services_of(call)->node),
                          response->out, &response->rest);

    if (err < 0)
        query_remainder_close(&response->rest);
    return err;
}

static void reply_whole(struct rpc_call *call, struct range_response *response)
{
    if (response->owns_out)
        rpc_reply(call, response->out);
    else
        (void)call_reply_scratch(call, response->out);
}

void range_response_reply(struct rpc_call *call, const struct access *access,
                          struct range_response *response)
{
    size_t held = query_remainder_bytes(&response->rest);

    /* Under memory pressure, a client that leaves its responses unread is
     * refused. A response that is sent in slices is exempt, unless its
     * remainder holds much memory, such as the key list of a sorted range. */
    if ((response->rest.len == 0 ||
         held > service_limits()->whole_response_bytes) &&
        rpc_must_refuse_unread(call)) {
        if (response->owns_out)
            buf_close(response->out);
        query_remainder_close(&response->rest);
        rpc_fail(call, ERR_TOO_MANY_REQUESTS);
        return;
    }
    if (response->rest.len == 0)
        reply_whole(call, response);
    else
        access_reply_remainder(call, access, response->out, &response->rest);
}
