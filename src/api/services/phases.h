/* Divides the duration of a call into named phases, for traces and the slow-request
 * log. The phases follow each other without gaps:
 *
 *   write: queue, forward (on a follower), wal_fsync, quorum, apply, send
 *   read:  read_barrier (if it had to wait), read, send
 *
 * A call that fails ends with the phase that it was in. */
#ifndef CHORAD_SERVICES_PHASES_H
#define CHORAD_SERVICES_PHASES_H

#include "chorad/grpc.h"
#include "chorad/node_request.h"

/* The indexes of rpc_call.phase_end_ns, where 0 means that the phase did not occur. */
enum call_phase {
    PHASE_QUEUE,
    PHASE_FORWARD,
    PHASE_WAL_FSYNC,
    PHASE_QUORUM,
    PHASE_APPLY,
    PHASE_READ_BARRIER,
    PHASE_READ,
    PHASE_SEND, /* has no timestamp: it ends with the call */
    PHASES,
};

/* As a timestamp: the phase lasts until the end of the call. */
#define PHASE_UNFINISHED UINT64_MAX

_Static_assert(PHASE_SEND == RPC_PHASES, "one timestamp for each phase");

struct call_interval {
    const char *name;
    uint64_t start_ns;
    uint64_t end_ns;
};

/* Records the phases of the completed proposal that the response depends on. */
void call_record_write(struct rpc_call *call,
                       const struct node_request *request);

/* The phases of a call that ends at `end_ns`, in order. Returns their number. */
size_t call_phases(const struct rpc_call *call, uint64_t end_ns,
                   struct call_interval out[PHASES]);

#endif
