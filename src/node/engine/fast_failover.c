/* Elects a new leader without waiting for the election timeout when the
 * followers see that the leader's process has exited. Each forgets the leader,
 * so that it stops rejecting other candidates, and they request pre-votes one
 * after another. A member that still hears the leader rejects as usual: unless
 * a majority has seen the exit, no member enters a new term and the election
 * timeout applies. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"

/* Pre-vote attempts per member. The other voters may see the exit slightly later. */
#define TRIES_MAX 4

/* Returns the length of one member's time slot, which must fit a round of votes. */
static uint64_t turn_ms(const struct engine *engine)
{
    return engine->flags.heartbeat_ms / 2 + 1;
}

/* Staggers the voters by id. Simultaneous candidates would split the vote. */
static uint64_t first_turn_ms(const struct engine *engine, uint64_t died)
{
    const struct raft_ids *voters = &engine->conf.voters;
    uint64_t before = 0;

    for (size_t i = 0; i < voters->count; i++)
        before += voters->ids[i] != died && voters->ids[i] < engine->member_id;
    return engine->flags.heartbeat_ms / 20 + before * turn_ms(engine);
}

/* Returns true if an election has begun, a leader is known, this member's WAL
 * is stalled, or the engine is stopping. */
static bool is_fast_failover_over(const struct engine *engine)
{
    struct raft_status status;

    if (engine_ends(engine) || engine->detached || engine->raft == NULL)
        return true;
    raft_status(engine->raft, &status);
    return status.leader != RAFT_NONE || status.role == RAFT_CANDIDATE ||
           status.term != engine->fast_failover.term ||
           !engine_may_campaign(engine);
}

static void on_turn_to_ask(uv_timer_t *timer)
{
    struct engine *engine = timer->data;

    if (is_fast_failover_over(engine))
        return;
    if (++engine->fast_failover.tries < TRIES_MAX)
        CHECK(uv_timer_start(timer, on_turn_to_ask,
                             (engine->conf.voters.count - 1) * turn_ms(engine),
                             0) == 0);
    raft_pre_campaign(engine->raft);
    engine_pump(engine);
}

void engine_died(struct engine *engine, uint64_t id)
{
    struct fast_failover *s = &engine->fast_failover;

    if (engine_ends(engine) || engine->detached || engine->raft == NULL ||
        engine->role != RAFT_FOLLOWER || engine->leader != id)
        return;
    log_info("leader process exited; skipping the election timeout",
             LOG_HEX("leader-id", id),
             LOG_HEX("local-member-id", engine->member_id));
    /* The leader's watchers reconnect now, and `no leader` would end them for
     * good. An etcd follower keeps its leader for up to two election timeouts. */
    atomic_store(&engine->status.expects_leader_until_ns,
                 clock_mono_ns() + 2 * engine_election_ns(engine));
    raft_forget_leader(engine->raft);
    s->term = engine->term;
    s->tries = 0;
    s->has_seen_exit = true;
    if (raft_ids_has(&engine->conf.voters, engine->member_id))
        CHECK(uv_timer_start(&s->timer, on_turn_to_ask,
                             first_turn_ms(engine, id), 0) == 0);
    engine_pump(engine);
}

void engine_fast_failover_open(struct engine *engine)
{
    CHECK(uv_timer_init(engine->loop, &engine->fast_failover.timer) == 0);
    engine->fast_failover.timer.data = engine;
}
