/* Detects at run time that this member's directory has been replaced. That happens to
 * an emptied member that started while the others were down, and to a member that lost
 * only its identity file. Neither has learned a history id from a peer. */
#include "internal.h"

#include "chorad/base/log.h"

#define OFFERS_EVERY_NS NS_PER_S
#define OFFERS_TIMEOUT_MS 5000

bool rejoin_log_is_new(const struct members *members)
{
    const struct engine *engine = members->engine;

    return members->identity.origin <= 1 && engine->applied_term <= 1 &&
           raft_last_index(engine->raft) == engine->applied &&
           mvcc_revision(members->domain->mvcc) == 1;
}

static bool was_replaced(const struct rejoin *rejoin)
{
    const struct members *members = rejoin->members;

    if (!members->config->auto_rejoin || members->identity.history != 0)
        return false;
    /* A restored member has an origin, and keeps its data: the operator may be about
     * to restore the others too. */
    if (members->refused_as_replaced && members->identity.origin == 0)
        return true;
    /* A conflict about another member is not enough: this one may be a late founder
     * whose vote the others need. */
    return !rejoin->active && rejoin_log_is_new(members) &&
           (members->refused_as_replaced || members->removed);
}

bool rejoin_delays_exit(const struct rejoin *rejoin)
{
    return rejoin->members->removed && was_replaced(rejoin) &&
           (rejoin->asking || rejoin->restarting ||
            !rejoin->asked_since_removal);
}

static void restart_as_joiner(struct rejoin *rejoin,
                              struct cluster_start *start, bool keep)
{
    const struct node_config *config = rejoin->members->config;
    struct errmsg msg = {""};

    rejoin->restarting = true;
    if (rejoin_begin(config, start, keep, &msg) < 0) {
        engine_fail(rejoin->members->engine, "beginning to rejoin", msg.text);
        return;
    }
    log_warn("the cluster knows this member with another data directory; "
             "restarting to rejoin");
    config->restart(config->arg);
}

static void on_offer(struct ask_all *ask, uint64_t id, int err, unsigned status,
                     struct bytes body)
{
    struct rejoin *rejoin = container_of(ask, struct rejoin, offers);
    const struct members *members = rejoin->members;
    struct cluster_start start = {0};
    bool keep;

    (void)id;
    if (err < 0 || rejoin->restarting || engine_ends(members->engine) ||
        !was_replaced(rejoin))
        return;
    keep = !rejoin_log_is_new(members);
    /* Data stays in place while the others have no quorum: a recovery may need it. */
    if (status != CLUSTER_OFFER_READY &&
        (keep ||
         (status != CLUSTER_OFFER_NO_LEADER && status != CLUSTER_OFFER_UNUSED)))
        return;
    if (cluster_start_rejoin(
            &start, body, members->domain->cluster_id,
            (char *const *)(uintptr_t)members->config->peer_urls) == 0)
        restart_as_joiner(rejoin, &start, keep);
    cluster_start_close(&start);
}

static void on_offers_ended(struct ask_all *ask)
{
    container_of(ask, struct rejoin, offers)->asking = false;
}

void rejoin_detect(struct rejoin *rejoin, uint64_t now_ns)
{
    if (rejoin->asking || rejoin->restarting ||
        now_ns < rejoin->offers_due_ns || !was_replaced(rejoin) ||
        rejoin->asked_since_removal)
        return;
    rejoin->asking = true;
    rejoin->asked_since_removal = rejoin->members->removed;
    rejoin->offers_due_ns = now_ns + OFFERS_EVERY_NS;
    rejoin->offers =
        (struct ask_all){.method = "GET",
                         .path = CLUSTER_OFFER_PATH,
                         .content_type = "application/json",
                         .body = bytes_of_string(rejoin->self_json),
                         .response_max = REJOIN_BODY_MAX,
                         .timeout_ms = OFFERS_TIMEOUT_MS,
                         .responded = on_offer,
                         .ended = on_offers_ended};
    members_ask_all(rejoin->members, &rejoin->offers);
}
