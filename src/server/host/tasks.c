/* Starts and stops a managed host's tasks, and schedules the check of its
 * cluster directory. */
#include "internal.h"

#include "chorad/auth_notes.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/client.h"
#include "server/former_peers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define TICK_MS 250
#define CHECK_EVERY_NS (5 * NS_PER_S)

/* ---- the tick ---- */

static void add_endpoints(struct buf *out, const struct cluster_member *member)
{
    for (char **url = member->client_urls; !member->is_learner && *url != NULL;
         url++)
        buf_printf(out, "%s,", *url);
}

static void view_membership(struct node *node, struct membership_view *view)
{
    uint64_t self = node_status(node).member_id;
    uint64_t leader = node_status(node).leader;
    size_t count;
    const struct cluster_member *all =
        cluster_members(node_cluster(node), &count);

    /* The client prefers the first endpoint. Only the leader can promote this member,
     * because a follower cannot forward the user of a certificate. */
    for (const struct cluster_member *m = all; m < all + count; m++)
        if (m->id == leader)
            add_endpoints(&view->endpoints, m);
    for (const struct cluster_member *m = all; m < all + count; m++) {
        for (char **url = m->peer_urls; m->id != self && *url != NULL; url++)
            buf_printf(&view->peers, "%s%" PRIx64 "=%s",
                       view->peers.len > 0 ? "," : "", m->id, *url);
        if (m->id != leader)
            add_endpoints(&view->endpoints, m);
    }
    buf_append(&view->peers, "", 1);
    buf_append(&view->endpoints, "", 1);
    host_view_records(node, view);
    view->learner_id = node_is_voter(node) ? 0 : self;
}

static void close_view(struct host_tasks *tasks)
{
    CHECK(!atomic_load(&tasks->check.running)); /* invariant 3 */
    buf_close(&tasks->view.peers);
    buf_close(&tasks->view.endpoints);
    buf_close(&tasks->view.revocations);
    buf_close(&tasks->view.records);
    buf_close(&tasks->view.deleted);
}

static bool texts_differ(const struct buf *a, const struct buf *b)
{
    return bytes_cmp(bytes_of(a->data, a->len), bytes_of(b->data, b->len)) != 0;
}

static void on_host_tick(uv_timer_t *timer)
{
    struct host_tasks *tasks = timer->data;
    struct membership_view view = {.was_dialed = node_was_dialed(tasks->node)};

    CHECK(!atomic_load(&tasks->stopping)); /* invariant 5 */
    if (atomic_load(&tasks->check.running))
        return;
    /* Until the node is ready, its membership may be old or incomplete. */
    if (node_status(tasks->node).is_ready) {
        view_membership(tasks->node, &view);
        host_view_deleted_roles(tasks, &view.deleted);
    }
    if (texts_differ(&tasks->view.peers, &view.peers) ||
        texts_differ(&tasks->view.revocations, &view.revocations) ||
        texts_differ(&tasks->view.records, &view.records) ||
        texts_differ(&tasks->view.deleted, &view.deleted))
        tasks->check_due_ns = 0;
    close_view(tasks);
    tasks->view = view;
    if (log_rate_is_due(&tasks->check_due_ns, clock_mono_ns(), CHECK_EVERY_NS))
        (void)host_job_start(tasks, &tasks->check, host_check_dir);
}

/* ---- startup and shutdown ---- */

static double read_setup_pending(void *tasks)
{
    return managed_file_exists(((struct host_tasks *)tasks)->dir,
                               MANAGED_PENDING);
}

static void open_managed_metrics(struct host_tasks *tasks)
{
    const struct metric_label identity = {"identity", tasks->host.identity};

    metric_set(metric_gauge("chorad_managed_host_info",
                            "Always 1; the label is this host's user.",
                            &identity, 1),
               1);
    metric_read(METRIC_GAUGE, "chorad_managed_setup_pending",
                "1 until this host has finished its setup.", NULL, 0,
                (struct metric_source){read_setup_pending, tasks});
    tasks->renewal_failing = metric_gauge(
        "chorad_managed_renewal_failing",
        "1 while this host cannot check or renew its certificates.", NULL, 0);
    tasks->keys_exposed = metric_gauge(
        "chorad_managed_keys_exposed",
        "1 if other users can read this host's CA or admin keys.", NULL, 0);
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

int host_tasks_open(const struct config *config, struct metric *restart_fails,
                    struct host_tasks **out, struct errmsg *msg)
{
    struct managed_host host;
    int err = managed_host_read(config->cluster_dir, &host, msg);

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
    (*out)->restart_fails = restart_fails;
    (*out)->names = host_names_collect(config);
    host_names_follow(config, &(*out)->host);
    open_managed_metrics(*out);
    host_export_settings(config);
    host_renew_certificates(*out);
    return 0;
}

int host_tasks_start(struct host_tasks *tasks, struct node *node,
                     uv_loop_t *loop, struct errmsg *msg)
{
    int err = former_peers_check_founder(tasks->dir, &tasks->host, msg);

    exit_if_refused(err, msg);
    if (err < 0)
        return err;
    tasks->node = node;
    tasks->started_ns = clock_mono_ns();
    tasks->timer.data = tasks;
    CHECK(uv_timer_init(loop, &tasks->timer) == 0);
    CHECK(uv_timer_start(&tasks->timer, on_host_tick, TICK_MS, TICK_MS) == 0);
    return 0;
}

void host_tasks_stop(struct host_tasks *tasks)
{
    if (tasks == NULL)
        return;
    atomic_store(&tasks->stopping, true);
    auth_list_deleted_roles(node_auth(tasks->node), &tasks->deleted.at_stop);
    uv_close((uv_handle_t *)&tasks->timer, NULL);
}

void host_tasks_close(struct host_tasks *tasks)
{
    if (tasks == NULL)
        return;
    CHECK(atomic_load(&tasks->stopping)); /* invariant 5 */
    for (size_t i = 0; i < JOIN_THREADS; i++)
        host_job_wait(&tasks->joins[i]);
    host_job_wait(&tasks->check);
    host_close_deleted_roles(tasks);
    close_view(tasks);
    free(tasks->names.items);
    metric_forget(tasks);
    free(tasks);
}
