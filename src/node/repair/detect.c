/* Collects reports of damage in the store, and searches for a source. A member that can
 * still serve restarts for a repair only after another member has offered to be one. */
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

#define REPAIR_REMEDY                                                          \
    "fix the cause and restart this member; or remove it with `etcdctl "       \
    "member remove`, empty its data and WAL directories and add it again; or " \
    "restore "                                                                 \
    "the cluster with `chorad snapshot restore`"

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
    repairs->disarms = repair_is_done(config);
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

int repairs_check_allowed(const struct repairs *repairs, struct errmsg *why)
{
    const struct node_config *config = repairs->config;

    if (config->repair_limit == 0)
        return err_set(why, ERR_UNSUPPORTED, "--auto-repair is off");
    if (!repairs->has_peers)
        return err_set(why, ERR_NOTFOUND, "no other member can be a source");
    if (repair_read_history(config).last_day >= config->repair_limit)
        return err_set(why, ERR_TOOBIG,
                       "--auto-repair-limit of %" PRIu64
                       " repairs in 24 hours is reached; replace the disk",
                       config->repair_limit);
    if (clock_mono_ns() < repairs->retry_ns)
        return err_set(why, ERR_AGAIN, "the previous attempt failed");
    return 0;
}

void repair_log_failure(const char *why)
{
    log_error("cannot repair the damaged store", LOG_STR("reason", why),
              LOG_STR("remedy", REPAIR_REMEDY));
}

static void give_up_repair(struct repairs *repairs, enum repair_search result,
                           const char *why)
{
    uint64_t retry_ns = clock_mono_ns() + RETRY_ELECTIONS *
                                              repairs->config->election_ms *
                                              NS_PER_MS;

    repair_log_failure(why);
    repairs->search = result;
    repairs->search_until_ns = 0;
    if (repairs->retry_ns < retry_ns)
        repairs->retry_ns = retry_ns;
}

bool repairs_request(struct repairs *repairs, const char *reason)
{
    struct errmsg msg = {""};

    if (repair_write_marker(repairs->config, reason, &msg) < 0) {
        give_up_repair(repairs, SEARCH_DELAYED, msg.text);
        return false;
    }
    log_warn("restarting to repair the damaged store",
             LOG_STR("reason", reason));
    return true;
}

bool repairs_report(struct repairs *repairs, bool failed)
{
    metric_inc(repairs->found);
    atomic_store(failed ? &repairs->store_failed : &repairs->damaged, true);
    atomic_store(&repairs->unalarmed, true);
    return !atomic_load(&repairs->engine->stop_works);
}

bool repairs_has_damage(const struct repairs *repairs)
{
    return atomic_load(&repairs->damaged) ||
           atomic_load(&repairs->store_failed);
}

static void on_probe_response(struct ask_all *ask, uint64_t id, int err,
                              unsigned status, struct bytes body)
{
    struct repairs *repairs = container_of(ask, struct repairs, ask);

    repairs->any_responded |= err == 0;
    if (err == 0 && (status == REPAIR_ACCEPTED || status == REPAIR_SENDING))
        repairs->search = SEARCH_FOUND;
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
    remote_ask_all(&repairs->members->remote, &repairs->ask);
}

static void search_source(struct repairs *repairs, uint64_t now_ns)
{
    const struct node_config *config = repairs->config;
    struct errmsg msg = {""};

    if (repairs->search_until_ns == 0) {
        if (repairs_check_allowed(repairs, &msg) < 0) {
            give_up_repair(repairs, SEARCH_FAILED, msg.text);
            return;
        }
        repairs->any_responded = false;
        repairs->refusal = msg;
        repairs->search_until_ns =
            now_ns + SEARCH_ELECTIONS * config->election_ms * NS_PER_MS;
    }
    if (now_ns < repairs->search_until_ns)
        probe_sources(repairs);
    else if (repairs->any_responded &&
             repair_fits(repair_free_bytes(config),
                         store_size(repairs->domain->store).in_use))
        give_up_repair(repairs, SEARCH_FAILED, repairs->refusal.text);
    else
        give_up_repair(repairs, SEARCH_DELAYED, repairs->refusal.text);
}

void repairs_check(struct repairs *repairs, uint64_t now_ns)
{
    bool waits = now_ns < repairs->retry_ns;

    if (engine_ends(repairs->engine) || repairs->search == SEARCH_FOUND)
        return;
    save_sources(repairs);
    atomic_store(&repairs->possible, repairs->config->repair_limit > 0 &&
                                         repairs->has_peers && !waits);
    if (atomic_load(&repairs->damaged) && !repairs->asking &&
        (!waits || repairs->search == SEARCH_NONE))
        search_source(repairs, now_ns);
}
