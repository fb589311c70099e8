/* Detects a peer listener whose scheme differs from that of the registered URL. */
#include "internal.h"

#include <string.h>

/* A proxy may add or remove TLS, so differing schemes are no error once another
 * member has connected. The only voter serves even if no learner can dial it. */
const char *members_listener_mismatch(const struct members *members)
{
    const struct node_config *config = members->config;
    const struct cluster_member *self =
        cluster_find(members->domain->cluster, members->domain->member_id);

    if (self == NULL || standing_was_dialed(members->standing) ||
        members->remote.peer_ids.count == 0 ||
        engine_is_sole_voter(members->engine))
        return NULL;
    for (char **url = self->peer_urls; *url != NULL; url++) {
        bool has_tls =
            strncmp(*url, "https:", 6) == 0 || strncmp(*url, "unixs:", 6) == 0;

        if (has_tls ? !config->peer_listens_plain_only
                    : !config->peer_listens_tls_only)
            return NULL;
    }
    if (config->peer_prefers_tls)
        return "this member's registered peer URL uses http, but "
               "--listen-peer-urls uses https. It registers an advertised "
               "https URL of the same host and port once it has a leader. "
               "Start the other members, and check the server log for TLS "
               "errors; or register the URL with `etcdctl member update`";
    if (config->peer_listens_tls_only)
        return "this member's registered peer URL uses http, but "
               "--listen-peer-urls uses https. Register the https URL with "
               "`etcdctl member update`, or listen on http again";
    return "this member's registered peer URL uses https, but "
           "--listen-peer-urls uses http. Restart it with its TLS settings "
           "(with Compose, add the overlay docker-compose.tls.yml). To turn "
           "TLS off, "
           "register each member's http URL with `etcdctl member update` "
           "while the cluster runs with TLS, and then remove those settings";
}
