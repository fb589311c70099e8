/* Decides what a running member does about damage in its store. A member that can still
 * serve restarts for a repair only after another member has offered to be the source. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdlib.h>

/* How long a source is searched for, in election timeouts. */
#define SEARCH_ELECTIONS 3
/* The pause between two searches. */
#define RETRY_ELECTIONS 15
/* Keeps a repair that fails every time from restarting the member continuously. */
#define AFTER_FAILURE_NS (60 * NS_PER_S)

void repairs_init(struct repairs *repairs)
{
    const struct node_config *config = repairs->config;
    struct cluster_list peers = repair_read_peers(config);

    repairs->found = metric_counter(
        "chorad_store_damage_found_total",
        "Times that damage was found in the store since the process started.",
        NULL, 0);
    repairs->has_peers = peers.n > 0;
    repairs->peers_key = UINT64_MAX;
    repairs->disarms = config->repaired;
    if (config->repair_failed)
        repairs->retry_ns = clock_mono_ns() + AFTER_FAILURE_NS;
    atomic_store(&repairs->possible, config->repair_limit > 0 && peers.n > 0 &&
                                         !config->repair_failed);
    cluster_list_close(&peers);
}

void repairs_open(struct repairs *repairs)
{
    struct repair_history history = repair_read_history(repairs->config);
    struct errmsg msg = {""};

    metric_set(metric_counter("chorad_store_repairs_total",
                              "Completed repairs of this member's store.", NULL,
                              0),
               (double)history.total);
    metric_set(metric_gauge("chorad_store_last_repair_timestamp_seconds",
                            "Unix time of the latest repair, or 0.", NULL, 0),
               (double)history.last_s);
    if (repair_remove_marker(repairs->config, &msg) < 0)
        log_warn("failed to remove the repair marker",
                 LOG_STR("error", msg.text));
}

/* Only members that have presented an identity have the repair route. */
static void save_sources(struct repairs *repairs)
{
    const struct identity *identity = &repairs->members->identity;
    uint64_t key = repairs->members->conf_index << 16;
    struct cluster_list peers = {0};
    const struct cluster_member *members;
    struct errmsg msg = {""};
    size_t n;

    for (size_t i = 0; i < identity->n; i++)
        key += identity->entries[i].directory != 0;
    if (key == repairs->peers_key)
        return;
    members = cluster_members(repairs->domain->cluster, &n);
    peers.members = mem_zalloc((n + 1) * sizeof(*members));
    for (size_t i = 0; i < n; i++)
        if (members[i].id != repairs->domain->member_id &&
            identity_directory(identity, members[i].id) != 0)
            peers.members[peers.n++] = members[i];
    if (repair_write_peers(repairs->config, &peers, &msg) == 0) {
        repairs->peers_key = key;
        repairs->has_peers = peers.n > 0;
    } else if (!repairs->peers_warned) {
        repairs->peers_warned = true;
        log_warn("failed to save the peer URLs that a repair needs",
                 LOG_STR("error", msg.text));
    }
    free(peers.members);
}

static int check_repair_allowed(const struct repairs *repairs,
                                struct errmsg *msg)
{
    const struct node_config *config = repairs->config;

    if (config->repair_limit == 0)
        return err_set(msg, ERR_UNSUPPORTED, "--auto-repair is off");
    if (!repairs->has_peers)
        return err_set(msg, ERR_NOTFOUND, "no other member can be a source");
    if (clock_mono_ns() < repairs->retry_ns)
        return err_set(msg, ERR_AGAIN, "the previous attempt failed");
    if (repair_read_history(config).last_day >= config->repair_limit)
        return err_set(msg, ERR_TOOBIG,
                       "--auto-repair-limit of %" PRIu64
                       " repairs in 24 hours is reached; replace the disk",
                       config->repair_limit);
    return 0;
}

static void give_up_repair(struct repairs *repairs, const char *why)
{
    log_error("cannot repair the damaged store", LOG_STR("reason", why),
              LOG_STR("remedy", REPAIR_REMEDY));
    repairs->state = REPAIR_DAMAGED;
    repairs->retry_ns = clock_mono_ns() + RETRY_ELECTIONS *
                                              repairs->config->election_ms *
                                              NS_PER_MS;
    atomic_store(&repairs->possible, false);
    atomic_store(&repairs->reported, false);
}

static bool request_repair(struct repairs *repairs, const char *reason)
{
    const struct node_config *config = repairs->config;
    struct errmsg msg = {""};

    if (check_repair_allowed(repairs, &msg) < 0 ||
        repair_write_marker(config, reason, &msg) < 0) {
        give_up_repair(repairs, msg.text);
        return false;
    }
    log_warn("restarting to repair the damaged store",
             LOG_STR("reason", reason));
    repairs->state = REPAIR_RESTARTING;
    return true;
}

static bool restart_for_repair(struct repairs *repairs, const char *reason,
                               bool orderly)
{
    if (!request_repair(repairs, reason))
        return false;
    repairs->config->restart_to_repair(repairs->config->arg, orderly);
    return true;
}

/* The restart returns if the member is already shutting down. */
static void on_halted_hand_over(struct node_transfer *transfer)
{
    struct repairs *repairs = container_of(transfer, struct repairs, hand_over);

    repairs->config->restart_to_repair(repairs->config->arg, false);
    engine_fail(repairs->engine, "using the store", err_text(ERR_CORRUPT));
}

bool repairs_halt(struct repairs *repairs, const char *reason)
{
    if (!request_repair(repairs, reason))
        return false;
    repairs->engine->halted = true;
    repairs->hand_over.done = on_halted_hand_over;
    engine_hand_over(repairs->engine, &repairs->hand_over);
    return true;
}

bool repairs_restart_now(struct repairs *repairs, const char *reason)
{
    return restart_for_repair(repairs, reason, false);
}

bool repairs_report(struct repairs *repairs, bool failed)
{
    bool possible = atomic_load(&repairs->possible);

    metric_inc(repairs->found);
    /* A stopping member has no more ticks. */
    if (failed && (!possible || atomic_load(&repairs->engine->stop_works)))
        return false;
    atomic_store(failed ? &repairs->store_failed : &repairs->reported, true);
    return possible;
}

static void on_probe_response(struct ask_all *ask, uint64_t id, int err,
                              unsigned status, struct bytes body)
{
    struct repairs *repairs = container_of(ask, struct repairs, ask);

    if (err == 0 && (status == REPAIR_ACCEPTED || status == REPAIR_SENDING))
        repairs->has_source = true;
    else if (err == 0 || repairs->refusal.text[0] == '\0')
        repair_describe_refusal(&repairs->refusal, id, err, status, body);
}

static void on_probes_ended(struct ask_all *ask)
{
    struct repairs *repairs = container_of(ask, struct repairs, ask);

    repairs->asking = false;
    buf_close(&repairs->request);
}

static void probe_sources(struct repairs *repairs)
{
    const struct repair_request request = {
        .action = REPAIR_PROBE,
        .cluster_id = repairs->domain->cluster_id,
        .member_id = repairs->domain->member_id,
        .wal_start = repairs->snapshots->index,
        .free_bytes = repair_free_bytes(repairs->config),
        .identity = repairs->members->identity,
    };

    repair_request_put(&request, &repairs->request);
    repairs->asking = true;
    repairs->ask = (struct ask_all){
        .method = "POST",
        .path = REPAIR_PATH,
        .body = bytes_of(repairs->request.data, repairs->request.len),
        .response_max = REPAIR_RESPONSE_MAX,
        .timeout_ms = SEARCH_ELECTIONS * repairs->config->election_ms,
        .responded = on_probe_response,
        .ended = on_probes_ended,
    };
    members_ask_all(repairs->members, &repairs->ask);
}

/* False: the search has failed. */
static bool search_source(struct repairs *repairs, uint64_t now_ns)
{
    struct errmsg msg = {""};

    if (repairs->state != REPAIR_SEARCHING) {
        if (check_repair_allowed(repairs, &msg) < 0) {
            give_up_repair(repairs, msg.text);
            return false;
        }
        repairs->state = REPAIR_SEARCHING;
        repairs->has_source = false;
        repairs->refusal = msg;
        repairs->search_until_ns = now_ns + SEARCH_ELECTIONS *
                                                repairs->config->election_ms *
                                                NS_PER_MS;
    }
    if (repairs->has_source)
        return restart_for_repair(
            repairs,
            "a record is damaged, or the hash differs from the majority's",
            true);
    if (repairs->asking)
        return true;
    if (now_ns >= repairs->search_until_ns) {
        give_up_repair(repairs, repairs->refusal.text);
        return false;
    }
    probe_sources(repairs);
    return true;
}

bool repairs_check(struct repairs *repairs, uint64_t now_ns)
{
    static const char failed[] = "a page of the store is damaged";
    bool waits = now_ns < repairs->retry_ns;
    bool possible;
    bool reported;

    if (engine_ends(repairs->engine) || repairs->state == REPAIR_RESTARTING)
        return false;
    save_sources(repairs);
    possible =
        repairs->config->repair_limit > 0 && repairs->has_peers && !waits;
    atomic_store(&repairs->possible, possible);
    if (atomic_load(&repairs->store_failed)) {
        if (!repairs_halt(repairs, failed))
            engine_fail(repairs->engine, "writing the store", failed);
        return false;
    }
    reported = atomic_load(&repairs->reported);
    if (reported && waits) {
        repairs->state = REPAIR_DAMAGED;
        atomic_store(&repairs->reported, false);
        return true;
    }
    if (reported || (repairs->state != REPAIR_SOUND && possible))
        return !search_source(repairs, now_ns) && reported;
    return false;
}
