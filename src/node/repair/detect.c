/* Collects reports of damage in the store, and searches for a source: a member
 * that can send its own store (chorad/repair.h). A member that can still serve
 * restarts for a repair only after it has found a source. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdlib.h>

/* How long a source is searched for, in election timeouts. */
#define SEARCH_ELECTIONS 3
/* The pause between two searches, in election timeouts. */
#define RETRY_ELECTIONS 15

#define REPAIR_REMEDY                                                          \
    "if the other members have a quorum, fix the cause and restart this "      \
    "member, or remove it with `etcdctl member remove`, empty its data and "   \
    "WAL directories and add it again; otherwise keep its data, and restore "  \
    "the cluster with `chorad snapshot restore`"

void damage_init(struct damage *damage)
{
    const struct node_config *config = damage->config;
    struct cluster_list peers = repair_read_peers(config);

    damage->found = metric_counter(
        "chorad_store_damage_found_total",
        "Times that damage was found in the store since the process started.",
        NULL, 0);
    damage->has_peers = peers.n > 0;
    damage->peers_key = UINT64_MAX;
    damage->disarms = repair_is_done(config);
    if (config->repair_failed)
        damage->retry_ns = clock_mono_ns() + REPAIR_PAUSE_NS;
    atomic_store(&damage->possible, config->repair_limit > 0 && peers.n > 0 &&
                                        !config->repair_failed);
    cluster_list_close(&peers);
}

void damage_open(struct damage *damage)
{
    struct repair_history history = repair_read_history(damage->config);
    struct errmsg msg = {""};

    metric_set(metric_counter("chorad_store_repairs_total",
                              "Completed repairs of this member's store.", NULL,
                              0),
               (double)history.total);
    metric_set(metric_gauge("chorad_store_last_repair_timestamp_seconds",
                            "Unix time of the latest repair, or 0.", NULL, 0),
               (double)history.last_s);
    if (repair_remove_marker(damage->config, &msg) < 0)
        log_warn("failed to remove the repair marker",
                 LOG_STR("error", msg.text));
}

int damage_may_repair(const struct damage *damage, struct errmsg *why)
{
    const struct node_config *config = damage->config;

    if (config->repair_limit == 0)
        return err_set(why, ERR_UNSUPPORTED, "--auto-repair is off");
    if (!damage->has_peers)
        return err_set(why, ERR_NOTFOUND, "no other member can be a source");
    if (repair_read_history(config).last_day >= config->repair_limit)
        return err_set(why, ERR_TOOBIG,
                       "--auto-repair-limit of %" PRIu64
                       " repairs in 24 hours is reached; replace the disk",
                       config->repair_limit);
    if (clock_mono_ns() < damage->retry_ns)
        return err_set(why, ERR_AGAIN, "the previous attempt failed");
    return 0;
}

void repair_log_failure(const char *why)
{
    log_error("cannot repair the damaged store", LOG_STR("reason", why),
              LOG_STR("remedy", REPAIR_REMEDY));
}

static void give_up_repair(struct damage *damage, enum repair_search result,
                           const char *why)
{
    uint64_t retry_ns =
        clock_mono_ns() + RETRY_ELECTIONS * engine_election_ns(damage->engine);

    repair_log_failure(why);
    damage->search = result;
    damage->search_until_ns = 0;
    if (damage->retry_ns < retry_ns)
        damage->retry_ns = retry_ns;
}

bool damage_request_repair(struct damage *damage, const char *reason)
{
    struct errmsg msg = {""};

    if (repair_write_marker(damage->config, reason, &msg) < 0) {
        give_up_repair(damage, SEARCH_DELAYED, msg.text);
        return false;
    }
    log_warn("restarting to repair the damaged store",
             LOG_STR("reason", reason));
    return true;
}

bool damage_report(struct damage *damage, bool failed)
{
    metric_inc(damage->found);
    atomic_store(failed ? &damage->store_failed : &damage->damaged, true);
    atomic_store(&damage->unalarmed, true);
    return !engine_cancels_jobs(damage->engine);
}

bool damage_is_found(const struct damage *damage)
{
    return atomic_load(&damage->damaged) || atomic_load(&damage->store_failed);
}

static void on_probe_response(struct ask_all *ask, uint64_t id, int err,
                              unsigned status, struct bytes body)
{
    struct damage *damage = container_of(ask, struct damage, ask);

    damage->any_responded |= err == 0;
    if (err == 0 && (status == REPAIR_ACCEPTED || status == REPAIR_SENDING))
        damage->search = SEARCH_FOUND;
    else if (err == 0 || damage->refusal.text[0] == '\0')
        repair_describe_refusal(&damage->refusal, id, err, status, body);
}

static void on_probes_ended(struct ask_all *ask)
{
    struct damage *damage = container_of(ask, struct damage, ask);

    CHECK(damage->asking);
    damage->asking = false;
    buf_close(&damage->request);
}

static void probe_sources(struct damage *damage)
{
    const struct repair_request request = {
        .action = REPAIR_PROBE,
        .cluster_id = damage->domain->cluster_id,
        .member_id = damage->domain->member_id,
        .wal_start = damage->snapshotter->index,
        .free_bytes = repair_free_bytes(damage->config),
        .identity = *standing_identity(damage->members->standing),
    };

    repair_request_put(&request, &damage->request);
    CHECK(!damage->asking);
    damage->asking = true;
    damage->ask = (struct ask_all){
        .method = "POST",
        .path = REPAIR_PATH,
        .body = bytes_of(damage->request.data, damage->request.len),
        .response_max = REPAIR_RESPONSE_MAX,
        .timeout_ms = SEARCH_ELECTIONS * damage->config->flags.election_ms,
        .responded = on_probe_response,
        .ended = on_probes_ended,
    };
    remote_ask_all(&damage->members->remote, &damage->ask);
}

static void search_source(struct damage *damage, uint64_t now_ns)
{
    const struct node_config *config = damage->config;
    struct errmsg msg = {""};

    if (damage->search_until_ns == 0) {
        if (damage_may_repair(damage, &msg) < 0) {
            give_up_repair(damage, SEARCH_FAILED, msg.text);
            return;
        }
        damage->any_responded = false;
        damage->refusal = msg;
        damage->search_until_ns =
            now_ns + SEARCH_ELECTIONS * engine_election_ns(damage->engine);
    }
    if (now_ns < damage->search_until_ns)
        probe_sources(damage);
    else if (damage->any_responded &&
             repair_fits(repair_free_bytes(config),
                         store_size(damage->domain->store).in_use))
        give_up_repair(damage, SEARCH_FAILED, damage->refusal.text);
    else
        give_up_repair(damage, SEARCH_DELAYED, damage->refusal.text);
}

void damage_check(struct damage *damage, uint64_t now_ns)
{
    bool waits = now_ns < damage->retry_ns;

    if (engine_ends(damage->engine) || damage->search == SEARCH_FOUND)
        return;
    damage_save_sources(damage);
    /* Wait until a worker has saved the first list of sources. Without that
     * list, a search would fail at once. */
    if (damage->saving_peers && !damage->has_peers && !damage->peers_warned)
        return;
    atomic_store(&damage->possible, damage->config->repair_limit > 0 &&
                                        damage->has_peers && !waits);
    if (atomic_load(&damage->damaged) && !damage->asking &&
        (!waits || damage->search == SEARCH_NONE))
        search_source(damage, now_ns);
}
