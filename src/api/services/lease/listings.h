/* Runs one listing of a lease's many keys at a time. Each copies all key names on the
 * main loop, so concurrent listings would add up to a long pause and to much memory. */
#ifndef CHORAD_SERVICES_LEASE_LISTINGS_H
#define CHORAD_SERVICES_LEASE_LISTINGS_H

#include "services/call.h"

struct listing {
    struct list link;
    struct loop_job *job;
    void (*start)(struct loop_job *job);
};

/* Calls `start` in the listing's turn. A job that is canceled or times out before that
 * fails instead. On the main loop, as is the next function. */
void listing_add(struct listing *listing);
/* The listing that was started has encoded its response, or has failed. */
void listing_done(struct services *services);

#endif
