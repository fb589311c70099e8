/* Implements the callbacks through which the engine and the domain reach the
 * rest of the member. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/loop_timer.h"
#include <stdlib.h>

/* ---- applying ---- */

/* One slice of a long entry covers this many keys, which take about a
 * millisecond. */
#define APPLY_SLICE_KEYS 4096

/* Carries the result of a physical compaction to the loop, which sends the
 * response. */
struct compacted {
    struct loop_task task;
    struct node *node;
    struct node_request *request;
    int err;
};

static void respond_compacted(struct loop_task *task)
{
    struct compacted *c = container_of(task, struct compacted, task);

    c->request->err = c->err;
    c->request->applied_ns = clock_mono_ns();
    c->request->done(c->request);
    free(c);
}

/* Runs on the store's flush thread. */
static void on_compacted(void *arg, int err)
{
    struct compacted *c = arg;

    c->err = err;
    engine_run(c->node->engine, &c->task);
}

static struct compacted *await_compaction(struct node *node,
                                          struct node_request *request)
{
    struct compacted *c;

    if (request == NULL || request->kind != REQUEST_COMPACTION)
        return NULL;
    c = mem_alloc(sizeof(*c));
    *c = (struct compacted){
        .task.run = respond_compacted, .node = node, .request = request};
    return c;
}

/* Returns false if the entry needs another slice. The request is looked up for each
 * slice, because it may time out in between. */
static bool apply_normal(struct node *node, const struct raft_entry *entry,
                         uint64_t now_ns)
{
    struct engine *engine = node->engine;
    struct node_request *request = engine_waiting(engine, entry);
    struct compacted *c = await_compaction(node, request);
    struct query_remainder *rest = request != NULL ? request->rest : NULL;
    struct apply_job job = {
        .entry = entry,
        .now_ns = now_ns,
        .wall_ns = auth_enabled(node->domain.auth) ? clock_wall_ns() : 0,
        .wanted = request != NULL,
        .own_payload = request != NULL ? request->payload : (struct bytes){0},
        .streamed = rest != NULL,
        .whole_bytes = rest != NULL ? rest->max : 0,
        .compacted = c != NULL ? on_compacted : NULL,
        .arg = c,
        .slice = engine_is_stopping(engine) ? 0 : APPLY_SLICE_KEYS,
        .quorum_room_bytes = quota_quorum_room_bytes(&node->quota)};
    struct apply_result result = {0};
    int err;

    /* Responses carry the current term, not the term of the entry. */
    apply_set_term(node->domain.apply, engine_term(engine));
    err = apply_entry(node->domain.apply, &job, &result);
    if (err == ERR_AGAIN) {
        free(c);
        return false;
    }
    if (err < 0) {
        if (err == ERR_CORRUPT && damage_report(&node->damage, true))
            engine_halt(engine);
        else
            engine_fail(engine, "applying an entry", err_text(err));
        free(c);
        return true;
    }
    token_file_restore(&node->token_file);
    /* For a physical compaction, the store keeps `c` until it has deleted the
     * records. */
    if (!result.deferred)
        free(c);
    if (result.over_quota)
        quota_note_exceeded(&node->quota, result.cost);
    if (result.membership)
        members_apply_attributes(&node->members, entry->index);
    if (rest != NULL)
        *rest = result.rest;
    else
        query_remainder_close(&result.rest);
    if (request != NULL)
        request->revision = result.revision;
    if (request != NULL && result.deferred)
        engine_respond_later(engine, request, &result.body);
    else if (request != NULL)
        engine_respond(engine, request, result.err, &result.body);
    buf_close(&result.body);
    return true;
}

static bool hook_may_apply(void *arg, const struct raft_entry *entry)
{
    struct node *node = arg;

    return quota_may_apply(&node->quota, entry);
}

static bool hook_apply(void *arg, const struct raft_entry *entry,
                       uint64_t now_ns)
{
    struct node *node = arg;

    if (!members_know_subject(&node->members, entry))
        return true;
    if (entry->type == RAFT_ENTRY_NORMAL)
        return apply_normal(node, entry, now_ns);
    members_apply(&node->members, entry);
    return true;
}

static void hook_applied(void *arg)
{
    struct node *node = arg;

    feed_flush(node->domain.feed);
    uploader_note_applied(node->uploader);
    /* Do not wait for the next tick, because a member that joins right after
     * startup asks for the cluster version. */
    if (node->members.version_due_ns == 0)
        members_check_versions(&node->members, clock_mono_ns());
}

static void hook_idle(void *arg)
{
    struct node *node = arg;

    snapshotter_check(&node->snapshotter);
}

static void hook_install(void *arg, const struct raft_snapshot *snapshot)
{
    struct node *node = arg;

    if (!engine_is_halted(node->engine))
        snapshotter_install(&node->snapshotter, snapshot);
}

/* ---- leadership ---- */

static void hook_leads(void *arg, bool leads)
{
    struct node *node = arg;

    if (!leads) {
        leases_demote(&node->leases);
        return;
    }
    node->members.version_due_ns = 0;
    node->members.last_beat_ns = 0;
}

/* Promotes the lessor, which only now has every granted lease. An earlier
 * promotion could report an acknowledged lease as unknown (source: etcd
 * promotes its lessor at the same point). */
static void hook_caught_up(void *arg)
{
    struct node *node = arg;

    if (lessor_is_primary(node->domain.lessor))
        return;
    leases_promote(&node->leases, clock_mono_ns());
    node->members.version_due_ns = 0;
}

static bool hook_may_lead(void *arg)
{
    const struct node *node = arg;

    return !node->shuts_down && node_refusal(node) == NULL &&
           !node_is_rejoining(node) &&
           !alarms_active(node->domain.alarms, ALARM_CORRUPT);
}

static void hook_tick(void *arg, uint64_t now_ns)
{
    struct node *node = arg;

    peer_api_check_links(&node->peer_api);
    snapshotter_resume_sends(&node->snapshotter, now_ns);
    startup_check(&node->startup, now_ns);
    token_file_check(&node->token_file, now_ns);
    token_pulls_check(&node->token_pulls, now_ns);
    auditor_check(&node->auditor, now_ns);
    if (engine_is_halted(node->engine))
        return;
    standing_check(node->standing, atomic_load(&node->maintenance.published));
    if (atomic_load(&node->maintenance.published)) {
        members_check_tls_url(&node->members, now_ns);
        members_check_advertised(&node->members);
    }
    node_check_listener(node);
    remote_check_forwards(&node->members.remote, now_ns);
    members_check_quorum(&node->members, now_ns);
    members_check_own_removal(&node->members);
    rejoin_check(&node->rejoin);
    other_clusters_check(&node->other_clusters, now_ns);
    members_check_versions(&node->members, now_ns);
    maintenance_check(&node->maintenance, now_ns);
    if (maintenance_check_own_hash(&node->maintenance,
                                   damage_is_suspected(&node->damage), now_ns))
        (void)damage_report(&node->damage, false);
    damage_check(&node->damage, now_ns);
    if (atomic_load(&node->maintenance.published) &&
        damage_alarm_is_stale(&node->damage))
        maintenance_disarm(
            &node->maintenance,
            (struct alarm){node->domain.member_id, ALARM_CORRUPT},
            "disarming this member's CORRUPT alarm after the repair");
    snapshotter_hide_etcd_database(&node->snapshotter, now_ns);
    scrub_check(&node->scrub, node->snapshotter.index, now_ns);
    uploader_check(node->uploader, now_ns);
    loop_timer_part(TURN_LEASES);
    if (engine_is_leader(node->engine))
        leases_check_expiry(&node->leases, now_ns);
    loop_timer_part(TURN_DUTIES);
}

/* ---- the other members ---- */

/* SNAP messages go to the snapshotter, which attaches an image of the store.
 * All other messages go directly to the transport. */
static void hook_send(void *arg, struct raft_message *messages, size_t n)
{
    struct node *node = arg;
    size_t kept = 0;

    for (size_t i = 0; i < n; i++) {
        if (messages[i].type == RAFT_MSG_SNAP)
            snapshotter_send(&node->snapshotter, &messages[i]);
        else
            messages[kept++] = messages[i];
    }
    members_send(&node->members, messages, kept);
    /* Raft closes the array's messages later, so clear the stale copies of
     * those that were moved. */
    for (size_t i = kept; i < n; i++)
        messages[i] = (struct raft_message){0};
}

static bool hook_runs_chorad(void *arg, uint64_t id)
{
    const struct node *node = arg;
    const struct peers *peers = node->members.remote.peers;

    return peers != NULL && peers_runs_chorad(peers, id);
}

static uint64_t hook_active_since(void *arg, uint64_t id)
{
    const struct node *node = arg;

    return peers_active_since(node->members.remote.peers, id);
}

static bool hook_is_removed(void *arg, uint64_t id)
{
    const struct node *node = arg;

    return remote_is_removed(&node->members.remote, id);
}

/* ---- the store and the process ---- */

static uint64_t hook_unflushed_bytes(void *arg)
{
    const struct node *node = arg;

    return domain_unflushed_bytes(&node->domain);
}

/* Runs on the store's flush thread. hook_store_failed reports a failure. */
static void on_backlog_flushed(void *arg, int err)
{
    (void)err;
    engine_flushed(arg);
}

static void hook_flush(void *arg)
{
    struct node *node = arg;

    store_flush(node->domain.store, on_backlog_flushed, node->engine);
}

static void hook_authorize(void *arg, struct node_request *request)
{
    const struct node *node = arg;

    if (!auth_enabled(node->domain.auth))
        return;
    request->user = bytes_of("root", 4);
    request->auth_rev = auth_revision(node->domain.auth);
}

static int hook_adapt(void *arg, struct node_request *request)
{
    struct node *node = arg;

    tokens_hash_login(&node->members.remote, request);
    return members_adapt_request(&node->members, request);
}

static void hook_fatal(void *arg, const char *why)
{
    const struct node *node = arg;

    if (node->config.fatal != NULL)
        node->config.fatal(node->config.arg, why);
}

const struct engine_hooks node_engine_hooks = {
    .send = hook_send,
    .may_apply = hook_may_apply,
    .apply = hook_apply,
    .applied = hook_applied,
    .idle = hook_idle,
    .install = hook_install,
    .leads = hook_leads,
    .caught_up = hook_caught_up,
    .may_lead = hook_may_lead,
    .tick = hook_tick,
    .active_since = hook_active_since,
    .runs_chorad = hook_runs_chorad,
    .is_removed = hook_is_removed,
    .unflushed_bytes = hook_unflushed_bytes,
    .flush = hook_flush,
    .authorize = hook_authorize,
    .adapt = hook_adapt,
    .fatal = hook_fatal,
};

static void hook_store_failed(void *arg, int err, const char *why)
{
    struct node *node = arg;

    if (err == ERR_CORRUPT && damage_report(&node->damage, true))
        log_error("the store is damaged", LOG_STR("error", why));
    else
        engine_fail(node->engine, "writing the store", why);
}

static void hook_corrupt(void *arg)
{
    struct node *node = arg;

    /* Damage is ignored here during startup, which detects it from the errors
     * that the store returns. */
    if (node->domain.apply != NULL)
        (void)damage_report(&node->damage, false);
}

static int hook_await_wal(void *arg, struct errmsg *msg)
{
    struct node *node = arg;

    /* A restart does not apply flushed entries again, so the file must have
     * their tokens and their auth revision first. */
    token_file_save(&node->token_file);
    return engine_await_wal(node->engine, msg);
}

const struct domain_hooks node_domain_hooks = {
    .failed = hook_store_failed,
    .corrupt = hook_corrupt,
    .await_wal = hook_await_wal,
};
