/* Applies the member's health state to open streams and to the Health service. */
#include "chorad/services.h"

#include "services/admin.h"
#include "services/call.h"

void services_check_availability(struct services *services,
                                 struct rpc_server *server)
{
    struct node_health health = node_health(services->node);

    call_renew_tokens(services, server);
    health_notify_watches(services->admin);
    if (health.is_redirecting || health.outage_ends_leader_watches ||
        health.ends_watches)
        rpc_redirect_streams(server);
    if (health.leader_loss_ends_streams)
        rpc_leader_lost(server);
}
