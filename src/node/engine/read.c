/* Implements linearizable reads. A barrier passes once Raft has confirmed the
 * newest commit index and this member has applied it. One ReadIndex round
 * serves all barriers that wait for it. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"

/* A round without a response is retried after this long (source: etcd). */
#define ROUND_RETRY_NS (500 * NS_PER_MS)
#define SLOW_ROUND_NS NS_PER_S
/* The timeout of engine_await_index, which is meant for a slightly lagging member. */
#define AWAIT_NS NS_PER_S
/* The limit on concurrent engine_await_index waits. Any client can forge an
 * auth token with a future index, and all waits are scanned whenever entries
 * are applied. */
#define AWAITING_MAX 1000

static void queue_barrier(struct engine *engine, struct node_barrier *barrier)
{
    barrier->err = 0;
    if (queue_push(&engine->reads.queue, &barrier->node))
        wake_up(&engine->wake);
}

bool engine_reads_free(const struct engine *engine)
{
    return atomic_load_explicit(&engine->reads.free, memory_order_acquire);
}

void engine_barrier(struct engine *engine, struct node_barrier *barrier)
{
    /* The only member of a cluster need not confirm its leadership. */
    if (engine_reads_free(engine)) {
        barrier->err = 0;
        barrier->done(barrier);
        return;
    }
    barrier->awaits = false;
    queue_barrier(engine, barrier);
}

void engine_await_index(struct engine *engine, struct node_barrier *barrier,
                        uint64_t index)
{
    barrier->awaits = true;
    barrier->index = index;
    queue_barrier(engine, barrier);
}

static void respond_list(struct engine *engine, struct node_barrier *barrier,
                         int err)
{
    while (barrier != NULL) {
        struct node_barrier *next = barrier->next;
        engine->reads.awaiting -= barrier->awaits;
        barrier->err = err;
        barrier->done(barrier);
        barrier = next;
    }
}

/* The context distinguishes this round's result from a late result of an
 * earlier round. */
static void ask_raft(struct engine *engine)
{
    uint8_t context[8];

    engine->reads.round_started_ns = clock_mono_ns();
    be_put_u64(context, engine->reads.round_id);
    raft_read_index(engine->raft, context, sizeof(context));
}

/* One round serves all queued barriers. Those that arrive during it form the
 * next round. */
static void start_round(struct engine *engine)
{
    if (engine->reads.round != NULL || engine->reads.next == NULL)
        return;
    engine->reads.round = engine->reads.next;
    engine->reads.next = NULL;
    engine->reads.round_id = engine_next_id(engine);
    ask_raft(engine);
}

void engine_ask_again(struct engine *engine)
{
    if (engine->reads.round != NULL)
        ask_raft(engine);
}

static int refuse_barrier(const struct engine *engine,
                          const struct node_barrier *barrier)
{
    if (engine_ends(engine))
        return ERR_STOPPED;
    return barrier->awaits && engine->reads.awaiting > AWAITING_MAX
               ? ERR_TIMEOUT
               : 0;
}

void engine_take_barriers(struct engine *engine)
{
    struct queue_node *queued = queue_take_all(&engine->reads.queue);
    uint64_t now_ns = clock_mono_ns();
    uint64_t timeout_ns = now_ns + engine_timeout_ns(engine);

    while (queued != NULL) {
        struct node_barrier *barrier =
            container_of(queued, struct node_barrier, node);
        struct node_barrier **list =
            barrier->awaits ? &engine->reads.index : &engine->reads.next;
        int refuse;

        queued = queued->next;
        engine->reads.awaiting += barrier->awaits;
        refuse = refuse_barrier(engine, barrier);
        if (refuse) {
            barrier->next = NULL;
            respond_list(engine, barrier, refuse);
            continue;
        }
        barrier->timeout_ns = barrier->awaits ? now_ns + AWAIT_NS : timeout_ns;
        barrier->earlier_round = engine->reads.round_id;
        barrier->next = *list;
        *list = barrier;
    }
    engine_release_barriers(engine);
    start_round(engine);
}

void engine_reads_ready(struct engine *engine, const struct raft_read *reads,
                        size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct raft_read *read = &reads[i];
        struct node_barrier *barrier = engine->reads.round;

        if (barrier == NULL || read->context->len != 8 ||
            be_get_u64(read->context->data) != engine->reads.round_id) {
            MARK_RARE("engine: result of an earlier read round arrives");
            continue;
        }
        if (clock_mono_ns() - engine->reads.round_started_ns > SLOW_ROUND_NS)
            metric_inc(engine->metrics.read_slow);
        engine->reads.round = NULL;
        availability_note_read_index(&engine->availability);
        while (barrier != NULL) {
            struct node_barrier *next = barrier->next;
            /* Invariant 5 of engine.h: a round that began before the barrier
             * arrived may have missed an acknowledged write. */
            CHECK(barrier->earlier_round != engine->reads.round_id);
            barrier->index = read->index;
            barrier->next = engine->reads.index;
            engine->reads.index = barrier;
            barrier = next;
        }
    }
    engine_release_barriers(engine);
    start_round(engine);
}

void engine_release_barriers(struct engine *engine)
{
    struct node_barrier **at = &engine->reads.index;
    struct node_barrier *ready = NULL;

    while (*at != NULL) {
        struct node_barrier *barrier = *at;
        if (barrier->index > engine->applied) {
            at = &barrier->next;
            continue;
        }
        *at = barrier->next;
        barrier->next = ready;
        ready = barrier;
    }
    respond_list(engine, ready, 0);
}

static struct node_barrier *take_expired(struct node_barrier **list,
                                         uint64_t now_ns,
                                         struct node_barrier *expired)
{
    while (*list != NULL) {
        struct node_barrier *barrier = *list;
        if (barrier->timeout_ns > now_ns) {
            list = &barrier->next;
            continue;
        }
        *list = barrier->next;
        barrier->next = expired;
        expired = barrier;
    }
    return expired;
}

void engine_expire_barriers(struct engine *engine, uint64_t now_ns)
{
    struct node_barrier *expired = NULL;

    expired = take_expired(&engine->reads.round, now_ns, expired);
    expired = take_expired(&engine->reads.next, now_ns, expired);
    expired = take_expired(&engine->reads.index, now_ns, expired);
    for (struct node_barrier *b = expired; b != NULL; b = b->next)
        if (!b->awaits)
            metric_inc(engine->metrics.read_failed);
    respond_list(engine, expired, ERR_TIMEOUT);
    /* Retry with the same id, so that a late response to the first attempt counts. */
    if (engine->reads.round != NULL &&
        now_ns - engine->reads.round_started_ns > ROUND_RETRY_NS)
        ask_raft(engine);
    start_round(engine);
}

void engine_fail_barriers(struct engine *engine, int err)
{
    struct node_barrier *lists[] = {engine->reads.round, engine->reads.next,
                                    engine->reads.index};

    engine->reads.round = NULL;
    engine->reads.next = NULL;
    engine->reads.index = NULL;
    for (size_t i = 0; i < 3; i++)
        respond_list(engine, lists[i], err);
}
