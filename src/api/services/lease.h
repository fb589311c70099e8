/* Declares the Lease service. */
#ifndef CHORAD_SERVICES_LEASE_H
#define CHORAD_SERVICES_LEASE_H

#include "chorad/grpc.h"

extern const struct rpc_service service_lease;

#endif
