/* Declares the KV service. */
#ifndef CHORAD_SERVICES_KV_H
#define CHORAD_SERVICES_KV_H

#include "chorad/grpc.h"

extern const struct rpc_service service_kv;

#endif
