/* Sends a blocking request to a peer, with the member's TLS settings. */
#include "node/remote.h"

int remote_fetch(const struct node_config *config, struct peer_fetch *fetch,
                 struct errmsg *msg)
{
    fetch->tls = config->peer_tls;
    fetch->prefers_tls = config->peer_prefers_tls;
    return config->fetch(fetch, msg);
}
