/* Raises NOSPACE when the cluster is full. A member's own store can also reach
 * the quota through a local fault, such as damage or a hung disk that stops its
 * compactions. The member therefore first asks the other voters for their sizes.
 *
 *   a write does not fit -> poll the voters -> quota_decide -> continue, refuse, exit
 *                                                              or propose the alarm */
#include "internal.h"

#include "nospace_policy.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/member_status.h"
#include "raft_internal.pb-c.h"

#define SIZE_POLL_TIMEOUT_MS 2000
/* For this long after a verdict that the quorum has free space, applied writes
 * that fit into that space start no new poll. */
#define VERDICT_NS NS_PER_S
#define WARN_EVERY_NS (60 * NS_PER_S)

/* The writes that one verdict covers. */
struct quota_round {
    uint64_t cost; /* the largest; 0: there are none */
    struct node_room_request *waiting;
};

struct quota_check {
    struct quota *quota;
    struct quota_round current; /* being polled, or its alarm is proposed */
    struct quota_round next;
    uint64_t due_ns;
    uint64_t warn_ns;

    struct ask_all poll;
    struct quota_facts facts;
    struct buf sizes; /* of uint64_t */
    struct internal_request alarm;
};

static void start_quota_round(struct quota_check *q, uint64_t now_ns);

static void end_quota_round(struct quota_check *q, int err)
{
    struct node_room_request *request = q->current.waiting;

    CHECK(q->current.cost > 0); /* invariant 1 */
    q->current = (struct quota_round){0};
    while (request != NULL) {
        struct node_room_request *next = request->next;

        request->err = err;
        request->done(request);
        request = next;
    }
    start_quota_round(q, clock_mono_ns());
}

/* ---- acting on the verdict ---- */

/* The requests end only now, so that a client that is refused can see the alarm. */
static void on_nospace_raised(struct node_request *request)
{
    end_quota_round(
        container_of(internal_request_done(request), struct quota_check, alarm),
        ERR_NO_SPACE);
}

static void raise_nospace(struct quota_check *q)
{
    const struct domain *domain = q->quota->domain;
    Etcdserverpb__AlarmRequest req = ETCDSERVERPB__ALARM_REQUEST__INIT;

    log_warn("raising an alarm", LOG_STR("alarm", "NOSPACE"),
             LOG_HEX("member-id", domain->member_id),
             LOG_U64("size-bytes", store_size(domain->store).total),
             LOG_U64("quota-bytes", domain->quota_bytes),
             LOG_STR("remedy",
                     "run `chorad space` to see what fills the database; then "
                     "`etcdctl compact REVISION`, `etcdctl defrag "
                     "--cluster` and `etcdctl alarm disarm`, or raise "
                     "--quota-backend-bytes"));
    req.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    req.memberid = domain->member_id;
    req.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    q->alarm = (struct internal_request){0};
    engine_propose_awaited(q->quota->engine, &q->alarm, REQUEST_ALARM,
                           &req.base, on_nospace_raised);
}

static void continue_over_quota(struct quota_check *q)
{
    const struct domain *domain = q->quota->domain;
    uint64_t now_ns = clock_mono_ns();

    q->due_ns = now_ns + VERDICT_NS;
    /* While a voter runs etcd, quota_warn_beside_etcd logs the warning
     * instead. */
    if (!q->facts.beside_etcd &&
        log_rate_is_due(&q->warn_ns, now_ns, WARN_EVERY_NS))
        log_warn("this member's database has reached the quota, but a quorum "
                 "has free space; raising no alarm",
                 LOG_U64("size-bytes", store_size(domain->store).total),
                 LOG_U64("quota-bytes", domain->quota_bytes),
                 LOG_STR("remedy", "check this member's disk, then run "
                                   "`etcdctl defrag` on it"));
    end_quota_round(q, 0);
}

static void refuse_without_verdict(struct quota_check *q)
{
    if (log_rate_is_due(&q->warn_ns, clock_mono_ns(), WARN_EVERY_NS))
        log_warn("refusing writes: this member's database has reached the "
                 "quota, and too few voters have reported their sizes",
                 LOG_STR("remedy", "start the other members, and let peer "
                                   "proxies pass " MEMBER_STATUS_PATH));
    end_quota_round(q, ERR_TIMEOUT);
}

static bool refuses_writes(const struct quota *quota)
{
    return engine_ends(quota->engine) ||
           alarms_active(quota->domain->alarms, ALARM_NOSPACE);
}

static void on_size_poll_ended(struct ask_all *ask)
{
    struct quota_check *q = container_of(ask, struct quota_check, poll);
    struct quota *quota = q->quota;
    const struct domain *domain = quota->domain;
    struct quota_verdict verdict;

    q->facts.sizes = (const void *)q->sizes.data;
    q->facts.n_sizes = q->sizes.len / sizeof(uint64_t);
    q->facts.is_stuck =
        mvcc_compaction_failed(domain->mvcc) && !quota_has_room(domain, 1);
    q->facts.beside_etcd |= quota_is_beside_etcd(quota);
    verdict = quota_decide(&q->facts);
    if (verdict.action != QUOTA_CONTINUE)
        CHECK(verdict.room_bytes == 0); /* invariant 3 */
    buf_close(&q->sizes);
    atomic_store(&quota->quorum_room_bytes, verdict.room_bytes);
    if (verdict.action == QUOTA_EXIT && !engine_ends(quota->engine))
        engine_fail(quota->engine, "checking the quota",
                    "this member cannot compact its database, which has "
                    "reached the quota; the other members continue. Run "
                    "`chorad check`, and repair or replace this member");
    if (refuses_writes(quota))
        end_quota_round(q, ERR_NO_SPACE);
    else if (verdict.action == QUOTA_ALARM)
        raise_nospace(q);
    else if (verdict.action == QUOTA_UNKNOWN)
        refuse_without_verdict(q);
    else
        continue_over_quota(q);
}

/* ---- polling the other voters ---- */

/* Returns the size to assume for a voter that has refused GET /chorad/status.
 * etcd does not serve that path, and has the same data as this member, so this
 * member's size is used. If the voter runs chorad, a proxy may have refused the
 * request, and the size is unknown. */
static uint64_t assumed_size(const struct quota *quota, uint64_t id)
{
    const struct peers *peers = quota->remote->peers;

    return peers == NULL || peers_runs_chorad(peers, id)
               ? QUOTA_SIZE_UNKNOWN
               : store_size(quota->domain->store).total;
}

static void on_size_status(struct ask_all *ask, uint64_t id, int err,
                           unsigned code, struct bytes body)
{
    struct quota_check *q = container_of(ask, struct quota_check, poll);
    const uint64_t assumed = assumed_size(q->quota, id);
    struct member_status status = {0};

    if (err == 0 && code >= 400 && code < 500) {
        /* After a restart, this response can arrive before a stream to that
         * member has shown that it runs etcd. */
        q->facts.beside_etcd |= assumed != QUOTA_SIZE_UNKNOWN;
        buf_append(&q->sizes, &assumed, sizeof(assumed));
    } else if (err == 0 && code == 200 &&
               member_status_decode(body, &status) == 0 && !status.repairing) {
        buf_append(&q->sizes, &status.db_size, sizeof(status.db_size));
    }
    member_status_close(&status);
}

static void poll_sizes(struct quota_check *q)
{
    struct quota *quota = q->quota;
    const struct raft_ids *voters = engine_voters(quota->engine);

    CHECK(q->sizes.len == 0);              /* invariant 1 */
    CHECK(quota->domain->quota_bytes > 0); /* invariant 2 */
    q->facts = (struct quota_facts){
        .quota_bytes = quota->domain->quota_bytes,
        .cost = q->current.cost,
        .voters = voters->count,
        .is_voter = raft_ids_has(voters, quota->domain->member_id),
        .earlier_room_bytes = atomic_load(&quota->quorum_room_bytes)};
    q->poll = (struct ask_all){.ids = voters,
                               .method = "GET",
                               .path = MEMBER_STATUS_PATH,
                               .response_max = MEMBER_STATUS_BYTES_MAX,
                               .timeout_ms = SIZE_POLL_TIMEOUT_MS,
                               .responded = on_size_status,
                               .ended = on_size_poll_ended};
    remote_ask_all(quota->remote, &q->poll);
}

static void start_quota_round(struct quota_check *q, uint64_t now_ns)
{
    if (q->current.cost > 0 || q->next.cost == 0 ||
        (q->next.waiting == NULL && now_ns < q->due_ns))
        return;
    CHECK(q->current.waiting == NULL); /* invariant 1 */
    q->current = q->next;
    q->next = (struct quota_round){0};
    if (quota_has_room(q->quota->domain, q->current.cost))
        end_quota_round(q, 0);
    else if (refuses_writes(q->quota))
        end_quota_round(q, ERR_NO_SPACE);
    else
        poll_sizes(q);
}

/* `request` is NULL for a write that is already applied. */
static void join_quota_round(struct quota *quota, uint64_t cost,
                             struct node_room_request *request)
{
    struct quota_check *q = quota->check;

    CHECK(engine_is_on_loop(quota->engine)); /* invariant 4 */
    if (q == NULL) {
        q = quota->check = mem_zalloc(sizeof(*q));
        q->quota = quota;
    }
    if (cost > q->next.cost)
        q->next.cost = cost;
    if (request != NULL) {
        request->next = q->next.waiting;
        q->next.waiting = request;
    }
    if (cost >= atomic_load(&quota->quorum_room_bytes))
        q->due_ns = 0;
    start_quota_round(q, clock_mono_ns());
}

void quota_note_exceeded(struct quota *quota, uint64_t cost)
{
    /* A joining member raises no alarm here. It checks its quota once it has
     * caught up (join_fit.c). */
    if (!domain_is_joining(quota->domain))
        join_quota_round(quota, cost, NULL);
}

void quota_ask_room(struct quota *quota, struct node_room_request *request)
{
    join_quota_round(quota, request->cost, request);
}

void quota_start_due_round(struct quota *quota, uint64_t now_ns)
{
    if (quota->check != NULL)
        start_quota_round(quota->check, now_ns);
}
