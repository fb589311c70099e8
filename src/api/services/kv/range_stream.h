/* Declares KV.RangeStream, which returns a range in chunks. */
#ifndef CHORAD_SERVICES_KV_RANGE_STREAM_H
#define CHORAD_SERVICES_KV_RANGE_STREAM_H

#include "chorad/grpc.h"

void range_stream_open(struct rpc_call *call);
void range_stream_drained(struct rpc_call *call);
void range_stream_done(struct rpc_call *call);

/* Returns the key limit for the next chunk, given the previous chunk's limit and its
 * size in bytes. Pure. */
int64_t range_stream_limit(int64_t limit, size_t bytes, uint64_t target_bytes);

#endif
