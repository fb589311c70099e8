/* Chooses how long a member waits before it refuses a call that the Go client will retry.
 *
 * That client gives up after 100 attempts. If another member can serve the call, a short
 * delay is best. If none can, the same call keeps returning, and a growing delay makes the
 * attempts last for over a minute. A call that is mistaken for a retry is only slower. */
#ifndef CHORAD_SERVICES_REFUSAL_PACER_H
#define CHORAD_SERVICES_REFUSAL_PACER_H

#include <stdint.h>

#define REFUSAL_PACER_SLOTS 1024

/* Zeroed memory is a valid pacer. */
struct refusal_pacer {
    struct paced_call {
        uint32_t key;
        uint32_t retries;
        uint32_t prompt_returns; /* in a row, without a backoff */
        uint64_t refused_ns;
    } slots[REFUSAL_PACER_SLOTS];
};

/* Returns when to refuse the call. All attempts of one call must have the same `key`. */
uint64_t refusal_pacer_due_ns(struct refusal_pacer *pacer, uint32_t key,
                              uint64_t now_ns);

#endif
