/* Implements Election.Leader and Observe, which report the head of the wait
 * queue, once or continuously. An observer whose stream is full is `behind`: it skips updates,
 * and gets the current one when the stream has drained. So does one that is suspended
 * (services/access_guard.h), when it resumes.
 *
 *   open --barrier--> in queue --update--> Leader: response
 *                         ^  \--update--> Observe: sent, if it is new
 *                         |       \--the stream is full--> behind
 *                         '------------------drained-------'
 */
#include "observe.h"
#include "internal.h"
#include "subrequest.h"
#include "txn.h"

#include "chorad/codec.h"
#include "election.pb-c.h"

/* The state of a Leader or Observe call, in the call's arena. */
struct observer {
    struct rpc_call *call;
    struct bytes prefix; /* of the election's keys */
    struct bytes end;
    struct call_barrier barrier;
    struct waiter waiter;
    bool stopping; /* the server is shutting down */
    bool over;     /* the stream has ended */
    bool behind;
    int64_t create_rev; /* of the key that was sent last */
    int64_t mod_rev;
    uint64_t key_hash;
};

static int join_queue(struct observer *o)
{
    o->waiter.rev = mvcc_revision(services_of(o->call)->mvcc);
    return wait_queue_join(&o->waiter, o->prefix, o->end);
}

static void observer_failed(struct waiter *waiter, int err)
{
    lock_fail(waiter->call, err);
}

/* Returns NULL if the call has been failed. */
static struct observer *new_observer(struct rpc_call *call)
{
    const V3electionpb__LeaderRequest *req =
        call_unpack(call, &v3electionpb__leader_request__descriptor);
    struct observer *o;

    if (req == NULL)
        return NULL;
    o = arena_zalloc(&call->arena, sizeof(*o));
    o->call = call;
    lock_range(&call->arena, codec_bytes(req->name), &o->prefix, &o->end);
    rpc_load_set_key(call, o->prefix);
    o->barrier.call = call;
    o->waiter.call = call;
    o->waiter.failed = observer_failed;
    call->state = o;
    return o;
}

/* ---- Leader ---- */

static void leader_update(struct waiter *waiter,
                          const struct queue_update *update)
{
    struct rpc_call *call = waiter->call;
    int err = access_guard_permits(&waiter->guard) ? 0 : ERR_PERMISSION_DENIED;

    wait_queue_leave(waiter);
    if (err < 0)
        lock_fail(call, err);
    else if (update != NULL)
        rpc_reply_copy(call,
                       bytes_of(update->message->data, update->message->len));
    else
        lock_fail(call, ERR_ELECTION_NO_LEADER);
}

static void leader_run(struct call_barrier *barrier, int err)
{
    struct observer *o = container_of(barrier, struct observer, barrier);

    if (err == 0)
        err = o->stopping ? ERR_STOPPED : join_queue(o);
    if (err < 0)
        lock_fail(o->call, err);
}

void leader_open(struct rpc_call *call)
{
    struct observer *o = new_observer(call);

    if (o == NULL)
        return;
    o->waiter.update = leader_update;
    o->barrier.then = leader_run;
    call_barrier(&o->barrier);
}

/* Fails a waiting call at shutdown, because no more changes will arrive. */
void leader_drain(struct rpc_call *call)
{
    struct observer *o = call->state;

    o->stopping = true;
    if (o->waiter.queue == NULL)
        return;
    wait_queue_leave(&o->waiter);
    lock_fail(call, ERR_STOPPED);
}

/* ---- Observe ------------------------------------------------------------- */

static bool is_over_budget(const struct rpc_call *call)
{
    return rpc_queued_bytes(call) > service_limits()->stream_bytes ||
           rpc_queued_messages(call) > service_limits()->stream_messages;
}

/* Returns whether the update has not been sent yet. A later leader never has a
 * lower create revision. */
static bool is_new(const struct observer *o, const struct queue_update *update)
{
    if (update->create_rev != o->create_rev)
        return update->create_rev > o->create_rev;
    return update->key_hash != o->key_hash || update->mod_rev > o->mod_rev;
}

static void send_update(struct observer *o, const struct queue_update *update)
{
    struct rpc_piece piece;

    o->create_rev = update->create_rev;
    o->mod_rev = update->mod_rev;
    o->key_hash = update->key_hash;
    piece = (struct rpc_piece){
        bytes_of(update->message->data, update->message->len), update->message};
    rpc_send(o->call, &piece, 1);
}

static void observe_update(struct waiter *waiter,
                           const struct queue_update *update)
{
    struct observer *o = container_of(waiter, struct observer, waiter);

    if (update == NULL || !is_new(o, update) ||
        !access_guard_permits(&waiter->guard))
        return;
    if (is_over_budget(o->call))
        o->behind = true;
    else
        send_update(o, update);
}

/* Runs after the read barrier, and releases the hold that observe_open took. As in etcd, a caller that may not read the
 * prefix gets an empty stream. */
static void observe_run(struct call_barrier *barrier, int err)
{
    struct observer *o = container_of(barrier, struct observer, barrier);
    struct rpc_call *call = o->call;

    if (!o->over) {
        if (err < 0)
            lock_fail(call, err);
        else if (join_queue(o) != 0)
            rpc_finish(call, 0);
    }
    rpc_release(call);
}

void observe_open(struct rpc_call *call)
{
    struct observer *o = new_observer(call);

    if (o == NULL)
        return;
    o->waiter.update = observe_update;
    o->barrier.then = observe_run;
    rpc_hold(call);
    call_barrier(&o->barrier);
}

void observe_drained(struct rpc_call *call)
{
    struct observer *o = call->state;

    if (!o->behind || o->waiter.queue == NULL)
        return;
    o->behind = false;
    wait_queue_ask(&o->waiter);
}

void observe_done(struct rpc_call *call)
{
    struct observer *o = call->state;

    if (o == NULL)
        return; /* the request was refused */
    o->over = true;
    if (o->waiter.queue != NULL)
        wait_queue_leave(&o->waiter);
}
