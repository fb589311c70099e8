/* Computes how long a call is held before its refusal. */
#include "hold_time.h"

/* With the shortest hold, this many attempts last for one request timeout. */
#define ATTEMPTS_PER_TIMEOUT 70
/* A call that the client repeats is held for its remaining time divided by
 * this. With default timeouts, 100 attempts then outlast a deadline of up to
 * two minutes. With a later deadline, they last at least 92% as long as on
 * etcd, where they take at most 700 s. */
#define DEADLINE_SHARES 20
/* During startup, the longest hold is the request timeout divided by this. */
#define STARTUP_SHARES 7

uint64_t hold_time_ns(bool is_repeated, uint64_t remaining_ns,
                      uint64_t timeout_ns)
{
    uint64_t shortest_ns = timeout_ns / ATTEMPTS_PER_TIMEOUT;
    uint64_t share_ns = remaining_ns / DEADLINE_SHARES;

    if (!is_repeated || share_ns < shortest_ns)
        return shortest_ns;
    /* No attempt waits longer than on etcd. */
    return share_ns < timeout_ns ? share_ns : timeout_ns;
}

uint64_t hold_time_in_startup_ns(uint64_t remaining_ns, uint64_t timeout_ns)
{
    uint64_t hold_ns = hold_time_ns(true, remaining_ns, timeout_ns);
    uint64_t longest_ns = timeout_ns / STARTUP_SHARES;

    return hold_ns < longest_ns ? hold_ns : longest_ns;
}
