/* Checks at which tick a member changes its stage, its availability and its outage. */
#include "node/health.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ELECTION_TICKS 10

struct follower {
    struct availability counters;
    struct availability_sample sample;
};

static const struct follower healthy = {
    .sample = {.election_ticks = ELECTION_TICKS,
               .election_ns = NS_PER_S,
               .has_leader = true,
               .window_messages = 512,
               .window_bytes = 1000}};

static struct availability_facts after(struct follower *f, unsigned ticks)
{
    for (unsigned i = 0; i < ticks; i++)
        availability_tick(&f->counters, &f->sample);
    return availability_decide(&f->counters, &f->sample);
}

static void a_leaderless_member_is_cut_off_until_a_barrier(void **state)
{
    struct follower f = healthy;

    (void)state;
    f.sample.has_leader = false;
    assert_int_equal(after(&f, 2).availability, NODE_AVAILABLE);
    assert_int_equal(after(&f, 1).availability, NODE_ELECTING);
    assert_int_equal(after(&f, 16).availability, NODE_ELECTING);
    assert_int_equal(after(&f, 1).availability, NODE_CUT_OFF);
    f.sample.has_leader = true;
    availability_note_leader(&f.counters, &f.sample);
    assert_int_equal(after(&f, 0).availability, NODE_BEHIND);
    availability_confirm(&f.counters, &f.sample);
    assert_int_equal(after(&f, 0).availability, NODE_AVAILABLE);
}

static void streams_end_without_a_leader(void **state)
{
    struct follower f = healthy;

    (void)state;
    f.sample.has_leader = false;
    assert_int_equal(after(&f, 24).outage, NODE_OUTAGE_SHORT);
    assert_false(after(&f, 0).has_lost_leader);
    assert_int_equal(after(&f, 1).outage, NODE_OUTAGE_LEADER_LOST);
    assert_true(after(&f, 0).has_lost_leader);
    assert_int_equal(after(&f, 184).outage, NODE_OUTAGE_LEADER_LOST);
    assert_int_equal(after(&f, 1).outage, NODE_OUTAGE_LONG);
    f.sample.applied++;
    assert_int_equal(after(&f, 1).outage, NODE_OUTAGE_LEADER_LOST);
}

static void streams_last_longer_after_a_leader_exit(void **state)
{
    struct follower f = healthy;

    (void)state;
    f.sample.has_leader = false;
    f.sample.has_seen_leader_exit = true;
    assert_false(after(&f, 39).has_lost_leader);
    assert_true(after(&f, 1).has_lost_leader);
}

static void a_read_index_tells_behind_from_cut_off(void **state)
{
    struct follower f = healthy;

    (void)state;
    assert_int_equal(after(&f, 9).availability, NODE_AVAILABLE);
    assert_false(availability_needs_barrier(&f.counters, &f.sample));
    assert_int_equal(after(&f, 1).availability, NODE_AVAILABLE);
    assert_true(availability_needs_barrier(&f.counters, &f.sample));
    f.sample.awaits_read_index = true;
    assert_int_equal(after(&f, 29).availability, NODE_AVAILABLE);
    assert_int_equal(after(&f, 1).availability, NODE_CUT_OFF);
    availability_note_read_index(&f.counters);
    assert_int_equal(after(&f, 0).availability, NODE_BEHIND);
    assert_int_equal(after(&f, 24).outage, NODE_OUTAGE_LEADER_LOST);
    assert_false(after(&f, 0).has_lost_leader);
}

static void time_spent_applying_does_not_count(void **state)
{
    struct follower f = healthy;

    (void)state;
    f.sample.is_applying = true;
    assert_int_equal(after(&f, 100).availability, NODE_AVAILABLE);
}

static void the_only_voter_is_never_cut_off(void **state)
{
    struct follower f = healthy;

    (void)state;
    f.sample.has_leader = false;
    f.sample.is_sole_voter = true;
    assert_int_equal(after(&f, 300).availability, NODE_AVAILABLE);
    assert_int_equal(after(&f, 0).outage, NODE_OUTAGE_SHORT);
}

static void a_busy_wal_is_slow_when_the_window_closes(void **state)
{
    struct follower f = healthy;

    (void)state;
    f.sample.wal_busy_ns = NS_PER_S;
    f.sample.submitted_appends = 1;
    for (int i = 0; i < 448; i++)
        availability_note_entries(&f.counters);
    assert_int_equal(after(&f, 1).availability, NODE_AVAILABLE);
    availability_note_entries(&f.counters);
    assert_int_equal(after(&f, 1).availability, NODE_DISK_SLOW);
    f.sample.finished_appends = 1;
    assert_int_equal(after(&f, 1).availability, NODE_AVAILABLE);
    f.sample.unsynced_bytes = 751;
    assert_int_equal(after(&f, 1).availability, NODE_DISK_SLOW);
    f.sample.disk_is_stalled = true;
    assert_int_equal(after(&f, 1).availability, NODE_DISK_BLOCKED);
    f.sample.is_leader = true;
    assert_int_equal(after(&f, 1).availability, NODE_AVAILABLE);
}

static void a_barrier_does_not_end_the_outage_of_a_blocked_disk(void **state)
{
    struct follower f = healthy;

    (void)state;
    f.sample.store_is_full = true;
    assert_int_equal(after(&f, 1).availability, NODE_AVAILABLE);
    f.sample.disk_is_stalled = true;
    assert_int_equal(after(&f, 24).availability, NODE_DISK_BLOCKED);
    availability_confirm(&f.counters, &f.sample);
    assert_int_equal(after(&f, 1).outage, NODE_OUTAGE_LEADER_LOST);
    f.sample.store_is_full = false;
    assert_int_equal(after(&f, 1).outage, NODE_OUTAGE_SHORT);
    f.sample.has_handed_over = true;
    assert_int_equal(after(&f, 0).availability, NODE_DISK_BLOCKED);
}

/* ---- the stage ---- */

static const struct stage_sample at_startup = {
    .election_ticks = ELECTION_TICKS, .request_timeout_ns = 7 * NS_PER_S};

static enum node_stage stage_after(struct first_barrier *first,
                                   const struct stage_sample *sample,
                                   unsigned ticks)
{
    for (unsigned i = 1; i < ticks; i++)
        (void)stage_tick(first, sample);
    return stage_tick(first, sample);
}

static void the_stage_follows_the_leader_and_the_uptime(void **state)
{
    struct first_barrier first = {0};
    struct stage_sample sample = at_startup;

    (void)state;
    assert_int_equal(stage_after(&first, &sample, 19), NODE_STARTING);
    assert_int_equal(stage_after(&first, &sample, 1), NODE_LEADERLESS);
    sample.has_leader = true;
    assert_int_equal(stage_after(&first, &sample, 1), NODE_STARTING);
    sample.uptime_ns = sample.request_timeout_ns;
    assert_int_equal(stage_after(&first, &sample, 1), NODE_LAGGING);
}

static void local_reads_wait_for_committed_entries(void **state)
{
    struct first_barrier first = {.wal_commit = 1};
    struct stage_sample sample = at_startup;

    (void)state;
    sample.uptime_ns = sample.request_timeout_ns;
    sample.commit = 2;
    assert_int_equal(stage_after(&first, &sample, 100), NODE_STARTING);
    sample.applied = 1;
    assert_int_equal(stage_after(&first, &sample, 1), NODE_LAGGING);
    sample.applied = 2;
    assert_int_equal(stage_after(&first, &sample, 1), NODE_LEADERLESS);
}

static void the_leader_search_includes_time_as_the_only_voter(void **state)
{
    struct first_barrier first = {0};
    struct stage_sample sample = at_startup;

    (void)state;
    sample.is_sole_voter = true;
    assert_int_equal(stage_after(&first, &sample, 100), NODE_STARTING);
    sample.is_sole_voter = false;
    assert_int_equal(stage_after(&first, &sample, 1), NODE_LEADERLESS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leaderless_member_is_cut_off_until_a_barrier),
        cmocka_unit_test(streams_end_without_a_leader),
        cmocka_unit_test(streams_last_longer_after_a_leader_exit),
        cmocka_unit_test(a_read_index_tells_behind_from_cut_off),
        cmocka_unit_test(time_spent_applying_does_not_count),
        cmocka_unit_test(the_only_voter_is_never_cut_off),
        cmocka_unit_test(a_busy_wal_is_slow_when_the_window_closes),
        cmocka_unit_test(a_barrier_does_not_end_the_outage_of_a_blocked_disk),
        cmocka_unit_test(the_stage_follows_the_leader_and_the_uptime),
        cmocka_unit_test(local_reads_wait_for_committed_entries),
        cmocka_unit_test(the_leader_search_includes_time_as_the_only_voter),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
