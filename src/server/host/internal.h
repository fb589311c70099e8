/* Declares the state that a managed host's tasks share. */
#ifndef CHORAD_HOST_INTERNAL_H
#define CHORAD_HOST_INTERNAL_H

#include "chorad/base/metrics.h"
#include "chorad/managed.h"
#include "chorad/node.h"
#include "server/host.h"

#include <pthread.h>
#include <stdatomic.h>

/* The join port serves at most this many connections at once. */
#define JOIN_THREADS 8

struct host_job {
    struct host_tasks *tasks;
    void (*run)(struct host_job *job);
    pthread_t thread;
    bool joinable;
    atomic_bool running;
    int fd; /* of a connection to the join port */
};

/* The membership, as the loop last saw it. */
struct membership_view {
    /* The text of the peers file, including a NUL. Empty while the membership
     * is unknown. */
    struct buf peers;
    struct buf endpoints;   /* the client URLs of the voters */
    struct buf revocations; /* the text of that file */
    struct buf records;     /* likewise */
    struct buf deleted;     /* as from auth_list_deleted_roles */
    uint64_t restored_term; /* 0: the cluster has never been restored */
    uint64_t learner_id;    /* 0: this member votes */
    bool was_dialed;
};

/* Lists as in chorad/credentials.h; see deleted_roles.c. */
struct deleted_roles {
    bool is_loaded;
    struct buf saved;     /* what the file had after the last check */
    struct buf found;     /* for the member to add to its list */
    struct buf dismissed; /* for the member to drop */
    struct buf at_stop;   /* the member's last list; the check never uses it */
};

struct host_tasks {
    const struct config *config;
    const char *dir;
    struct managed_host host;
    struct tls_list names; /* for the certificates; borrowed from `config` */
    struct node *node;     /* NULL until host_tasks_start has succeeded */
    uv_timer_t timer;
    atomic_bool stopping;
    struct host_job joins[JOIN_THREADS];
    uint64_t join_due_ns;
    uint64_t started_ns;
    struct metric *renewal_failing;
    struct metric *keys_exposed;
    struct metric *restart_fails;

    /* The fields below belong to `check` while it runs. */
    struct host_job check;
    uint64_t check_due_ns;
    struct membership_view view;
    struct deleted_roles deleted;
    uint64_t renew_warning_ns;
    uint64_t host_warning_ns;
    uint64_t peers_warning_ns;
    uint64_t revocations_warning_ns;
    uint64_t setup_warning_ns;
};

/* ---- job.c ---- */

/* The job must not be running. Returns false if no thread is available. */
bool host_job_start(struct host_tasks *tasks, struct host_job *job,
                    void (*run)(struct host_job *job));
/* Waits for the job's thread, if it has one. */
void host_job_wait(struct host_job *job);

/* ---- dir_check.c: all functions block ---- */

struct admin;

/* Logs a failure. */
void host_renew_certificates(struct host_tasks *tasks);
/* Runs the check, and logs its failures. */
void host_check_dir(struct host_job *job);
/* Connects the check to the voters. Call admin_close even after an error. */
int host_open_admin(struct host_tasks *tasks, struct admin **out,
                    struct errmsg *msg);

/* ---- records.c ---- */

/* Fills in the view's revocations, records and term. */
void host_view_records(struct node *node, struct membership_view *view);
/* Writes them to the cluster directory. Blocks. */
int host_copy_records(struct host_tasks *tasks, struct errmsg *msg);

/* ---- deleted_roles.c ---- */

/* Applies the check's changes to the member's list, and appends that to `view`. Call it on the
 * loop, while the check is not running. */
void host_view_deleted_roles(struct host_tasks *tasks, struct buf *view);
/* Writes `view` and the found roles to the cluster directory. Blocks. */
int host_save_deleted_roles(struct host_tasks *tasks, const struct buf *view,
                            struct errmsg *msg);
/* Saves `at_stop`, after the last check. Blocks. */
void host_close_deleted_roles(struct host_tasks *tasks);

/* ---- join_settings.c ---- */

/* Blocks on the disk. Call managed_settings_close afterwards. */
struct managed_settings join_settings_collect(const struct config *config);

/* ---- names.c ---- */

/* Returns the hosts of the advertised URLs. The caller frees `items`, but not the names,
 * which belong to `config`. */
struct tls_list host_names_collect(const struct config *config);
/* If the host's address is no longer advertised, replaces it in `host` and in host.json,
 * from which tokens and commands take it. Logs the result. */
void host_names_follow(const struct config *config, struct managed_host *host);

/* ---- compared_settings.c ---- */

void host_export_settings(const struct config *config);

#endif
