/* Declares the KV service. */
#ifndef CHORAD_SERVICES_KV_H
#define CHORAD_SERVICES_KV_H

#include "chorad/grpc.h"

extern const struct rpc_service service_kv;

/* Returns whether a call of this service is a serializable Range, RangeStream or Txn. */
bool kv_is_serializable_read(const struct rpc_call *call);
/* Returns whether it is a Range, a RangeStream or a Txn without writes. */
bool kv_is_read(const struct rpc_call *call);

#endif
