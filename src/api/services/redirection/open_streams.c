/* Applies the member's health state to open watches, lease renewals and other streams. */
#include "services/redirection.h"

void redirection_check_streams(const struct node_health *health,
                               struct rpc_server *server)
{
    if (health->is_redirecting || health->outage_ends_leader_watches ||
        health->ends_watches)
        rpc_redirect_streams(server);
    if (health->leader_loss_ends_streams)
        rpc_leader_lost(server);
}
