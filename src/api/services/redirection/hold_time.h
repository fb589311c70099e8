/* Chooses how long a member holds a call before it refuses it, for the Go client to retry.
 *
 * That client gives up after 100 attempts. If another member can serve the call, a short
 * hold is best. If none can, the attempts must last as long as the call would wait on etcd.
 * The member cannot distinguish these cases, or a retry from a new call, so the hold depends
 * only on the call itself. */
#ifndef CHORAD_SERVICES_HOLD_TIME_H
#define CHORAD_SERVICES_HOLD_TIME_H

#include <stdbool.h>
#include <stdint.h>

/* `is_repeated`: the client also retries this call after etcd's request timeout, which is
 * `timeout_ns`. `remaining_ns` is the time until the call's deadline, and may be huge. */
uint64_t hold_time_ns(bool is_repeated, uint64_t remaining_ns,
                      uint64_t timeout_ns);

/* Returns the hold of a unary call that waits for the member's startup. etcd serves no
 * clients then, so they use another member at once, or else wait until their deadline. */
uint64_t hold_time_in_startup_ns(uint64_t remaining_ns, uint64_t timeout_ns);

#endif
