/* Opens and closes the parts of a member in dependency order. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include <stdlib.h>

/* Gives each part pointers to the lower-layer parts that it uses. */
static void tie_parts(struct node *node)
{
    const struct node_config *config = &node->config;
    struct engine *engine = node->engine;
    struct domain *domain = &node->domain;
    struct members *members = &node->members;

    *members = (struct members){.config = config,
                                .engine = engine,
                                .domain = domain,
                                .remote = {.engine = engine, .domain = domain}};
    list_init(&members->remote.forwards);
    members->standing = node->standing = standing_new(config, &members->remote);
    node->rejoin.members = members;
    node->other_clusters.members = members;
    auditor_init(&node->auditor, members);
    node->leases = (struct leases){.engine = engine,
                                   .domain = domain,
                                   .members = members,
                                   .auditor = &node->auditor};
    node->snapshotter = (struct snapshotter){.config = config,
                                             .engine = engine,
                                             .domain = domain,
                                             .members = members};
    node->quota = (struct quota){
        .engine = engine, .domain = domain, .remote = &members->remote};
    node->maintenance = (struct maintenance){.config = config,
                                             .engine = engine,
                                             .domain = domain,
                                             .members = members,
                                             .quota = &node->quota};
    node->damage = (struct damage){.config = config,
                                   .engine = engine,
                                   .domain = domain,
                                   .members = members,
                                   .snapshotter = &node->snapshotter};
    node->scrub = (struct scrub){.engine = engine,
                                 .domain = domain,
                                 .interval_ns = config->scrub_interval_ns};
}

/* The same for the two highest parts, which use most of the others. */
static void tie_top_parts(struct node *node)
{
    struct engine *engine = node->engine;
    struct domain *domain = &node->domain;
    struct members *members = &node->members;

    node->startup = (struct startup){.config = &node->config,
                                     .engine = engine,
                                     .domain = domain,
                                     .standing = node->standing,
                                     .members = members,
                                     .rejoin = &node->rejoin,
                                     .other_clusters = &node->other_clusters,
                                     .snapshotter = &node->snapshotter,
                                     .maintenance = &node->maintenance,
                                     .damage = &node->damage,
                                     .scrub = &node->scrub};
    node->peer_api = (struct peer_api){.engine = engine,
                                       .domain = domain,
                                       .standing = node->standing,
                                       .members = members,
                                       .rejoin = &node->rejoin,
                                       .other_clusters = &node->other_clusters,
                                       .auditor = &node->auditor,
                                       .leases = &node->leases,
                                       .damage = &node->damage,
                                       .snapshotter = &node->snapshotter};
}

static int open_parts(struct node *node, struct errmsg *msg)
{
    struct cluster_start start = {0};
    struct peers_config peers = {0};
    /* The uploader is opened first, so that a startup with an invalid backup
     * flag creates no WAL or store. */
    int err = uploader_open(&node->uploader, &node->members, msg);

    if (err == 0)
        err = startup_run(&node->startup, &start, msg);
    if (err == 0)
        err = auditor_open(&node->auditor, msg);
    if (err == 0) {
        snapshotter_watch_etcd_return(&node->snapshotter,
                                      node->startup.wal_dir);
        domain_start(&node->domain);
        err = engine_start_wal_writer(node->engine, msg);
    }
    /* The transport is opened after the last step that can fail, because only a
     * running loop can close it. */
    if (err == 0) {
        peers.snap_dir = node->snapshotter.dir;
        node->peer_api.uploader = node->uploader;
        peer_api_serve(&node->peer_api, &peers);
        members_connect(&node->members, &peers, &start);
        uploader_start(node->uploader, node->startup.wal_dir);
    }
    cluster_start_close(&start);
    return err;
}

static void close_parts(struct node *node)
{
    uploader_close(node->uploader);
    engine_shut(node->engine);
    auditor_close(&node->auditor);
    snapshotter_shut(&node->snapshotter);
    token_file_save(&node->token_file);
    domain_close(&node->domain);
    rejoin_close(&node->rejoin);
    other_clusters_close(&node->other_clusters);
    members_close(&node->members);
    startup_close(&node->startup);
}

static void free_node(struct node *node)
{
    maintenance_close(&node->maintenance);
    quota_close(&node->quota);
    token_pulls_close(&node->token_pulls);
    token_file_close(&node->token_file);
    standing_free(node->standing);
    engine_free(node->engine);
    free(node);
}

int node_open(uv_loop_t *loop, const struct node_config *config,
              struct node **out, struct errmsg *msg)
{
    struct node *node = mem_zalloc(sizeof(*node));
    int err;

    node->config = *config;
    node->engine = engine_new(&config->flags, config->priority_requests);
    tie_parts(node);
    tie_top_parts(node);
    damage_init(&node->damage);
    token_pulls_init(&node->token_pulls, &node->members.remote);
    token_file_init(&node->token_file, node->engine);
    /* The domain takes ownership of the auth tokens before anything can fail,
     * so that a failed startup also closes them. */
    domain_init(&node->domain, &node->config, &node_domain_hooks, node);
    err = engine_init(node->engine, loop, &node_engine_hooks, node, msg);
    if (err == 0)
        err = open_parts(node, msg);
    if (err < 0) {
        close_parts(node);
        free_node(node);
        return err;
    }
    maintenance_open(&node->maintenance, clock_mono_ns());
    damage_open(&node->damage);
    scrub_open(&node->scrub, node->config.repair_failed, clock_mono_ns());
    members_metrics_open(&node->members);
    rejoin_open(&node->rejoin);
    other_clusters_open(&node->other_clusters);
    leases_open(&node->leases);
    token_file_open(&node->token_file, &node->domain);
    node_health_metrics_open(node);
    engine_start(node->engine);
    members_changed(&node->members);
    node_check_listener(node);
    /* Proposes this member's name and client URLs. Once that entry is applied,
     * the member has caught up and the config's `ready` is called. */
    maintenance_publish(&node->maintenance);
    *out = node;
    return 0;
}

void node_stop(struct node *node)
{
    engine_stop(node->engine);
    uploader_stop(node->uploader);
    /* Demoting the lessor ends the renewals that wait for a lease's
     * revocation. */
    lessor_demote(node->domain.lessor);
    remote_fail_forwards(&node->members.remote, ERR_STOPPED);
    token_pulls_check(&node->token_pulls, clock_mono_ns());
    auditor_check(&node->auditor, clock_mono_ns());
}

/* ---- closing: transport, background jobs, WAL and store, handles ---- */

static void on_handles_closed(void *arg)
{
    struct node *node = arg;
    void (*closed)(void *arg) = node->closed;
    void *closed_arg = node->closed_arg;

    free_node(node);
    closed(closed_arg);
}

static void on_works_ended(void *arg)
{
    struct node *node = arg;

    node_health_metrics_close(node);
    close_parts(node);
    engine_close_handles(node->engine, on_handles_closed);
}

static void on_peers_closed(void *arg)
{
    struct node *node = arg;

    node->members.remote.peers = NULL;
    snapshotter_forget_sends(&node->snapshotter);
    /* Complete a half-applied entry, because workers that wait for a flush need
     * its store_mark. */
    apply_finish(node->domain.apply);
    engine_detach(node->engine, on_works_ended);
}

void node_close(struct node *node, void (*closed)(void *arg), void *arg)
{
    CHECK(engine_is_stopping(node->engine));
    node->closed = closed;
    node->closed_arg = arg;
    peers_close(node->members.remote.peers, on_peers_closed, node);
}
