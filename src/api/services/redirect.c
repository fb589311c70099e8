/* Sends the clients of open streams to other members while this one is unavailable. */
#include "chorad/services.h"

#include "services/admin.h"
#include "services/call.h"

/* Streams that require a leader end after 2.5 election timeouts without one.
 * etcd takes two to three. */
#define LEADERLESS_CHECKS_MAX (5 * SERVICES_CHECKS_PER_ELECTION / 2)

void services_check_availability(struct services *services,
                                 struct rpc_server *server)
{
    bool unavailable = node_availability(services->node) == NODE_UNAVAILABLE;

    health_set_available(services->admin, !unavailable);
    if (unavailable)
        rpc_redirect_streams(server);
    if (node_has_leader(services->node))
        services->leaderless_checks = 0;
    else if (++services->leaderless_checks >= LEADERLESS_CHECKS_MAX)
        rpc_leader_lost(server);
}
