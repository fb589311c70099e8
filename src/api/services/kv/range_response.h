/* Answers of Range. What is short is made whole; of a longer one the beginning,
 * and the rest, whose length is known, slice by slice from the store at the
 * same revision as the client takes it: a client that doesn't read holds a
 * slice, whatever it has asked for. */
#ifndef CHORAD_SERVICES_KV_RANGE_RESPONSE_H
#define CHORAD_SERVICES_KV_RANGE_RESPONSE_H

#include "services/access.h"

struct range_response {
    struct buf *out;
    bool owns_out;
    struct apply_rest rest;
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

/* Answers with what has been made whole, a range or not. It lies in memory until
 * the client takes it: one that leaves very much there is refused. */
void range_response_whole(struct rpc_call *call, struct buf *out,
                          bool owns_out);

#endif
