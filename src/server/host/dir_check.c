/* Keeps the cluster directory current: renews the certificates, records the
 * peers and the revocations, and finishes a pending setup. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/data_dir.h"
#include "chorad/managed_admin.h"
#include "server/former_peers.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIAL_EXPECTED_NS (3 * NS_PER_S)
#define SETUP_UNFINISHED "the member's setup is not finished; will retry"
#define WARN_EVERY_NS NS_PER_MIN
#define CALL_TIMEOUT_NS ((int64_t)(10 * NS_PER_S))

static void warn_rarely(uint64_t *due_ns, const char *text,
                        const struct errmsg *msg)
{
    if (log_rate_is_due(due_ns, clock_mono_ns(), WARN_EVERY_NS))
        log_warn(text, LOG_STR("error", msg->text));
}

void host_renew_certificates(struct host_tasks *tasks)
{
    struct errmsg msg = {""};
    const struct managed_lists lists = {tasks->config->client_tls.crl_file,
                                        tasks->config->peer_tls.crl_file};
    int err =
        managed_renew(tasks->dir, &tasks->host, &tasks->names, lists, &msg);

    /* A read-only directory is reported before a renewal needs to write to
     * it. */
    if (err == 0 && access(tasks->dir, W_OK) != 0)
        err = err_errno(&msg, errno, "cannot write to %s", tasks->dir);
    metric_set(tasks->renewal_failing, err < 0);
    if (err < 0)
        warn_rarely(&tasks->renew_warning_ns,
                    "failed to check or renew a certificate; will retry", &msg);
}

static mode_t mode_in(const char *dir, const char *name)
{
    char *path = mem_printf("%s/%s", dir, name);
    struct stat status;
    mode_t mode = stat(path, &status) == 0 ? status.st_mode : 0;

    free(path);
    return mode;
}

static void inspect_host_files(struct host_tasks *tasks)
{
    const char *dir = tasks->dir;
    mode_t outer = mode_in(dir, ".");
    mode_t keys = mode_in(dir, "ca.key") | mode_in(dir, "peer-ca.key") |
                  mode_in(dir, "admin.key");
    struct errmsg msg = {""};
    struct managed_host host;
    int err = managed_host_read(dir, &host, &msg);

    metric_set(tasks->keys_exposed,
               ((outer & S_IXGRP) && (keys & S_IRGRP)) ||
                   ((outer & S_IXOTH) && (keys & S_IROTH)));
    metric_set(tasks->restart_fails, err < 0);
    if (err < 0)
        warn_rarely(
            &tasks->host_warning_ns,
            "failed to read the host's file; the member needs it to start",
            &msg);
}

static int record_peers(const struct host_tasks *tasks, struct errmsg *msg)
{
    const char *peers = (const char *)tasks->view.peers.data;
    struct buf recorded = {0};
    int err = managed_file_read(tasks->dir, MANAGED_PEERS, &recorded, msg);

    CHECK(tasks->view.peers.len > 0); /* invariant 4 */
    if (err < 0 || strcmp((const char *)recorded.data, peers) != 0)
        err = managed_file_write(tasks->dir, MANAGED_PEERS, peers, msg);
    /* The former peers matter only until a restored member has new ones. */
    if (err == 0 && peers[0] != '\0' &&
        managed_file_exists(tasks->dir, FORMER_PEERS_FILE))
        err = file_remove_durably(data_path(tasks->dir, FORMER_PEERS_FILE).text,
                                  msg);
    buf_close(&recorded);
    return err;
}

static int report_not_dialed(const struct managed_host *host,
                             struct errmsg *msg)
{
    return err_set(msg, ERR_AGAIN,
                   "no member has connected to this one yet; check the "
                   "firewall for port %d of %s",
                   host->port + MANAGED_PEER_PORT, host->address);
}

/* A new member that needs a snapshot never becomes ready while its peer port is
 * closed, because the leader sends snapshots over its own connections. */
static void warn_if_unreachable(struct host_tasks *tasks)
{
    struct errmsg msg = {""};

    if (tasks->host.is_founder || tasks->view.was_dialed ||
        clock_mono_ns() < tasks->started_ns + DIAL_EXPECTED_NS ||
        !managed_file_exists(tasks->dir, MANAGED_PENDING))
        return;
    (void)report_not_dialed(&tasks->host, &msg);
    warn_rarely(&tasks->setup_warning_ns, SETUP_UNFINISHED, &msg);
}

int host_open_admin(struct host_tasks *tasks, struct admin **out,
                    struct errmsg *msg)
{
    const struct managed_admin_config config = {
        .dir = tasks->dir,
        .endpoints = (const char *)tasks->view.endpoints.data,
        .timeout_ns = CALL_TIMEOUT_NS,
        .canceled = &tasks->stopping};

    return managed_admin_open(&config, out, msg);
}

static int finish_setup(struct host_tasks *tasks, struct errmsg *msg)
{
    char *pending = mem_printf("%s/" MANAGED_PENDING, tasks->dir);
    struct admin *admin;
    int err = host_open_admin(tasks, &admin, msg);

    CHECK(tasks->view.peers.len > 0); /* invariant 4 */
    /* A learner can catch up over connections that it opened itself, even if no
     * member can reach it. So its promotion waits for an incoming
     * connection. */
    if (err == 0 && tasks->view.learner_id != 0 && !tasks->view.was_dialed)
        err = report_not_dialed(&tasks->host, msg);
    if (err == 0)
        err = managed_finish(admin, &tasks->host, tasks->view.learner_id, msg);
    if (err == 0)
        err = file_remove_durably(pending, msg);
    if (err == 0)
        log_info("finished the member's setup");
    admin_close(admin);
    free(pending);
    return err;
}

/* The peers file must exist before the setup ends: it keeps the member from
 * founding a new cluster if its data directory is later emptied. */
void host_check_dir(struct host_job *job)
{
    struct host_tasks *tasks = job->tasks;
    struct errmsg msg = {""};

    host_renew_certificates(tasks);
    inspect_host_files(tasks);
    if (tasks->view.peers.len > 0 && host_copy_records(tasks, &msg) < 0)
        warn_rarely(&tasks->revocations_warning_ns,
                    "failed to record the revocations; will retry", &msg);
    if (tasks->view.peers.len == 0) {
        warn_if_unreachable(tasks);
    } else if (record_peers(tasks, &msg) < 0) {
        warn_rarely(&tasks->peers_warning_ns,
                    "failed to record the peers; will retry", &msg);
    } else if (managed_file_exists(tasks->dir, MANAGED_PENDING) &&
               finish_setup(tasks, &msg) < 0) {
        warn_rarely(&tasks->setup_warning_ns, SETUP_UNFINISHED, &msg);
        tasks->check_due_ns = clock_mono_ns() + NS_PER_S;
    }
}
