/* Declares the handlers for requests from other members. */
#ifndef CHORAD_NODE_PEER_API_INTERNAL_H
#define CHORAD_NODE_PEER_API_INTERNAL_H

#include "node/peer_api.h"

/* backlog.c */
void peer_api_read_backlog(struct peer_api *api,
                           const struct raft_message *message);

/* routes.c */
extern const struct peers_route peer_api_routes[]; /* ended by a NULL path */

/* A text and a newline, as Go's http.Error does. */
void route_error(struct peers_request *request, unsigned status,
                 const char *text);
/* False: it is another one, and has been answered. */
bool route_method(struct peers_request *request,
                  const struct peers_query *query, const char *method);

/* 0, or why whoever has that token may not look after the cluster: it is a
 * client's request that another member passes on. */
int route_may_manage(const struct peer_api *api, const char *authorization);

/* route_admin.c */
void route_defragment(void *arg, struct peers_request *request,
                      const struct peers_query *query);
void route_lead(void *arg, struct peers_request *request,
                const struct peers_query *query);

/* route_leases.c */
void route_renew(void *arg, struct peers_request *request,
                 const struct peers_query *query);
void route_renew_many(void *arg, struct peers_request *request,
                      const struct peers_query *query);
void route_lease_info(void *arg, struct peers_request *request,
                      const struct peers_query *query);

/* route_hash.c */
void route_hash_kv(void *arg, struct peers_request *request,
                   const struct peers_query *query);

#endif
