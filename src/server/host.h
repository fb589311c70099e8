/* Does the background work of a member that has a --cluster-dir. chorad/managed.h
 * describes that directory, and server/former_peers.h the rule for a restored host.
 *
 * Terms
 *
 *   loop   The member's main event loop thread. Only it uses the node.
 *   job    Blocking work on a thread of its own: the check, or one connection to
 *          the join port.
 *   check  The job that renews the certificates, writes the files of the peers and
 *          the revocations, and finishes the setup. It runs every 5 s, and when
 *          those change.
 *   view   The copy of the membership that the loop makes for the check. It is
 *          empty until the node is ready.
 *   setup  The steps that `chorad cluster` leaves to the running member, such as
 *          enabling authentication or promoting the learner.
 *
 * Invariants
 *
 * 1. No job starts before host_tasks_start has succeeded. A host whose restore is
 *    refused therefore admits no other host and keeps its former peers.
 * 2. A job has at most one thread, so two checks never overlap.
 * 3. The view does not change while the check runs.
 * 4. An empty view neither replaces those files nor finishes the setup.
 * 5. No check starts after host_tasks_stop, which precedes host_tasks_close. */
#ifndef CHORAD_SERVER_HOST_H
#define CHORAD_SERVER_HOST_H

#include "chorad/config.h"

#include <uv.h>

#define HOST_RESTORE_ADVICE                                                    \
    "if another host has restored the cluster, run `chorad cluster restore "   \
    "--join THAT_HOST` here, which keeps this host's old data"

struct host_tasks;
struct metric;
struct node;
struct objstore;

/* Reads the cluster directory and renews certificates, so call it before loading them.
 * Borrows `config`. The check sets the gauge `restart_fails` while host.json is unusable.
 * Exits the process if an earlier startup has refused this host's restore. */
int host_tasks_open(const struct config *config, struct metric *restart_fails,
                    struct host_tasks **out, struct errmsg *msg);
/* Probes a restored host's former peers, and exits the process if one runs. Then
 * starts the periodic check. */
int host_tasks_start(struct host_tasks *tasks, struct node *node,
                     uv_loop_t *loop, struct errmsg *msg);
/* Takes over a connection to the join port, on the loop. `arg` is the tasks. */
void host_tasks_on_joiner(void *arg, int fd);
/* Stops using the node and the loop. Accepts NULL. */
void host_tasks_stop(struct host_tasks *tasks);
/* Waits for the jobs, and frees `tasks`. Accepts NULL. */
void host_tasks_close(struct host_tasks *tasks);

/* Returns a flag's value in a form that is equal for all its spellings, and for the default.
 * Needs config_settle. The caller frees the result. */
char *host_setting_text(const struct config *config, const char *flag);
/* The same for the URL of a backup location or an S3 endpoint. */
char *host_location_text(const char *url);

/* A managed member exports digests of those texts, for "chorad cluster set" to compare. */
#define HOST_SETTING_METRIC "chorad_managed_setting_digest"
/* Returns 0 for a password, and for a flag of the host that is not set. */
uint32_t host_setting_digest(const struct config *config, const char *flag);

/* As objstore_open, with the short timeouts that suit a waiting operator. */
int host_backup_open(const struct config_backup *backup, struct objstore **out,
                     struct errmsg *msg);

#endif
