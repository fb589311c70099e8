/* Builds the responses to ranges and read-only transactions. A small response is built whole. A large one is built
 * only at its beginning; the remainder, whose length is known, is read from the
 * store at the same revision, slice by slice, as the client consumes it. A
 * client that does not read holds one slice, however much it requested. */
#ifndef CHORAD_SERVICES_KV_RANGE_RESPONSE_H
#define CHORAD_SERVICES_KV_RANGE_RESPONSE_H

#include "services/access.h"

struct range_response {
    struct buf *out;
    bool owns_out;
    struct query_remainder rest;
};

/* On the call's shard. `out` is the shard's, or (owns_out) goes with the
 * answer. */
void range_response_begin(struct rpc_call *call,
                          struct range_response *response, struct buf *out,
                          bool owns_out);
/* Reads, on whatever thread has the reader. `call` gives its memory. */
int range_response_read(struct rpc_call *call, struct mvcc_reader *reader,
                        const Etcdserverpb__RangeRequest *req,
                        struct range_response *response);
/* Bytes of the whole answer. */
size_t range_response_len(const struct range_response *response);
/* Answers the call, on its shard; the answer is used up. */
void range_response_reply(struct rpc_call *call, const struct access *access,
                          struct range_response *response);

#endif
