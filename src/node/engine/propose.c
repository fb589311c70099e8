/* Proposes requests to Raft and tracks them until they are applied.
 *
 *   engine_propose -> queue -> (held) -> proposed, waiting -> applied: done
 *                                ^           |    ^     |
 *                                '-----------'    '-----'
 *                              refused by Raft    lost with its leader (lost_requests.c) */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/rare.h"
#include "chorad/write_limits.h"
#include <stdlib.h>

/* Encodes the entry on the caller's thread, to save work on the single loop. */
static void queue_request(struct engine *engine, struct node_request *request)
{
    struct request_stamp stamp = {engine_next_id(engine), request->user,
                                  request->auth_rev};

    request->err = 0;
    request->body = (struct buf){0};
    request->id = stamp.id;
    request->entry = request_wrap(&stamp, request->kind, request->payload);
    request->conf_change = false;
    request->queued_ns = clock_mono_ns();
    request->proposed_ns = 0;
    request->received_ns = 0;
    request->synced_ns = 0;
    request->committed_ns = 0;
    request->applied_ns = 0;
    if (engine_queue_proposal(engine, request) &&
        !atomic_load(&engine->proposals.sync_wakes_loop))
        wake_up(&engine->wake);
}

void engine_propose(struct engine *engine, struct node_request *request)
{
    request->only_term = 0;
    queue_request(engine, request);
}

void engine_propose_in_term(struct engine *engine, struct node_request *request,
                            uint64_t term)
{
    request->only_term = term;
    queue_request(engine, request);
}

/* While the only member syncs its WAL, new requests can only wait, so the end
 * of the sync wakes the loop once for all of them. With other members, requests
 * are taken immediately, so that their replication can start. */
void engine_choose_wakeup(struct engine *engine)
{
    atomic_store(&engine->proposals.sync_wakes_loop,
                 engine->appends.last != NULL &&
                     engine->conf.voters.count == 1 &&
                     engine->conf.voters_outgoing.count == 0 &&
                     engine->conf.learners.count == 0);
}

/* Returns whether this member has stayed connected since `since_ns` to the
 * members that a proposal must reach: a majority if it is the leader, otherwise
 * the leader. */
static bool was_connected(const struct engine *engine, uint64_t since_ns)
{
    size_t n = engine->conf.voters.count + engine->conf.learners.count;
    uint64_t active_ns;

    if (engine->leader == engine->member_id)
        return engine_connected_since(engine, since_ns, false) >= n / 2 + 1;
    active_ns = engine->hooks->active_since(engine->arg, engine->leader);
    return active_ns != 0 && active_ns < since_ns;
}

/* Selects one of etcd's three timeout errors for the request (source: etcd's
 * parseProposeCtxErr). */
static int timeout_error(const struct engine *engine,
                         const struct node_request *request)
{
    uint64_t before_ns = 2 * engine_election_ns(engine);
    uint64_t led_ns = engine->leadership.since_ns;
    uint64_t since_ns = request->proposed_ns;

    /* The request may have been lost with the previous leader. */
    if (led_ns != 0 && since_ns < led_ns && since_ns + before_ns > led_ns)
        return ERR_TIMEOUT_LEADER_FAIL;
    if (engine->leader == RAFT_NONE)
        return ERR_TIMEOUT;
    return was_connected(engine, since_ns) ? ERR_TIMEOUT
                                           : ERR_TIMEOUT_CONN_LOST;
}

/* ---- proposing ---- */

static void hold_behind(struct engine *engine, struct node_request *first,
                        struct node_request **last)
{
    *engine->proposals.held_tail = first;
    engine->proposals.held_tail = last;
}

/* Inserts requests before the held ones, which were submitted later. */
static void hold_before(struct engine *engine, struct node_request *first,
                        struct node_request **last)
{
    *last = engine->proposals.held;
    if (engine->proposals.held == NULL)
        engine->proposals.held_tail = last;
    engine->proposals.held = first;
}

static int admit_proposal(struct engine *engine, struct node_request *request,
                          uint64_t now_ns)
{
    int err = node_client_error(&request->client, now_ns);

    if (err < 0)
        return err;
    if (request->only_term != 0 &&
        (engine->role != RAFT_LEADER || engine->term != request->only_term)) {
        MARK_RARE("engine: former leader's request is refused");
        return ERR_NOT_LEADER;
    }
    return engine->hooks->adapt(engine->arg, request);
}

/* Moves the next batch of the list to *first, and returns the rest. Fails
 * requests that must no longer be proposed. A configuration change ends the
 * batch, so a batch has at most one. */
static struct node_request *take_proposals(struct engine *engine,
                                           struct node_request *request,
                                           struct node_request **first,
                                           struct node_request ***last)
{
    uint64_t now_ns = clock_mono_ns();
    size_t bytes = 0;

    *last = first;
    *first = NULL;
    bool changes = false;
    for (size_t n = 0;
         request != NULL && n < BATCH_MAX && bytes < BATCH_BYTES && !changes;) {
        struct node_request *next = request->next;
        int err = admit_proposal(engine, request, now_ns);

        if (err < 0) {
            engine_finish_request(request, err);
        } else {
            **last = request;
            *last = &request->next;
            bytes += request->entry->len;
            changes = request->conf_change;
            n++;
        }
        request = next;
    }
    **last = NULL;
    return request;
}

static int propose_batch(struct engine *engine, struct node_request *first)
{
    struct node_request *batch[BATCH_MAX];
    size_t n = 0;

    /* Raft would replace a second pending configuration change with an empty
     * entry, and the request would time out. */
    for (struct node_request *r = first; r != NULL; r = r->next)
        if (r->conf_change && raft_is_reconfiguring(engine->raft)) {
            MARK_RARE("engine: second configuration change is held");
            return ERR_AGAIN;
        }
    for (struct node_request *r = first; r != NULL; r = r->next)
        batch[n++] = r;
    return engine_submit(engine, batch, n);
}

static void wait_for(struct engine *engine, struct node_request *request)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t timeout_ns = engine_timeout_ns(engine);

    while (request != NULL) {
        struct node_request *next = request->next;
        request->proposed_ns = now_ns;
        request->forwarded = engine->role != RAFT_LEADER;
        /* The timeout includes the time for which the request was held. */
        request->timeout_ns = request->queued_ns + timeout_ns;
        waiting_add(&engine->proposals.waiting, request);
        request = next;
    }
}

/* Raft can refuse a batch, for example during a leadership transfer, and
 * propose_batch refuses one with a second configuration change. A refused batch
 * is in no log, so it is safe to hold it and retry. */
static void propose_list(struct engine *engine, struct node_request *request)
{
    while (request != NULL) {
        struct node_request *first;
        struct node_request **last;

        request = take_proposals(engine, request, &first, &last);
        if (first == NULL)
            continue;
        if (propose_batch(engine, first) == 0) {
            wait_for(engine, first);
            continue;
        }
        *last = request;
        while (*last != NULL)
            last = &(*last)->next;
        /* Hold the rest of the list after the batch, to keep the order. */
        hold_before(engine, first, last);
        return;
    }
}

bool engine_store_is_full(const struct engine *engine)
{
    struct write_load load = {.unflushed_bytes =
                                  engine->hooks->unflushed_bytes(engine->arg)};

    return write_decide(WRITE_PROPOSAL, load) != WRITE_PROCEED;
}

/* Requests are held until there is a leader, this member is fresh
 * (freshness.c), and the store's unflushed backlog is within its limit. */
static bool may_propose(const struct engine *engine)
{
    return engine->leader != RAFT_NONE && engine_is_fresh(engine) &&
           !engine_store_is_full(engine);
}

/* Returns the error with which to refuse a new request, or 0. `behind` is the
 * number of committed but unapplied entries. */
static int why_refused(const struct engine *engine,
                       const struct node_request *request, uint64_t behind)
{
    /* With `priority_requests`, lease revocations have a higher limit, so that
     * expired leases are still revoked while other writes are refused. */
    bool has_priority =
        engine->priority_requests && request->kind == REQUEST_LEASE_REVOKE;
    enum write_action action =
        write_decide(has_priority ? WRITE_PRIORITY_PROPOSAL : WRITE_PROPOSAL,
                     (struct write_load){.unapplied_entries = behind});

    if (engine_ends(engine))
        return ERR_STOPPED;
    return action == WRITE_REFUSE ? ERR_TOO_MANY_REQUESTS : 0;
}

static uint64_t apply_behind(const struct engine *engine)
{
    struct raft_status status;

    /* Entries that only wait for the next apply slice do not indicate overload. */
    if (engine_has_committed(engine))
        return 0;
    raft_status(engine->raft, &status);
    return status.commit > engine->applied ? status.commit - engine->applied
                                           : 0;
}

static void drain_queue(struct engine *engine)
{
    struct proposals *proposals = &engine->proposals;
    uint64_t n = 0;

    for (struct queue_node *queued = queue_take_all(&proposals->queue);
         queued != NULL; queued = queued->next) {
        struct node_request *request =
            container_of(queued, struct node_request, node);

        request->next = NULL;
        *proposals->taken_tail = request;
        proposals->taken_tail = &request->next;
        n++;
    }
    atomic_fetch_sub(&engine->intake.queued, n);
}

static struct node_request *pop_taken(struct proposals *proposals)
{
    struct node_request *request = proposals->taken;

    proposals->taken = request->next;
    if (proposals->taken == NULL)
        proposals->taken_tail = &proposals->taken;
    return request;
}

void engine_take_requests(struct engine *engine)
{
    struct node_request *first = NULL;
    struct node_request **last = &first;
    uint64_t behind;

    drain_queue(engine);
    if (engine->proposals.taken == NULL)
        return;
    /* One measurement of the backlog serves the whole queue. */
    behind = engine->raft != NULL ? apply_behind(engine) : 0;
    while (engine->proposals.taken != NULL) {
        struct node_request *request = pop_taken(&engine->proposals);
        int refuse = why_refused(engine, request, behind);

        if (refuse) {
            engine_finish_request(request, refuse);
            continue;
        }
        request->next = NULL;
        *last = request;
        last = &request->next;
    }
    if (first == NULL)
        return;
    /* New requests wait behind held ones, to keep the order of submission. */
    if (engine->proposals.held != NULL || !may_propose(engine))
        hold_behind(engine, first, last);
    else
        propose_list(engine, first);
}

void engine_propose_now(struct engine *engine, struct node_request *request)
{
    request->next = NULL;
    request->queued_ns = clock_mono_ns();
    if (engine_ends(engine))
        engine_finish_request(request, ERR_STOPPED);
    else if (engine->proposals.held != NULL || !may_propose(engine))
        hold_behind(engine, request, &request->next);
    else
        propose_list(engine, request);
}

void engine_release_held(struct engine *engine)
{
    struct node_request *first = engine->proposals.held;

    if (engine->proposals.lost_before != 0 && may_propose(engine))
        engine_propose_lost(engine);
    if (first == NULL || !may_propose(engine))
        return;
    /* Empty the list first: propose_list puts back the requests that Raft refuses. */
    engine->proposals.held = NULL;
    engine->proposals.held_tail = &engine->proposals.held;
    propose_list(engine, first);
}

/* ---- timeouts and shutdown ---- */

/* Stops at the first request that has time left, because the list is in the
 * order of admission. */
static void expire_held(struct engine *engine, uint64_t now_ns)
{
    uint64_t timeout_ns = engine_timeout_ns(engine);

    while (engine->proposals.held != NULL &&
           engine->proposals.held->queued_ns + timeout_ns <= now_ns) {
        struct node_request *request = engine->proposals.held;
        engine->proposals.held = request->next;
        if (engine->proposals.held == NULL)
            engine->proposals.held_tail = &engine->proposals.held;
        metric_inc(engine->metrics.failed);
        engine_finish_request(request, ERR_DEADLINE);
    }
}

/* Expires the requests that are still queued. engine_turn does not take them
 * while committed entries wait to be applied. */
static void expire_queued(struct engine *engine, uint64_t now_ns)
{
    struct proposals *proposals = &engine->proposals;

    if (!engine_has_committed(engine))
        return;
    drain_queue(engine);
    while (proposals->taken != NULL &&
           proposals->taken->queued_ns + engine_timeout_ns(engine) <= now_ns) {
        metric_inc(engine->metrics.failed);
        engine_finish_request(pop_taken(proposals), ERR_TIMEOUT);
    }
}

/* An expired request may be in the log and may still be applied. Its error
 * therefore reports a timeout, not that it had no effect. */
void engine_expire_requests(struct engine *engine, uint64_t now_ns)
{
    while (engine->proposals.waiting.first != NULL &&
           engine->proposals.waiting.first->timeout_ns <= now_ns) {
        struct node_request *request = engine->proposals.waiting.first;
        waiting_remove(&engine->proposals.waiting, request);
        metric_inc(engine->metrics.failed);
        engine_finish_request(request, timeout_error(engine, request));
    }
    expire_held(engine, now_ns);
    expire_queued(engine, now_ns);
}

void engine_fail_requests(struct engine *engine, int err)
{
    while (engine->proposals.waiting.first != NULL) {
        struct node_request *request = engine->proposals.waiting.first;
        waiting_remove(&engine->proposals.waiting, request);
        engine_finish_request(request, err);
    }
    while (engine->proposals.held != NULL) {
        struct node_request *request = engine->proposals.held;
        engine->proposals.held = request->next;
        engine_finish_request(request, err);
    }
    engine->proposals.held_tail = &engine->proposals.held;
}
