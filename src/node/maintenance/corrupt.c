/* Compares the members' hashes: on the leader while the cluster runs, and on a
 * member that a CORRUPT alarm names.
 *
 *   every corrupt-check-time:       hash -> ask all -> barrier -> hash -> compare
 *   every compact-hash-check-time:  stored hash -> ask all -> compare -.
 *                                        ^-- undecided: an older one --'
 *   on the named member:            hash, then each stored hash -> ask all -> compare
 *
 * The hashes of the whole store are computed on a worker. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "raft_internal.pb-c.h"
#include <stdlib.h>

#define HASHES_MAX 10
/* The interval between checks of a suspected member, in election timeouts. */
#define OWN_CHECK_ELECTIONS 15

struct corrupt_check {
    struct maintenance *maintenance;
    struct corrupt_check **slot; /* in `maintenance`; gives the kind of check */
    struct node_work work;
    struct node_barrier barrier;
    int err;
    struct mvcc_hash before; /* the hash that the responses are compared with */
    struct mvcc_hash after;
    int64_t revision;

    struct mvcc_hash stored[HASHES_MAX]; /* oldest first */
    size_t n_stored;

    struct ask_all ask;
    struct buf body; /* of the hash request */
    struct corrupt_response own;
    struct corrupt_response *responses;
    size_t n;
    size_t most_compared; /* the most comparable responses for one hash */
};

static void end_check(struct corrupt_check *c)
{
    *c->slot = NULL;
    buf_close(&c->body);
    free(c->responses);
    free(c);
}

static bool check_goes_on(const struct corrupt_check *c)
{
    const struct maintenance *maintenance = c->maintenance;

    return (engine_is_leader(maintenance->engine) ||
            c->slot == &maintenance->own_check) &&
           !engine_ends(maintenance->engine);
}

static void raise_corrupt_alarm(struct maintenance *maintenance, uint64_t id)
{
    Etcdserverpb__AlarmRequest req = ETCDSERVERPB__ALARM_REQUEST__INIT;

    req.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE;
    req.memberid = id;
    req.alarm = ETCDSERVERPB__ALARM_TYPE__CORRUPT;
    engine_propose_internal(maintenance->engine, REQUEST_ALARM, &req.base, 0);
}

/* ---- asking the others ---- */

static void hash_responded(struct ask_all *ask, uint64_t id, int err,
                           unsigned status, struct bytes body)
{
    struct corrupt_check *c = container_of(ask, struct corrupt_check, ask);
    struct corrupt_response *response = c->responses;

    while (response->id != id)
        response++;
    if (err < 0 || status != 200 || corrupt_read_response(body, response) < 0)
        log_warn("failed hash kv request",
                 LOG_HEX("local-member-id", c->maintenance->domain->member_id),
                 LOG_HEX("remote-peer-id", id),
                 LOG_I64("requested-revision", c->before.hash_rev),
                 LOG_U64("status", err < 0 ? 0 : status),
                 LOG_STR("error", err < 0 ? err_text(err) : ""),
                 LOG_BYTES("response", body.data, body.len));
}

static void all_responded(struct ask_all *ask);

static void ask_for_hashes(struct corrupt_check *c)
{
    struct members *members = c->maintenance->members;
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);

    /* The responses are kept in membership order, not in order of arrival, so
     * that the member that is reported does not depend on timing. */
    c->responses = mem_realloc(c->responses, (n + 1) * sizeof(*c->responses));
    c->n = 0;
    c->own = (struct corrupt_response){.id = members->domain->member_id,
                                       .is_learner = true,
                                       .hash = c->before};
    for (size_t i = 0; i < n; i++)
        if (m[i].id == c->own.id)
            c->own.is_learner = m[i].is_learner;
        else
            c->responses[c->n++] = (struct corrupt_response){
                .id = m[i].id, .is_learner = m[i].is_learner};
    c->body.len = 0;
    corrupt_put_request(&c->body, c->before.hash_rev);
    c->ask = (struct ask_all){
        .method = "GET",
        .path = CORRUPT_PATH,
        .content_type = "application/json",
        .body = bytes_of(c->body.data, c->body.len),
        .response_max = CORRUPT_RESPONSE_MAX,
        .responded = hash_responded,
        .ended = all_responded,
    };
    remote_ask_all(&members->remote, &c->ask);
}

/* ---- the hash of the whole store ---- */

static void hash_before(struct node_work *work)
{
    struct corrupt_check *c = container_of(work, struct corrupt_check, work);

    c->err = mvcc_hash_kv(c->maintenance->domain->mvcc, 0, &c->before);
}

static void hash_after(struct node_work *work)
{
    struct corrupt_check *c = container_of(work, struct corrupt_check, work);

    c->err = mvcc_hash_kv(c->maintenance->domain->mvcc, 0, &c->after);
    c->revision = mvcc_revision(c->maintenance->domain->mvcc);
}

static void hashed_before(struct node_work *work)
{
    struct corrupt_check *c = container_of(work, struct corrupt_check, work);

    if (c->err < 0 || c->before.incomparable || !check_goes_on(c))
        end_check(c);
    else
        ask_for_hashes(c);
}

static void hashed_after(struct node_work *work)
{
    struct corrupt_check *c = container_of(work, struct corrupt_check, work);
    struct maintenance *maintenance = c->maintenance;
    struct corrupt_view own;
    uint64_t id;

    if (c->err < 0 || !check_goes_on(c)) {
        end_check(c);
        return;
    }
    own = (struct corrupt_view){maintenance->domain->member_id, c->before,
                                c->after, c->revision};
    if (corrupt_find(&own, c->responses, c->n, &id)) {
        log_error("found hash mismatch between members",
                  LOG_HEX("member-id", id),
                  LOG_I64("revision", c->before.hash_rev),
                  LOG_I64("compact-revision", c->before.compact_rev),
                  LOG_U64("leader-hash", c->before.hash));
        metric_inc(maintenance->mismatches);
        raise_corrupt_alarm(maintenance, id);
    }
    log_info("finished peer corruption check",
             LOG_U64("number-of-peers-checked", c->most_compared));
    end_check(c);
}

/* After the barrier, this member has every revision that the others can have
 * reported, so a member that is ahead of it is corrupt. The second hash also
 * shows whether this member's own hash of the same revision has changed. */
static void hash_again(struct node_barrier *barrier)
{
    struct corrupt_check *c =
        container_of(barrier, struct corrupt_check, barrier);

    if (barrier->err < 0 || !check_goes_on(c)) {
        end_check(c);
        return;
    }
    c->work.run = hash_after;
    c->work.done = hashed_after;
    c->work.queue = NODE_QUEUE_STORE;
    engine_work(c->maintenance->engine, &c->work);
}

static struct corrupt_check *new_check(struct maintenance *maintenance,
                                       struct corrupt_check **slot)
{
    struct corrupt_check *c = mem_zalloc(sizeof(*c));

    c->maintenance = maintenance;
    c->slot = slot;
    c->n_stored = mvcc_hashes(maintenance->domain->mvcc, c->stored, HASHES_MAX);
    *slot = c;
    return c;
}

static void start_full(struct maintenance *maintenance,
                       struct corrupt_check **slot)
{
    struct corrupt_check *c = new_check(maintenance, slot);

    c->work.run = hash_before;
    c->work.done = hashed_before;
    c->work.queue = NODE_QUEUE_STORE;
    engine_work(maintenance->engine, &c->work);
}

/* ---- the hashes that compactions have stored ---- */

static void finish_stored(struct corrupt_check *c)
{
    log_info("finished compaction hash check",
             LOG_U64("number-of-peers-checked", c->most_compared));
    end_check(c);
}

/* Requests the members' hashes for the newest stored hash that has not been
 * compared yet, or ends the check. */
static void next_stored(struct corrupt_check *c)
{
    if (c->n_stored == 0 || c->stored[c->n_stored - 1].hash_rev <=
                                c->maintenance->compact_checked_rev) {
        finish_stored(c);
        return;
    }
    c->before = c->stored[--c->n_stored];
    ask_for_hashes(c);
}

static void judge_stored(struct corrupt_check *c)
{
    struct maintenance *maintenance = c->maintenance;
    uint64_t *ids = mem_alloc((c->n + 1) * sizeof(*ids));
    size_t n;
    enum corrupt_verdict verdict =
        corrupt_compare(&c->own, c->responses, c->n, ids, &n);

    if (verdict == CORRUPT_ALL_EQUAL)
        maintenance->compact_checked_rev = c->before.hash_rev;
    if (verdict == CORRUPT_ANY) {
        ids[0] = 0;
        n = 1;
    }
    metric_add(maintenance->mismatches, n > 0);
    for (size_t i = 0; i < n; i++) {
        log_error("Detected compaction hash mismatch",
                  LOG_HEX("member-id", ids[i]),
                  LOG_I64("leader-revision", c->before.hash_rev),
                  LOG_I64("leader-compact-revision", c->before.compact_rev),
                  LOG_U64("leader-hash", c->before.hash));
        raise_corrupt_alarm(maintenance, ids[i]);
    }
    free(ids);
    /* Some members had no comparable hash, for example because they have not
     * run this compaction. All of them may have an older one. */
    if (verdict == CORRUPT_UNDECIDED) {
        next_stored(c);
        return;
    }
    finish_stored(c);
}

/* ---- this member against the majority ---- */

/* Compares the current hash and then each stored hash, because a difference may
 * be confined to revisions that have been compacted since. */
static void judge_own(struct corrupt_check *c)
{
    struct maintenance *maintenance = c->maintenance;
    uint64_t self = maintenance->domain->member_id;
    uint64_t *ids = mem_zalloc((c->n + 1) * sizeof(*ids));
    size_t n;

    (void)corrupt_compare(&c->own, c->responses, c->n, ids, &n);
    maintenance->outvoted = n > 0 && ids[0] == self;
    free(ids);
    if (maintenance->outvoted)
        log_error("this member's hash differs from that of the majority",
                  LOG_I64("revision", c->before.hash_rev),
                  LOG_U64("local-member-hash", c->before.hash));
    if (maintenance->outvoted || c->n_stored == 0) {
        end_check(c);
        return;
    }
    c->before = c->stored[--c->n_stored];
    ask_for_hashes(c);
}

static void all_responded(struct ask_all *ask)
{
    struct corrupt_check *c = container_of(ask, struct corrupt_check, ask);
    size_t compared = 0;

    for (size_t i = 0; i < c->n; i++)
        compared += corrupt_is_comparable(&c->before, &c->responses[i]);
    if (compared > c->most_compared)
        c->most_compared = compared;
    if (!check_goes_on(c)) {
        end_check(c);
    } else if (c->slot == &c->maintenance->own_check) {
        judge_own(c);
    } else if (c->slot == &c->maintenance->compact_check) {
        judge_stored(c);
    } else {
        c->barrier.done = hash_again;
        engine_barrier(c->maintenance->engine, &c->barrier);
    }
}

/* ---- scheduling ---- */

/* The first call only starts the interval. */
static bool is_due(uint64_t *due_ns, uint64_t every_ns, uint64_t now_ns)
{
    bool due = *due_ns != 0 && *due_ns <= now_ns;

    if (*due_ns == 0 || due)
        *due_ns = now_ns + every_ns;
    return due;
}

void maintenance_check_corruption(struct maintenance *maintenance,
                                  uint64_t now_ns)
{
    const struct node_config *config = maintenance->config;

    if (config->flags.corrupt_check_ns != 0 &&
        is_due(&maintenance->corrupt_due_ns,
               (uint64_t)config->flags.corrupt_check_ns, now_ns) &&
        engine_is_leader(maintenance->engine) &&
        maintenance->corrupt_check == NULL)
        start_full(maintenance, &maintenance->corrupt_check);
    if (config->compact_check_ns > 0 &&
        is_due(&maintenance->compact_due_ns, config->compact_check_ns,
               now_ns) &&
        engine_is_leader(maintenance->engine) &&
        maintenance->compact_check == NULL)
        next_stored(new_check(maintenance, &maintenance->compact_check));
}

/* A CORRUPT alarm alone does not justify a repair. An operator may have raised
 * it, or a leader that did not compare this member's hash with a majority's. */
bool maintenance_check_own_hash(struct maintenance *maintenance, bool suspected,
                                uint64_t now_ns)
{
    bool outvoted = maintenance->outvoted;

    maintenance->outvoted = false;
    if (!suspected) {
        maintenance->own_due_ns = 0;
    } else if (maintenance->own_check == NULL &&
               now_ns >= maintenance->own_due_ns) {
        maintenance->own_due_ns =
            now_ns +
            OWN_CHECK_ELECTIONS * engine_election_ns(maintenance->engine);
        start_full(maintenance, &maintenance->own_check);
    }
    return outvoted;
}
