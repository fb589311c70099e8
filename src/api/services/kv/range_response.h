/* Builds the responses to ranges and read-only transactions. A small response is
 * built whole. Of a large one, only the beginning is built. The remainder, whose
 * length is known, is read from the store at the same revision, slice by slice, as
 * the client consumes it. A client that does not read holds one slice, however much
 * it requested. */
#ifndef CHORAD_SERVICES_KV_RANGE_RESPONSE_H
#define CHORAD_SERVICES_KV_RANGE_RESPONSE_H

#include "services/access.h"

struct range_response {
    struct buf *out;
    bool owns_out;
    struct query_remainder rest;
};

/* Initializes the response, on the call's shard. `out` is the shard's scratch buffer
 * or, with `owns_out`, a buffer that range_response_reply consumes. */
void range_response_begin(struct rpc_call *call,
                          struct range_response *response, struct buf *out,
                          bool owns_out);
/* Reads the range and builds the beginning of the response, on the thread that owns
 * `reader`. */
int range_response_read(struct rpc_call *call, struct mvcc_reader *reader,
                        const Etcdserverpb__RangeRequest *req,
                        struct range_response *response);
/* Responds to the call, on its shard, and consumes `response`. */
void range_response_reply(struct rpc_call *call, const struct access *access,
                          struct range_response *response);

#endif
