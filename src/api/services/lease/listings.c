/* Queues the listings of leases with many keys. */
#include "listings.h"

#include "chorad/base/clock.h"

static void start_next_listing(struct services *services)
{
    while (!services->listing && !list_is_empty(&services->listings)) {
        struct listing *next =
            container_of(list_first(&services->listings), struct listing, link);
        const struct rpc_call *call = next->job->call;

        list_remove(&next->link);
        if (rpc_cancelled(call)) {
            loop_job_resume(next->job, ERR_CANCELED);
        } else if (clock_mono_ns() - call->start_ns >
                   node_timeout_ns(services->node)) {
            loop_job_resume(next->job, ERR_TIMEOUT);
        } else {
            services->listing = true;
            next->start(next->job);
        }
    }
}

void listing_add(struct listing *listing)
{
    struct services *services = services_of(listing->job->call);

    list_add(&services->listings, &listing->link);
    start_next_listing(services);
}

void listing_done(struct services *services)
{
    services->listing = false;
    start_next_listing(services);
}
