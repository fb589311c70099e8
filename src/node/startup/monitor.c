/* Gathers the facts about a running member on every tick, and carries out the
 * action that the table in decide.c gives for them. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"

#include <stdlib.h>
#include <string.h>

#define REPORT_LIFETIME_NS NS_PER_S
#define OFFER_MAX ((size_t)64 << 10)

struct monitor {
    struct startup *startup;
    bool ending;                       /* the member restarts or exits */
    enum startup_fact unusable_repair; /* set when the store becomes unusable */
    struct node_transfer hand_over;
    bool handing_over;
    uint64_t wait_log_ns;

    struct ask_all ask;
    char *request; /* not NULL while the peers are being asked */
    struct startup_facts asked_with;
    struct peer_report report;
    uint64_t report_ends_ns;
    size_t sound_voters;
    bool any_leader;
};

enum startup_fact startup_repair_fact(const struct damage *damage)
{
    struct errmsg why = {""};
    int err = damage_may_repair(damage, &why);

    if (err == 0)
        return REPAIR_POSSIBLE;
    if (err == ERR_AGAIN)
        return REPAIR_FAILED;
    repair_log_failure(why.text);
    return REPAIR_IMPOSSIBLE;
}

void startup_log_wait(uint64_t *logged_ns, const struct startup_row *row,
                      const char *cause)
{
    if (log_rate_is_due(logged_ns, clock_mono_ns(), STARTUP_WAIT_LOG_NS))
        log_warn("waiting to rejoin the cluster",
                 LOG_STR("reason", row->reason), LOG_STR("local-data", cause));
}

/* ---- local facts ---- */

static enum startup_fact running_wal(const struct startup *startup)
{
    struct standing_facts facts = standing_facts(startup->standing);

    if (facts.lost_entries)
        return WAL_BEHIND;
    /* Damage to an unused WAL must not delay the rejoin that discards it. */
    if ((!startup->rejoin->active || facts.refused_as_replaced) &&
        standing_has_no_data(startup->standing))
        return WAL_UNUSED;
    return atomic_load(&startup->scrub->wal_damaged) ? WAL_DAMAGED : WAL_SOUND;
}

static enum startup_fact running_id(const struct startup *startup)
{
    static const enum startup_fact facts[] = {
        [STANDING_ID_VALID] = ID_VALID,
        [STANDING_ID_REPLACED] = ID_REPLACED,
        [STANDING_ID_REMOVED] = ID_REMOVED,
        [STANDING_ID_DIVERGED] = ID_DIVERGED,
    };

    return facts[standing_verdict(startup->standing).id];
}

static void gather_store(struct monitor *monitor, struct startup_facts *facts)
{
    const struct damage *damage = monitor->startup->damage;

    if (atomic_load(&damage->store_failed)) {
        engine_halt(monitor->startup->engine);
        if (monitor->unusable_repair == 0)
            monitor->unusable_repair = startup_repair_fact(damage);
        startup_set(facts, STORE_UNUSABLE);
        startup_set(facts, monitor->unusable_repair);
    } else if (damage->search != SEARCH_NONE) {
        startup_set(facts, STORE_BAD_RECORD);
        startup_set(facts, damage->search == SEARCH_FOUND     ? REPAIR_POSSIBLE
                           : damage->search == SEARCH_DELAYED ? REPAIR_DELAYED
                                                              : REPAIR_FAILED);
    }
}

static struct startup_facts gather_running(struct monitor *monitor)
{
    const struct startup *startup = monitor->startup;
    struct startup_facts facts = {0};

    startup_set(&facts, PHASE_RUNNING);
    startup_set(&facts, running_wal(startup));
    startup_set(&facts, running_id(startup));
    gather_store(monitor, &facts);
    if (startup->config->auto_rejoin)
        startup_set(&facts, AUTO_ON);
    if (engine_is_sole_voter(startup->members->engine))
        startup_set(&facts, SIZE_ONE);
    return facts;
}

/* ---- the peers ---- */

static enum startup_fact classify_offer(const struct monitor *monitor,
                                        unsigned status,
                                        const struct cluster_list *list)
{
    const struct members *members = monitor->startup->members;
    const struct report_self self = {
        .id = members->domain->member_id,
        .urls = members->config->peer_urls,
        .is_removed = standing_facts(members->standing).is_removed,
        .has_valid_id = startup_is(&monitor->asked_with, ID_VALID),
        .has_unused_wal = startup_is(&monitor->asked_with, WAL_UNUSED),
    };

    return report_classify_running(status, list, &self);
}

static void on_offer(struct ask_all *ask, uint64_t id, int err, unsigned status,
                     struct bytes body)
{
    struct monitor *monitor = container_of(ask, struct monitor, ask);
    const struct members *members = monitor->startup->members;
    struct peer_report response = {.cluster_id = members->domain->cluster_id};
    bool offers_nothing = status == CLUSTER_OFFER_DISABLED || status == 404;

    if (err < 0)
        return;
    (void)cluster_list_read(body, &response.members);
    response.peers = classify_offer(monitor, status, &response.members);
    monitor->any_leader |=
        response.peers == PEERS_OFFERING && status == CLUSTER_OFFER_READY;
    /* Status 404 comes from etcd or an older chorad, but also from a member
     * that is being repaired. That member has no Raft streams, so only
     * connected peers count as sound. */
    if ((status == CLUSTER_OFFER_READY || offers_nothing) &&
        peers_active_since(members->remote.peers, id) != 0) {
        monitor->sound_voters += engine_has_voter(members->engine, id);
        if (offers_nothing)
            response.peers = PEERS_REFUSING;
    }
    report_merge(&monitor->report, &response);
}

/* While this member takes part in Raft, the leader's quorum may depend on it,
 * so the other sound voters are counted. Startup verifies the quorum again
 * before it moves any data. */
static void on_offers_ended(struct ask_all *ask)
{
    struct monitor *monitor = container_of(ask, struct monitor, ask);
    const struct engine *engine = monitor->startup->engine;
    bool in_raft = startup_is(&monitor->asked_with, ID_VALID) &&
                   !startup_is(&monitor->asked_with, WAL_BEHIND);

    monitor->report.quorum =
        in_raft ? engine_has_leader(engine) &&
                      monitor->sound_voters > engine_voter_count(engine) / 2
                : monitor->any_leader;
    monitor->report_ends_ns = clock_mono_ns() + REPORT_LIFETIME_NS;
    free(monitor->request);
    monitor->request = NULL;
}

static void ask_for_offers(struct monitor *monitor,
                           const struct startup_facts *facts)
{
    struct members *members = monitor->startup->members;

    if (monitor->request != NULL)
        return;
    cluster_list_close(&monitor->report.members);
    monitor->report = (struct peer_report){.peers = PEERS_SILENT};
    monitor->report_ends_ns = 0;
    monitor->sound_voters = 0;
    monitor->any_leader = false;
    monitor->asked_with = *facts;
    monitor->request =
        rejoin_offer_request(members->config, members->domain->member_id,
                             standing_has_no_data(members->standing)
                                 ? NULL
                                 : standing_identity(members->standing));
    monitor->ask = (struct ask_all){.ids = &members->remote.peer_ids,
                                    .method = "GET",
                                    .path = CLUSTER_OFFER_PATH,
                                    .content_type = "application/json",
                                    .body = bytes_of_string(monitor->request),
                                    .response_max = OFFER_MAX,
                                    .timeout_ms = STARTUP_ASK_TIMEOUT_MS,
                                    .responded = on_offer,
                                    .ended = on_offers_ended};
    remote_ask_all(&members->remote, &monitor->ask);
}

/* ---- actions ---- */

/* With `orderly` false, the `restart` callback returns only if the member is
 * already shutting down. */
static void on_handed_over(struct node_transfer *transfer)
{
    struct monitor *monitor = container_of(transfer, struct monitor, hand_over);
    const struct startup *startup = monitor->startup;

    monitor->handing_over = false;
    if (!monitor->ending || !engine_is_halted(startup->engine))
        return;
    startup->config->restart(startup->config->arg, false);
    engine_fail(startup->engine, "using the store", err_text(ERR_CORRUPT));
}

static void give_up_leadership(struct monitor *monitor)
{
    if (monitor->handing_over)
        return;
    monitor->handing_over = true;
    monitor->hand_over.done = on_handed_over;
    engine_hand_over(monitor->startup->engine, &monitor->hand_over);
}

/* The engine is halted if the store is unusable. Such a member only hands over
 * its leadership before it restarts, because an orderly shutdown would write to
 * the store. */
static void restart_member(struct monitor *monitor)
{
    const struct node_config *config = monitor->startup->config;

    CHECK(!monitor->ending);
    monitor->ending = true;
    if (engine_is_halted(monitor->startup->engine))
        give_up_leadership(monitor);
    else
        config->restart(config->arg, true);
}

static void request_repair(struct monitor *monitor)
{
    const struct startup *startup = monitor->startup;

    if (damage_request_repair(
            startup->damage,
            engine_is_halted(startup->engine)
                ? "a page is damaged, or an entry met damage"
                : "a record is damaged, or the hash differs from "
                  "the majority's"))
        restart_member(monitor);
    else if (engine_is_halted(startup->engine))
        monitor->unusable_repair = REPAIR_FAILED;
}

static void request_rejoin(struct monitor *monitor,
                           const struct startup_row *row,
                           const struct peer_report *report)
{
    const struct startup *startup = monitor->startup;
    struct cluster_start start = {0};
    struct errmsg msg = {""};
    int err = report_to_rejoin(report, startup->config, &start, &msg);

    if (err == 0)
        err = rejoin_write_pending(startup->config, &start, &msg);
    cluster_start_close(&start);
    if (err < 0) {
        engine_fail(startup->engine, "beginning to rejoin", msg.text);
        return;
    }
    log_warn("restarting to rejoin the cluster",
             LOG_STR("reason", row->reason));
    restart_member(monitor);
}

static void act_on_decision(struct monitor *monitor,
                            const struct startup_facts *facts, uint64_t now_ns)
{
    const struct startup *startup = monitor->startup;
    const struct startup_row *row = startup_decide(facts);

    switch (row->action) {
    case ACTION_ASK:
        /* A member whose WAL has lost all entries knows no peers. Startup asks
         * those in the settings, and never runs with lost=1, so this happens once. */
        if (startup_is(facts, WAL_BEHIND) &&
            startup->members->remote.peer_ids.count == 0) {
            log_warn("restarting to ask the configured peers for a rejoin");
            restart_member(monitor);
        } else {
            ask_for_offers(monitor, facts);
        }
        break;
    case ACTION_WAIT:
        startup_log_wait(&monitor->wait_log_ns, row, "");
        break;
    case ACTION_RUN:
        standing_note_data_refusal(startup->standing, NULL);
        break;
    case ACTION_REFUSE_CLIENTS:
        standing_note_data_refusal(startup->standing, row->reason);
        /* Give up any leadership, because a leader has to send snapshots from
         * its store, which may be damaged. */
        give_up_leadership(monitor);
        break;
    case ACTION_ALARM:
        standing_note_data_refusal(startup->standing, NULL);
        if (atomic_exchange(&startup->damage->unalarmed, false))
            maintenance_raise_alarm(startup->maintenance, ALARM_CORRUPT);
        break;
    case ACTION_REPAIR:
        request_repair(monitor);
        break;
    case ACTION_REJOIN:
        request_rejoin(monitor, row, &monitor->report);
        break;
    case ACTION_FOLLOW_RESTORE:
        request_rejoin(monitor, row,
                       &(struct peer_report){
                           .cluster_id = startup->domain->cluster_id,
                           .members = startup->other_clusters->restored});
        break;
    case ACTION_LEAVE:
        standing_stop_when_due(startup->standing, now_ns);
        break;
    default:
        CHECK(row->action == ACTION_EXIT);
        engine_fail(startup->engine, "checking this member's data",
                    row->reason);
    }
}

void startup_check(struct startup *startup, uint64_t now_ns)
{
    struct monitor *monitor = startup->monitor;
    struct startup_facts facts;

    if (monitor == NULL) {
        monitor = startup->monitor = mem_zalloc(sizeof(*monitor));
        monitor->startup = startup;
    }
    if (monitor->ending || engine_ends(startup->engine))
        return;
    facts = gather_running(monitor);
    /* Report damage before asking the peers. Of two damaged members, at least
     * one then sees that the other does not count towards a quorum. */
    rejoin_note_damage(startup->rejoin, !startup_is(&facts, STORE_SOUND) ||
                                            startup_is(&facts, WAL_DAMAGED));
    if (!standing_record_findings(startup->standing))
        return;
    if (now_ns < monitor->report_ends_ns &&
        memcmp(&facts, &monitor->asked_with, sizeof(facts)) == 0)
        report_to_facts(&monitor->report, &facts);
    if (startup->other_clusters->restored.n > 0)
        startup_set(&facts, PEERS_RESTORED);
    act_on_decision(monitor, &facts, now_ns);
}

void startup_close(struct startup *startup)
{
    if (startup->monitor != NULL) {
        cluster_list_close(&startup->monitor->report.members);
        free(startup->monitor->request);
    }
    free(startup->monitor);
    free(startup->wal_dir);
}
