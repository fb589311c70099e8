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

    health_notify_watches(services->admin);
    if (health.is_redirecting || health.ends_leader_watches ||
        health.ends_watches)
        rpc_redirect_streams(server);
    if (health.has_leader)
        services->leaderless_checks = 0;
    else if (++services->leaderless_checks >= LEADERLESS_CHECKS_MAX)
        rpc_leader_lost(server);
}
