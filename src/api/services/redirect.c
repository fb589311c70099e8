/* Applies the member's health state to open streams and to the Health service. */
#include "chorad/services.h"

#include "services/admin.h"
#include "services/call.h"

/* Streams that require a leader end after 2.5 election timeouts without one.
 * etcd takes two to three. */
#define LEADERLESS_CHECKS_MAX (5 * SERVICES_CHECKS_PER_ELECTION / 2)

void services_check_availability(struct services *services,
                                 struct rpc_server *server)
{
    struct node_health health = node_health(services->node);
    bool has_lost_leader;

    services->leaderless_checks =
        health.has_leader ? 0 : services->leaderless_checks + 1;
    has_lost_leader = services->leaderless_checks >= LEADERLESS_CHECKS_MAX;
    /* Stored first, so that a client whose stream ends cannot open another. */
    atomic_store(&services->ends_leader_streams,
                 has_lost_leader || health.ends_leader_watches);
    health_notify_watches(services->admin);
    if (health.is_redirecting || health.ends_leader_watches ||
        health.ends_watches)
        rpc_redirect_streams(server);
    if (has_lost_leader)
        rpc_leader_lost(server);
}
