/* Implements --auto-defrag: the members defragment their stores one at a time,
 * and the leader disarms NOSPACE once every member has free space.
 *
 * A member first publishes a claim (DEFRAG_CLAIMED) in GET /chorad/status, and
 * then polls all other members. It proceeds only if all respond and none has a
 * claim. Of two members that claim at once, at least one sees the other's
 * claim, so at most one defragments. Each member decides for itself, so it
 * remembers its own failed attempt when the leader changes. */
#include "internal.h"

#include "defrag_policy.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"

#include <string.h>

#define POLL_EVERY_NS NS_PER_S
#define POLL_TIMEOUT_MS 2000
#define LAG_ENTRIES_MAX 1000
#define LOG_EVERY_NS (60 * NS_PER_S)
/* The leader delays its claim, so that the followers have published their state. */
#define LEADER_DELAY_NS (2 * NS_PER_S)
#define ALARMS_MAX 64

struct auto_defrag {
    struct maintenance *maintenance;
    struct defrag_policy policy;
    bool busy; /* polling or defragmenting */
    uint64_t next_poll_ns;
    uint64_t log_ns;
    uint64_t unwanted_ns; /* when the policy last wanted no defragmentation */

    struct ask_all poll;
    bool claimed;
    uint64_t term;      /* when the poll began */
    uint64_t commit;    /* when the poll began */
    uint64_t unhealthy; /* a member's id, or 0 */
    bool must_wait;     /* another member has a claim or goes first */
    bool all_have_room;

    struct node_work work;
    struct store_size before;
    struct errmsg msg;
    int err;
};

/* ---- defragmenting ---- */

static void run_auto_defrag(struct node_work *work)
{
    struct auto_defrag *d = container_of(work, struct auto_defrag, work);

    d->err = store_defrag(d->maintenance->domain->store, &d->msg);
}

static void finish_auto_defrag(struct node_work *work)
{
    struct auto_defrag *d = container_of(work, struct auto_defrag, work);
    struct store_size after = store_size(d->maintenance->domain->store);

    d->busy = false;
    d->maintenance->members->defrag = DEFRAG_NONE;
    /* ERR_BUSY: a client's defragmentation or a snapshot from the leader is
     * already replacing the file. */
    if (d->err == ERR_BUSY || engine_ends(d->maintenance->engine))
        return;
    defrag_policy_done(&d->policy, d->err == 0, after.total, clock_mono_ns());
    d->next_poll_ns = 0;
    if (d->err == 0)
        log_info("finished automatic defragmentation",
                 LOG_U64("size-bytes-before", d->before.total),
                 LOG_U64("size-bytes", after.total));
    else
        log_warn("suspended automatic defragmentation",
                 LOG_STR("reason", d->msg.text),
                 LOG_STR("remedy", "correct the cause, then run `etcdctl "
                                   "defrag` on this member or restart it"));
}

static void start_auto_defrag(struct auto_defrag *d)
{
    d->before = store_size(d->maintenance->domain->store);
    log_info("starting automatic defragmentation",
             LOG_U64("size-bytes", d->before.total),
             LOG_U64("size-in-use-bytes", d->before.in_use));
    d->work = (struct node_work){.run = run_auto_defrag,
                                 .done = finish_auto_defrag,
                                 .queue = NODE_QUEUE_STORE};
    engine_work(d->maintenance->engine, &d->work);
}

static void disarm_nospace(struct auto_defrag *d)
{
    struct alarm alarms[ALARMS_MAX];
    size_t n = alarms_list(d->maintenance->domain->alarms, ALARM_NOSPACE,
                           alarms, ALARMS_MAX);

    for (size_t i = 0; i < n && i < ALARMS_MAX; i++) {
        Etcdserverpb__AlarmRequest req = ETCDSERVERPB__ALARM_REQUEST__INIT;

        log_info("disarming NOSPACE because every member has free space",
                 LOG_HEX("member-id", alarms[i].member_id));
        req.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
        req.memberid = alarms[i].member_id;
        req.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
        engine_propose_internal(d->maintenance->engine, REQUEST_ALARM,
                                &req.base, d->term);
    }
}

/* ---- polling the other members ---- */

/* etcd does not serve GET /chorad/status, so an etcd member always counts as
 * unhealthy. */
static void on_defrag_status(struct ask_all *ask, uint64_t id, int err,
                             unsigned code, struct bytes body)
{
    struct auto_defrag *d = container_of(ask, struct auto_defrag, poll);
    const struct engine *engine = d->maintenance->engine;
    struct member_status status = {0};
    bool decoded =
        err == 0 && code == 200 && member_status_decode(body, &status) == 0;
    bool goes_first =
        engine_is_leader(engine) ||
        (id != engine_leader(engine) && id < engine_member_id(engine));

    if (!decoded || status.term != d->term ||
        (status.role != NULL && strcmp(status.role, "candidate") == 0) ||
        status.applied + LAG_ENTRIES_MAX < d->commit)
        d->unhealthy = id;
    d->must_wait |= status.defrag == DEFRAG_CLAIMED ||
                    (goes_first && status.defrag == DEFRAG_WANTED);
    d->all_have_room &= defrag_has_room(status.db_size, status.quota);
    member_status_close(&status);
}

static void on_defrag_poll_ended(struct ask_all *ask)
{
    struct auto_defrag *d = container_of(ask, struct auto_defrag, poll);
    const struct engine *engine = d->maintenance->engine;
    uint64_t now_ns = clock_mono_ns();
    bool may_act = d->unhealthy == 0 && !d->must_wait && !engine_ends(engine) &&
                   engine_term(engine) == d->term;

    if (may_act && d->claimed) {
        start_auto_defrag(d);
        return;
    }
    d->busy = false;
    if (d->claimed)
        d->maintenance->members->defrag = DEFRAG_WANTED;
    else if (may_act && d->all_have_room)
        disarm_nospace(d);
    if (d->unhealthy != 0 && !engine_ends(engine) &&
        log_rate_is_due(&d->log_ns, now_ns, LOG_EVERY_NS))
        log_warn("--auto-defrag is waiting for a member that is unreachable, "
                 "lags or runs etcd",
                 LOG_HEX("member-id", d->unhealthy));
}

static void poll_for_defrag(struct auto_defrag *d, bool claim, uint64_t now_ns)
{
    const struct maintenance *maintenance = d->maintenance;

    /* The random part separates members whose claims collided. */
    d->next_poll_ns =
        now_ns + POLL_EVERY_NS + random_u64() % (POLL_EVERY_NS / 2);
    if (claim)
        maintenance->members->defrag = DEFRAG_CLAIMED;
    d->busy = true;
    d->claimed = claim;
    d->term = engine_term(maintenance->engine);
    d->commit = engine_published(maintenance->engine).commit;
    d->unhealthy = 0;
    d->must_wait = false;
    d->all_have_room = true;
    d->poll = (struct ask_all){.method = "GET",
                               .path = MEMBER_STATUS_PATH,
                               .response_max = MEMBER_STATUS_BYTES_MAX,
                               .timeout_ms = POLL_TIMEOUT_MS,
                               .responded = on_defrag_status,
                               .ended = on_defrag_poll_ended};
    remote_ask_all(&maintenance->members->remote, &d->poll);
}

static void check_auto_defrag(struct auto_defrag *d, uint64_t now_ns)
{
    const struct maintenance *maintenance = d->maintenance;
    const struct domain *domain = maintenance->domain;
    const struct engine *engine = maintenance->engine;
    struct store_size size = store_size(domain->store);
    bool wanted = defrag_policy_wants(&d->policy, size, now_ns);
    bool leads = engine_is_leader(engine);
    bool has_others =
        engine_voter_count(engine) + engine_conf(engine)->learners.count > 1;

    if (!wanted)
        d->unwanted_ns = now_ns;
    maintenance->members->defrag = wanted ? DEFRAG_WANTED : DEFRAG_NONE;
    if (now_ns < d->next_poll_ns || !engine_has_leader(engine) ||
        engine_ends(engine) || !atomic_load(&maintenance->published) ||
        engine_applied(engine) + LAG_ENTRIES_MAX <
            engine_published(engine).commit ||
        alarms_active(domain->alarms, ALARM_CORRUPT))
        return;
    /* A copy made during a compaction would still have the records that it deletes. */
    if (wanted && !mvcc_is_compacting(domain->mvcc) &&
        (!leads || !has_others || now_ns - d->unwanted_ns >= LEADER_DELAY_NS))
        poll_for_defrag(d, true, now_ns);
    else if (leads && !wanted && alarms_active(domain->alarms, ALARM_NOSPACE) &&
             defrag_has_room(size.total, domain->quota_bytes))
        poll_for_defrag(d, false, now_ns);
}

void maintenance_auto_defrag(struct maintenance *maintenance, uint64_t now_ns)
{
    struct auto_defrag *d = maintenance->auto_defrag;

    if (!maintenance->config->flags.auto_defrag)
        return;
    if (d == NULL) {
        d = maintenance->auto_defrag = mem_zalloc(sizeof(*d));
        d->maintenance = maintenance;
        d->unwanted_ns = now_ns;
        d->policy = (struct defrag_policy){
            .threshold_mib =
                maintenance->config->flags.auto_defrag_threshold_mib,
            .quota_bytes = maintenance->domain->quota_bytes};
    }
    if (!d->busy)
        check_auto_defrag(d, now_ns);
}
