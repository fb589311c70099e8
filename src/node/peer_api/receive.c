/* Receives Raft messages and snapshots from other members, and the results of
 * those that were sent. */
#include "internal.h"

#include "node/health/report.h"

/* Returns whether the unapplied entries exceed their limit. Returns false while
 * none of them can be applied, because their commit may arrive only with the
 * next append, which must then not be dropped. */
static bool apply_lags(const struct engine *engine)
{
    return engine_has_raft(engine) && engine_has_committed(engine) &&
           raft_first_within(engine_raft(engine),
                             write_limits()->unapplied_bytes) >
               engine_applied(engine) + 1;
}

/* To Raft, a dropped append is a lost message. The leader probes again after
 * heartbeat responses, and continues when this member has caught up. */
static bool must_drop(const struct peer_api *api,
                      const struct raft_message *message)
{
    struct write_load load = {0};

    if (message->type != RAFT_MSG_APP || message->entry_count == 0)
        return false;
    if (engine_drops_to_catch_up(api->engine, message))
        return true;
    load.unflushed_bytes = domain_unflushed_bytes(api->domain);
    load.exceeds_unapplied_bytes = apply_lags(api->engine);
    return write_decide(WRITE_APPEND, load) == WRITE_REFUSE;
}

static const char *on_received(void *arg, const struct raft_message *message)
{
    struct peer_api *api = arg;
    const char *refusal;

    if (!standing_may_exchange(api->standing, message->type) ||
        must_drop(api, message) ||
        members_drops_proposal(api->members, message))
        return NULL;
    refusal = members_refuse_proposal(api->members, message);
    if (refusal == NULL)
        refusal = engine_receive(api->engine, message);
    standing_note_message(api->standing, message, refusal);
    if (refusal == NULL)
        members_note_message(api->members, message);
    return refusal;
}

/* Pumps once for all messages of a socket read, so that their entries form one
 * WAL append. */
static void on_received_all(void *arg)
{
    const struct peer_api *api = arg;

    engine_pump(api->engine);
}

static const char *on_announced(void *arg, const struct raft_message *message)
{
    const struct peer_api *api = arg;

    /* The image was sent for a repair that has since ended. */
    if (snapshotter_is_for_repair(message))
        return "not-repairing";
    return engine_refusal(api->engine, message);
}

/* The image stays on the disk until a store of about its size has been built from it. */
static uint64_t on_snapshot_space(void *arg, const struct raft_message *message)
{
    (void)arg;
    return 2 * health_report_decode(message).image_bytes;
}

static void on_snapshot(void *arg, struct peers_request *request,
                        const struct raft_message *message, const char *path)
{
    const struct peer_api *api = arg;

    snapshotter_take(api->snapshotter, request, message, path);
}

static void on_unreachable(void *arg, uint64_t id)
{
    const struct peer_api *api = arg;

    if (engine_has_raft(api->engine))
        raft_report_unreachable(engine_raft(api->engine), id);
}

static void on_died(void *arg, uint64_t id)
{
    const struct peer_api *api = arg;

    engine_died(api->engine, id);
}

static void on_snapshot_sent(void *arg, uint64_t id, bool ok)
{
    const struct peer_api *api = arg;

    snapshotter_sent(api->snapshotter, id, ok);
    if (!engine_has_raft(api->engine))
        return;
    raft_report_snapshot(engine_raft(api->engine), id, ok);
    engine_pump(api->engine);
}

static enum peers_verdict on_admit(void *arg, uint64_t id, const char *identity)
{
    const struct peer_api *api = arg;

    return standing_admit_peer(api->standing, id, identity);
}

static bool on_asked_if_related(void *arg, const char *identity)
{
    const struct peer_api *api = arg;
    struct identity peer;

    return identity_parse(bytes_of_string(identity), &peer) == 0 &&
           identity_proves_removal(standing_identity(api->standing), &peer);
}

static bool on_asked_if_removed(void *arg, uint64_t id)
{
    const struct peer_api *api = arg;

    return remote_is_removed(&api->members->remote, id);
}

static bool on_refused(void *arg, uint64_t by)
{
    const struct peer_api *api = arg;

    return members_accepts_refusal(api->members, by);
}

/* A peer reports that this member was removed. The entry with the removal may
 * never reach this member, or may have waited for this report. */
static void on_self_removed(void *arg)
{
    const struct peer_api *api = arg;

    standing_note_removed(api->standing, false);
    if (!engine_has_raft(api->engine))
        return;
    raft_report_removed(engine_raft(api->engine));
    engine_pump(api->engine);
}

static void on_removal_verified(void *arg)
{
    const struct peer_api *api = arg;

    standing_note_removed(api->standing, true);
}

static void on_dialed(void *arg)
{
    const struct peer_api *api = arg;

    standing_note_dialed(api->standing);
}

static enum peers_verdict on_process_claims(void *arg, uint64_t id,
                                            uint64_t process_id, bool at_url)
{
    const struct peer_api *api = arg;

    return standing_judge_process(api->standing, id, process_id, at_url);
}

static void on_judged_copy(void *arg, uint64_t by)
{
    const struct peer_api *api = arg;

    standing_note_copy(api->standing, by);
}

static bool on_asked_if_revoked(void *arg, const char *common_name)
{
    const struct peer_api *api = arg;

    return auth_peer_is_revoked(api->domain->auth, common_name);
}

void peer_api_check_links(const struct peer_api *api)
{
    const struct peers *peers = api->members->remote.peers;
    const struct raft_ids *voters = engine_voters(api->engine);

    for (size_t i = 0; i < voters->count; i++)
        engine_note_link(api->engine, voters->ids[i],
                         peers_dialed_since(peers, voters->ids[i]),
                         peers_has_dialed(peers, voters->ids[i]));
}

void peer_api_serve(struct peer_api *api, struct peers_config *config)
{
    config->routes = peer_api_routes;
    config->received = on_received;
    config->received_all = on_received_all;
    config->snapshot_announced = on_announced;
    config->snapshot_space = on_snapshot_space;
    config->cached_image_bytes =
        snapshotter_cached_bytes(api->snapshotter->config);
    config->snapshot_received = on_snapshot;
    config->unreachable = on_unreachable;
    config->died = on_died;
    config->dialed = on_dialed;
    config->snapshot_sent = on_snapshot_sent;
    config->admit = on_admit;
    config->judge_process = on_process_claims;
    config->judged_copy = on_judged_copy;
    config->is_related = on_asked_if_related;
    config->is_removed = on_asked_if_removed;
    config->is_revoked = on_asked_if_revoked;
    config->accepts_refusal = on_refused;
    config->removed = on_self_removed;
    config->removal_verified = on_removal_verified;
    config->arg = api;
}
