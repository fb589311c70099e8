/* Declares what the files of "chorad cluster rotate-ca" share. */
#ifndef CHORAD_CMD_CLUSTER_ROTATE_INTERNAL_H
#define CHORAD_CMD_CLUSTER_ROTATE_INTERNAL_H

#include "chorad/managed_rotation.h"
#include "cmd/cluster/rotate.h"
#include "cmd/cluster/survey.h"

struct rotate_command {
    struct site site;
    struct survey survey;
    struct rotation_state own; /* according to this host's files */
    bool force;
    FILE *report; /* stderr if stdout carries the keys */
};

/* ---- hosts.c: the CAs that the members have loaded. All need survey_run. ---- */

/* Returns false if the page is NULL, or is that of an older release. */
bool rotate_read_metrics(const char *metrics, struct rotation_state *out);
/* Fails if another host has begun a rotation that this one has not, or may have. */
int rotate_check_idle(const struct rotate_command *rotate, struct errmsg *msg);
/* Fails if the step would cut a member off, or if a member's CAs are unknown. */
int rotate_check_hosts(const struct rotate_command *rotate,
                       enum rotation_step step, struct errmsg *msg);
/* Prints each host's stage, the applications without a new certificate, and the next step. */
int rotate_print_status(const struct rotate_command *rotate,
                        struct errmsg *msg);

/* ---- clients.c ---- */

/* Lists the users that the step would lock out, each with the reason. `ca_id` is the new client
 * CA. ERR_AGAIN: the only obstacles are connections, which members forget after a delay. */
int rotate_check_clients(const struct survey *survey, enum rotation_step step,
                         uint32_t ca_id, struct env_list *users,
                         struct errmsg *msg);
/* Lists the users whose latest certificate is not of the CA `ca_id`, which is the only one. */
int rotate_find_locked_out(const struct survey *survey, uint32_t ca_id,
                           struct env_list *users, struct errmsg *msg);
void rotate_print_clients(FILE *out, const struct env_list *users);

#endif
