/* Declares how "chorad doctor" collects its facts. */
#ifndef CHORAD_CMD_DOCTOR_INTERNAL_H
#define CHORAD_CMD_DOCTOR_INTERNAL_H

#include "chorad/doctor.h"
#include "cmd/connection.h"
#include "cmd/doctor.h"

/* Queries the endpoints, and then the client URLs of the members that were not
 * among them. If no endpoint serves the member list, it tries `other_hosts`, which are URLs
 * separated by commas. An error means that no member could be examined. The members' own
 * lists belong to the connection. */
int doctor_collect_cluster(struct tool_connection *connection,
                           const char *metrics_urls, const char *other_hosts,
                           struct doctor_cluster *cluster, struct errmsg *msg);

/* Returns the cluster directory that has the connection's CA, or NULL if the doctor does not
 * use the files of a managed host. The connection owns it. */
const char *doctor_host_dir(struct tool_connection *connection);
/* Returns the client URLs of the peers that the directory records, separated by commas. The
 * connection owns them. */
const char *doctor_other_hosts(struct tool_connection *connection,
                               const char *dir);
/* Adds the facts about this managed host, after those of the cluster. Adds its member if that
 * is stopped and not listed. `endpoint` is the URL from the member's settings at which the doctor
 * has tried to reach it, or NULL. */
void doctor_collect_host(struct tool_connection *connection, const char *dir,
                         const char *endpoint, struct doctor_cluster *cluster);

struct config;
/* Whether it is certain that no process has the member's store open. */
bool doctor_member_is_stopped(const char *data_dir);
/* Looks for what keeps a stopped member with valid settings from starting: its directories,
 * its disk and its ports. Returns whether it has found something. */
struct obstacle {
    struct errmsg problem;
    struct errmsg remedy;
};
bool doctor_find_obstacle(const struct config *config, struct obstacle *out);
/* Returns whether the latest run of chorad.service has logged why it failed. */
bool doctor_read_last_failure(struct errmsg *failure);

/* Prints the report of doctor_diagnose as text. */
void doctor_print(const struct json_object *report);

/* Adds the facts about the client's own settings, after those of the cluster. Their texts
 * belong to the connection. */
void doctor_collect_client(struct tool_connection *connection,
                           const struct connection_options *options,
                           struct doctor_cluster *cluster);

/* The texts belong to the connection. `problem` is a clause, or NULL if the dates are in order. */
struct doctor_dates {
    const char *problem;
    const char *remedy;
    bool is_of_ca;
};
/* Checks the dates of the client's CAs, and then of its certificate. `failure` is the error of
 * the connection, or "". */
struct doctor_dates doctor_check_own_dates(struct tool_connection *connection,
                                           const char *failure);

/* Reads a stopped member's directories. */
int doctor_collect_directory(const struct data_dirs *dirs,
                             struct doctor_cluster *cluster,
                             struct errmsg *msg);

/* Adds the member's metrics, clock, certificate and release from the /metrics of its
 * endpoint, or else of one of `metrics_urls`, which may be NULL. A failure is recorded in the member's `error`.
 * It is ERR_MEMBER_NOT_FOUND if the page is another member's. */
int doctor_scrape(const struct tool_connection *connection,
                  const char *metrics_urls, struct doctor_member *member);

/* Reads a page of the server at `url` with the client's TLS settings. Fails unless the
 * status is 200. The caller closes `body` in either case. */
int doctor_get_page(const struct tool_connection *connection, const char *url,
                    const char *path, struct buf *body, struct errmsg *msg);

/* Sets DOCTOR_CLIENT_CAS by connecting without a client certificate. */
void doctor_probe_client_auth(const struct tool_connection *connection,
                              struct doctor_member *member);

#endif
