/* Declares the reads of the KV service. Each responds to its call, immediately
 * or later. */
#ifndef CHORAD_SERVICES_KV_READ_H
#define CHORAD_SERVICES_KV_READ_H

#include "services/call.h"

/* Serves a call whose request is an encoded RangeRequest. */
void read_start_range(struct rpc_call *call);
/* Serves a read-only transaction. `req` must be validated, and live as long as the
 * call. */
void read_start_txn(struct rpc_call *call, Etcdserverpb__TxnRequest *req);

#endif
