/* Declares how "chorad doctor" collects its facts. */
#ifndef CHORAD_CMD_DOCTOR_INTERNAL_H
#define CHORAD_CMD_DOCTOR_INTERNAL_H

#include "chorad/doctor.h"
#include "cmd/connection.h"
#include "cmd/doctor.h"

/* Queries the endpoints, and then the client URLs of the members that were not
 * among them. An error means that no member could be examined. The members' own
 * lists belong to the connection. */
int doctor_collect_cluster(struct tool_connection *connection,
                           const char *metrics_urls,
                           struct doctor_cluster *cluster, struct errmsg *msg);

/* Adds the facts about the client's own settings, after those of the cluster. Their texts
 * belong to the connection. */
void doctor_collect_client(struct tool_connection *connection,
                           const struct options *options,
                           struct doctor_cluster *cluster);

/* Reads the data directory that the options name. */
int doctor_collect_directory(const struct options *options,
                             struct doctor_cluster *cluster,
                             struct errmsg *msg);

/* Adds the member's metrics, clock, certificate and release from the /metrics of its
 * endpoint, or else of one of `metrics_urls`, which may be NULL. A failure is recorded in the member's `error`. */
void doctor_scrape(const struct tool_connection *connection,
                   const char *metrics_urls, struct doctor_member *member);

/* Reads a page of the server at `url` with the client's TLS settings. Fails unless the
 * status is 200. The caller closes `body` in either case. */
int doctor_get_page(const struct tool_connection *connection, const char *url,
                    const char *path, struct buf *body, struct errmsg *msg);

/* Sets DOCTOR_CLIENT_CAS by connecting without a client certificate. */
void doctor_probe_client_auth(const struct tool_connection *connection,
                              struct doctor_member *member);

#endif
