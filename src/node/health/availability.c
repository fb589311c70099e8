/* Measures which calls this member can complete, and for how long it has been
 * unable to deliver watch events. state.c derives the consequences.
 *
 * A follower passes a read barrier once per election timeout. That proves that it reaches
 * the leader, that the leader has a quorum, and that it receives and applies entries. */
#include "node/health.h"

#include "chorad/base/check.h"

/* Limits in election timeouts for the counters of struct availability. UNCONFIRMED_MAX
 * and UNFED_MAX include the timeout that passes before a barrier starts. */
#define LEADERLESS_MAX 2
#define UNREACHED_MAX 3
#define UNCONFIRMED_MAX 4
#define UNFED_MAX 21

static bool has_lasted(const struct availability_sample *sample, uint64_t ticks,
                       uint64_t timeouts)
{
    return ticks >= timeouts * sample->election_ticks;
}

/* Streams that require a leader end 2.5 election timeouts after they began to lack one.
 * etcd takes two to three. */
static bool has_outlasted_streams(const struct availability_sample *sample,
                                  uint64_t ticks)
{
    return has_lasted(sample, 2 * ticks, 5);
}

/* Returns for how long streams have lacked a leader. An etcd follower needs one to two
 * election timeouts to notice that its leader has exited. A member that has seen the exit
 * (engine/fast_failover.c) deducts 1.5 timeouts, so that on average its streams last as long as
 * on etcd. */
static uint64_t streams_leaderless_ticks(
    const struct availability *a, const struct availability_sample *sample)
{
    uint64_t ticks = a->leaderless_ticks;
    uint64_t early_ticks =
        sample->has_seen_leader_exit ? sample->election_ticks * 3 / 2 : 0;

    return ticks > early_ticks ? ticks - early_ticks : 0;
}

/* Returns whether this follower's stalled WAL has nearly filled the leader's
 * window of in-flight appends. Once the window is full, the follower's
 * proposals still commit, but it no longer receives their entries and cannot
 * respond. A request cannot be refused after it was proposed, so the rest of
 * the window is left for the proposals in flight. */
static bool window_is_closing(const struct availability *a,
                              const struct availability_sample *sample)
{
    uint64_t messages = sample->submitted_appends - sample->finished_appends;

    if (messages < a->unsynced_messages)
        messages = a->unsynced_messages;
    return !sample->is_leader &&
           sample->wal_busy_ns > sample->election_ns / 2 &&
           (messages > sample->window_messages * 7 / 8 ||
            sample->unsynced_bytes > sample->window_bytes * 3 / 4);
}

/* A former leader that has handed over because of a stall counts as blocked at
 * once. Either its store's backlog blocks its proposals, or it cannot
 * acknowledge the new leader's first append until its sync ends. */
static bool disk_blocks_follower(const struct availability *a,
                                 const struct availability_sample *sample)
{
    if (sample->is_leader)
        return false;
    return sample->has_handed_over ||
           (sample->disk_is_stalled &&
            (sample->store_is_full || window_is_closing(a, sample)));
}

/* Returns whether this member counts as leaderless for watches that require a leader. */
static bool is_detached(const struct availability *a,
                        const struct availability_sample *sample)
{
    return streams_leaderless_ticks(a, sample) > 0 ||
           disk_blocks_follower(a, sample) ||
           has_lasted(sample, a->unconfirmed_ticks, UNCONFIRMED_MAX);
}

static enum node_availability classify_availability(
    const struct availability *a, const struct availability_sample *sample)
{
    if (has_lasted(sample, a->unconfirmed_ticks, UNCONFIRMED_MAX))
        return !sample->has_leader ||
                       has_lasted(sample, a->unreached_ticks, UNREACHED_MAX)
                   ? NODE_CUT_OFF
                   : NODE_BEHIND;
    if (disk_blocks_follower(a, sample))
        return NODE_DISK_BLOCKED;
    if (a->leaderless_ticks > sample->election_ticks / 4)
        return NODE_ELECTING;
    return window_is_closing(a, sample) ? NODE_DISK_SLOW : NODE_AVAILABLE;
}

static enum node_outage classify_outage(
    const struct availability *a, const struct availability_sample *sample)
{
    if (has_lasted(sample, a->unfed_ticks, UNFED_MAX))
        return NODE_OUTAGE_LONG;
    return has_outlasted_streams(sample, a->detached_ticks)
               ? NODE_OUTAGE_LEADER_LOST
               : NODE_OUTAGE_SHORT;
}

struct availability_facts availability_decide(
    const struct availability *a, const struct availability_sample *sample)
{
    struct availability_facts facts = {
        .availability = classify_availability(a, sample),
        .outage = classify_outage(a, sample),
        .has_lost_leader =
            has_outlasted_streams(sample, streams_leaderless_ticks(a, sample)),
    };

    if (sample->is_leader) { /* invariant 3 */
        CHECK(facts.availability != NODE_DISK_SLOW);
        CHECK(facts.availability != NODE_DISK_BLOCKED);
    }
    return facts;
}

bool availability_needs_barrier(const struct availability *a,
                                const struct availability_sample *sample)
{
    return sample->has_leader && has_lasted(sample, a->unconfirmed_ticks, 1);
}

/* ---- events ---- */

void availability_note_leader(struct availability *a,
                              const struct availability_sample *sample)
{
    a->leaderless_ticks = 0;
    /* A follower that is behind or has a stalled disk stays detached. */
    if (sample->is_leader || !is_detached(a, sample))
        a->detached_ticks = 0;
}

void availability_confirm(struct availability *a,
                          const struct availability_sample *sample)
{
    a->unconfirmed_ticks = 0;
    a->unreached_ticks = 0;
    a->unfed_ticks = 0;
    availability_note_leader(a, sample);
    CHECK(classify_availability(a, sample) < NODE_BEHIND); /* invariant 4 */
}

void availability_note_read_index(struct availability *a)
{
    a->unreached_ticks = 0;
}

void availability_note_entries(struct availability *a)
{
    a->unsynced_messages++;
}

static void count_follower_tick(struct availability *a,
                                const struct availability_sample *sample)
{
    if (!sample->has_leader) {
        a->leaderless_ticks++;
        /* Learning of a new leader does not reset `unconfirmed_ticks`: the
         * member must also catch up and pass a barrier. */
        if (has_lasted(sample, a->leaderless_ticks, LEADERLESS_MAX))
            a->unconfirmed_ticks = UNCONFIRMED_MAX * sample->election_ticks;
    } else {
        /* Ticks spent applying committed entries do not count, because a large
         * entry delays every member alike. */
        a->unconfirmed_ticks += !sample->is_applying;
    }
    a->unreached_ticks += sample->awaits_read_index;
    a->detached_ticks = is_detached(a, sample) ? a->detached_ticks + 1 : 0;
    /* A lagging member still delivers watch events while it applies entries. */
    a->unfed_ticks = sample->applied == a->applied ? a->unfed_ticks + 1 : 0;
}

void availability_tick(struct availability *a,
                       const struct availability_sample *sample)
{
    if (sample->is_leader || sample->is_sole_voter)
        availability_confirm(a, sample);
    else
        count_follower_tick(a, sample);
    if (sample->finished_appends != a->finished_appends ||
        sample->finished_appends == sample->submitted_appends)
        a->unsynced_messages = 0;
    a->finished_appends = sample->finished_appends;
    a->applied = sample->applied;
}
