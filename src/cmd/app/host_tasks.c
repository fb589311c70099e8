/* Runs the background work of a member that has a --cluster-dir. That work
 * blocks on the disk and on unauthenticated connections, so it uses short-lived
 * threads instead of the node's thread pool. */
#include "host_tasks.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/metrics.h"
#include "chorad/base/units.h"
#include "chorad/client.h"
#include "chorad/data_dir.h"
#include "chorad/former_peers.h"
#include "chorad/managed_admin.h"
#include "host_metrics.h"
#include "host_names.h"
#include "join_settings.h"
#include "listen.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define TICK_MS 250
#define CHECK_EVERY_NS (5 * NS_PER_S)
#define DIAL_EXPECTED_NS (3 * NS_PER_S)
#define SETUP_UNFINISHED "the member's setup is not finished; will retry"
#define WARN_EVERY_NS NS_PER_MIN
#define CALL_TIMEOUT_NS ((int64_t)(10 * NS_PER_S))
/* The join port serves at most this many connections at once, and at most five
 * new ones per second. */
#define JOIN_THREADS 8
#define JOIN_EVERY_NS (200 * NS_PER_MS)

struct managed_job {
    struct host_tasks *managed;
    void (*run)(struct managed_job *job);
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
    struct buf endpoints; /* the client URLs of the voters */
    uint64_t learner_id;  /* 0: this member votes */
    bool was_dialed;
};

struct host_tasks {
    const struct config *config;
    const char *dir;
    struct managed_host host;
    struct tls_list names; /* for the certificates; borrowed from `config` */
    struct node *node;
    uv_timer_t timer;
    atomic_bool stopping;
    struct managed_job joins[JOIN_THREADS];
    uint64_t join_due_ns;
    uint64_t started_ns;
    struct metric *renewal_failing;
    struct metric *keys_exposed;
    struct metric *restart_fails;

    /* The fields below belong to `check` while it runs. */
    struct managed_job check;
    uint64_t check_due_ns;
    struct membership_view view;
    uint64_t renew_warning_ns;
    uint64_t host_warning_ns;
    uint64_t peers_warning_ns;
    uint64_t setup_warning_ns;
};

/* ---- threads ---- */

static void *run_managed_job(void *arg)
{
    struct managed_job *job = arg;

    (void)pthread_setname_np(pthread_self(), "managed");
    job->run(job);
    atomic_store(&job->running, false);
    return NULL;
}

static void join_managed_job(struct managed_job *job)
{
    if (job->joinable)
        CHECK(pthread_join(job->thread, NULL) == 0);
    job->joinable = false;
}

/* The job must not be running. Returns false if no thread is available. */
static bool start_managed_job(struct host_tasks *managed,
                              struct managed_job *job,
                              void (*run)(struct managed_job *job))
{
    join_managed_job(job);
    job->managed = managed;
    job->run = run;
    atomic_store(&job->running, true);
    job->joinable =
        pthread_create(&job->thread, NULL, run_managed_job, job) == 0;
    if (!job->joinable)
        atomic_store(&job->running, false);
    return job->joinable;
}

/* ---- the join port ---- */

static void serve_joiner(struct managed_job *job)
{
    struct managed_settings settings =
        join_settings_collect(job->managed->config);

    managed_serve(job->managed->dir, &settings, job->fd);
    managed_settings_close(&settings);
}

static void on_joiner(void *arg, int fd)
{
    struct host_tasks *managed = arg;
    struct managed_job *job = NULL;

    for (size_t i = 0; i < JOIN_THREADS; i++)
        if (!atomic_load(&managed->joins[i].running))
            job = &managed->joins[i];
    if (job != NULL && log_rate_is_due(&managed->join_due_ns, clock_mono_ns(),
                                       JOIN_EVERY_NS)) {
        job->fd = fd;
        if (start_managed_job(managed, job, serve_joiner))
            return;
    }
    (void)close(fd);
}

/* ---- the periodic check ---- */

static void warn_rarely(uint64_t *due_ns, const char *text,
                        const struct errmsg *msg)
{
    if (log_rate_is_due(due_ns, clock_mono_ns(), WARN_EVERY_NS))
        log_warn(text, LOG_STR("error", msg->text));
}

static void renew_certificates(struct host_tasks *managed)
{
    struct errmsg msg = {""};
    int err =
        managed_renew(managed->dir, &managed->host, &managed->names, &msg);

    /* A read-only directory is reported before a renewal needs to write to
     * it. */
    if (err == 0 && access(managed->dir, W_OK) != 0)
        err = err_errno(&msg, errno, "cannot write to %s", managed->dir);
    metric_set(managed->renewal_failing, err < 0);
    if (err < 0)
        warn_rarely(&managed->renew_warning_ns,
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

static void inspect_host_files(struct host_tasks *managed)
{
    const char *dir = managed->dir;
    mode_t outer = mode_in(dir, ".");
    mode_t keys = mode_in(dir, "ca.key") | mode_in(dir, "peer-ca.key") |
                  mode_in(dir, "admin.key");
    struct errmsg msg = {""};
    struct managed_host host;
    int err = managed_host_read(dir, &host, &msg);

    metric_set(managed->keys_exposed,
               ((outer & S_IXGRP) && (keys & S_IRGRP)) ||
                   ((outer & S_IXOTH) && (keys & S_IROTH)));
    metric_set(managed->restart_fails, err < 0);
    if (err < 0)
        warn_rarely(
            &managed->host_warning_ns,
            "failed to read the host's file; the member needs it to start",
            &msg);
}

static int record_peers(const struct host_tasks *managed, struct errmsg *msg)
{
    const char *peers = (const char *)managed->view.peers.data;
    struct buf recorded = {0};
    int err = managed_file_read(managed->dir, MANAGED_PEERS, &recorded, msg);

    if (err < 0 || strcmp((const char *)recorded.data, peers) != 0)
        err = managed_file_write(managed->dir, MANAGED_PEERS, peers, msg);
    /* The former peers matter only until a restored member has new ones. */
    if (err == 0 && peers[0] != '\0' &&
        managed_file_exists(managed->dir, FORMER_PEERS_FILE))
        err = file_remove_durably(
            data_path(managed->dir, FORMER_PEERS_FILE).text, msg);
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
static void warn_if_unreachable(struct host_tasks *managed)
{
    struct errmsg msg = {""};

    if (managed->host.is_founder || managed->view.was_dialed ||
        clock_mono_ns() < managed->started_ns + DIAL_EXPECTED_NS ||
        !managed_file_exists(managed->dir, MANAGED_PENDING))
        return;
    (void)report_not_dialed(&managed->host, &msg);
    warn_rarely(&managed->setup_warning_ns, SETUP_UNFINISHED, &msg);
}

static int finish_setup(struct host_tasks *managed, struct errmsg *msg)
{
    const struct managed_admin_config config = {
        .dir = managed->dir,
        .endpoints = (const char *)managed->view.endpoints.data,
        .timeout_ns = CALL_TIMEOUT_NS,
        .canceled = &managed->stopping};
    char *pending = mem_printf("%s/" MANAGED_PENDING, managed->dir);
    struct admin *admin;
    int err = managed_admin_open(&config, &admin, msg);

    /* A learner can catch up over connections that it opened itself, even if no
     * member can reach it. So its promotion waits for an incoming
     * connection. */
    if (err == 0 && managed->view.learner_id != 0 && !managed->view.was_dialed)
        err = report_not_dialed(&managed->host, msg);
    if (err == 0)
        err = managed_finish(admin, &managed->host, managed->view.learner_id,
                             msg);
    if (err == 0)
        err = file_remove_durably(pending, msg);
    if (err == 0)
        log_info("finished the member's setup");
    admin_close(admin);
    free(pending);
    return err;
}

/* Renews the certificates, writes the peers file and finishes a pending setup.
 * The peers file must exist before the setup ends: it keeps the member from
 * founding a new cluster if its data directory is later emptied. */
static void check_cluster_dir(struct managed_job *job)
{
    struct host_tasks *managed = job->managed;
    struct errmsg msg = {""};

    renew_certificates(managed);
    inspect_host_files(managed);
    if (managed->view.peers.len == 0) {
        warn_if_unreachable(managed);
    } else if (record_peers(managed, &msg) < 0) {
        warn_rarely(&managed->peers_warning_ns,
                    "failed to record the peers; will retry", &msg);
    } else if (managed_file_exists(managed->dir, MANAGED_PENDING) &&
               finish_setup(managed, &msg) < 0) {
        warn_rarely(&managed->setup_warning_ns, SETUP_UNFINISHED, &msg);
        managed->check_due_ns = clock_mono_ns() + NS_PER_S;
    }
}

static void view_membership(struct node *node, struct membership_view *view)
{
    uint64_t self = node_status(node).member_id;
    size_t count;
    const struct cluster_member *all =
        cluster_members(node_cluster(node), &count);

    for (const struct cluster_member *m = all; m < all + count; m++) {
        for (char **url = m->peer_urls; m->id != self && *url != NULL; url++)
            buf_printf(&view->peers, "%s%" PRIx64 "=%s",
                       view->peers.len > 0 ? "," : "", m->id, *url);
        for (char **url = m->client_urls; !m->is_learner && *url != NULL; url++)
            buf_printf(&view->endpoints, "%s,", *url);
    }
    buf_append(&view->peers, "", 1);
    buf_append(&view->endpoints, "", 1);
    view->learner_id = node_is_voter(node) ? 0 : self;
}

static void close_view(struct membership_view *view)
{
    buf_close(&view->peers);
    buf_close(&view->endpoints);
}

static void on_managed_tick(uv_timer_t *timer)
{
    struct host_tasks *managed = timer->data;
    const struct buf *before = &managed->view.peers;
    struct membership_view view = {.was_dialed =
                                       node_was_dialed(managed->node)};

    if (atomic_load(&managed->check.running))
        return;
    /* Until the node is ready, its membership may be old or incomplete. */
    if (node_status(managed->node).is_ready)
        view_membership(managed->node, &view);
    if (bytes_cmp(bytes_of(before->data, before->len),
                  bytes_of(view.peers.data, view.peers.len)) != 0)
        managed->check_due_ns = 0;
    close_view(&managed->view);
    managed->view = view;
    if (log_rate_is_due(&managed->check_due_ns, clock_mono_ns(),
                        CHECK_EVERY_NS))
        (void)start_managed_job(managed, &managed->check, check_cluster_dir);
}

/* ---- startup and shutdown ---- */

static double read_setup_pending(void *managed)
{
    return managed_file_exists(((struct host_tasks *)managed)->dir,
                               MANAGED_PENDING);
}

static void open_managed_metrics(struct host_tasks *managed)
{
    const struct metric_label identity = {"identity", managed->host.identity};

    metric_set(metric_gauge("chorad_managed_host_info",
                            "Always 1; the label is this host's user.",
                            &identity, 1),
               1);
    metric_read(METRIC_GAUGE, "chorad_managed_setup_pending",
                "1 until this host has finished its setup.", NULL, 0,
                (struct metric_source){read_setup_pending, managed});
    managed->renewal_failing = metric_gauge(
        "chorad_managed_renewal_failing",
        "1 while this host cannot check or renew its certificates.", NULL, 0);
    managed->keys_exposed = metric_gauge(
        "chorad_managed_keys_exposed",
        "1 if other users can read this host's CA or admin keys.", NULL, 0);
    managed->restart_fails = host_metrics_restart_gauge("cluster-dir");
}

/* Exits if the check of the former peers has refused this member's restore
 * (ERR_BUSY). The systemd unit does not restart the member after this exit
 * status. */
static void exit_if_refused(int err, const struct errmsg *msg)
{
    if (err != ERR_BUSY)
        return;
    log_error("failed to start", LOG_STR("error", msg->text));
    _exit(RESTORE_REFUSED_STATUS);
}

int host_tasks_open(const struct config *config, struct host_tasks **out,
                    struct errmsg *msg)
{
    struct managed_host host;
    int err;

    *out = NULL;
    if (config->cluster_dir[0] == '\0')
        return 0;
    err = managed_host_read(config->cluster_dir, &host, msg);
    if (err < 0)
        return err_wrap(msg, err, "--cluster-dir");
    if (strcmp(host.name, config->name) != 0)
        return err_set(msg, ERR_INVALID,
                       "--cluster-dir belongs to the member %s; set --name to "
                       "that, because its certificates are registered under it",
                       host.name);
    exit_if_refused(former_peers_read_refusal(config->cluster_dir, msg), msg);
    /* A pending setup needs the gRPC library, which is loaded on demand.
     * Without this check, the cluster's first member could serve clients and
     * never enable authentication. */
    if (managed_file_exists(config->cluster_dir, MANAGED_PENDING))
        err = client_load_library(msg);
    if (err < 0)
        return err;
    *out = mem_zalloc(sizeof(**out));
    (*out)->config = config;
    (*out)->dir = config->cluster_dir;
    (*out)->host = host;
    (*out)->names = host_names_collect(config);
    host_names_follow(config, &(*out)->host);
    open_managed_metrics(*out);
    renew_certificates(*out);
    return 0;
}

int host_tasks_start(struct host_tasks *managed, struct node *node,
                     uv_loop_t *loop, struct listeners *listeners,
                     struct errmsg *msg)
{
    const struct listener_target target = {on_joiner, managed};
    int err;

    if (managed == NULL)
        return 0;
    err = former_peers_check_founder(managed->dir, &managed->host, msg);
    exit_if_refused(err, msg);
    if (err < 0)
        return err;
    for (size_t i = 0; i < managed->config->listen_join_urls.n; i++) {
        err = app_listen(listeners, &managed->config->listen_join_urls.items[i],
                         &target, "serving join requests", msg);
        if (err < 0)
            return err;
    }
    managed->node = node;
    managed->started_ns = clock_mono_ns();
    managed->timer.data = managed;
    CHECK(uv_timer_init(loop, &managed->timer) == 0);
    CHECK(uv_timer_start(&managed->timer, on_managed_tick, TICK_MS, TICK_MS) ==
          0);
    return 0;
}

void host_tasks_stop(struct host_tasks *managed)
{
    if (managed == NULL)
        return;
    atomic_store(&managed->stopping, true);
    uv_close((uv_handle_t *)&managed->timer, NULL);
}

void host_tasks_close(struct host_tasks *managed)
{
    if (managed == NULL)
        return;
    for (size_t i = 0; i < JOIN_THREADS; i++)
        join_managed_job(&managed->joins[i]);
    join_managed_job(&managed->check);
    close_view(&managed->view);
    free(managed->names.items);
    metric_forget(managed);
    free(managed);
}
