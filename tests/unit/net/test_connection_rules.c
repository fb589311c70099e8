/* Tests the rules for holders and newcomers at the limit on connections. */
#include "net/connection/holder_rules.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void add_holders(struct place_counts *counts, size_t holders,
                        size_t places)
{
    counts->all += holders * places;
    counts->squares += holders * places * places;
    if (places >= HOLDER_PLACES_MIN && places > counts->largest)
        counts->largest = places;
}

static void test_ranks(void **state)
{
    static const struct {
        size_t holders, places; /* the largest holders */
        size_t others, theirs;
        enum holder_rank rank, other_rank;
    } cases[] = {
        /* One, two and three leakers of equal size. */
        {1, 60000, 0, 0, HOLDER_LARGEST, HOLDER_SMALL},
        {2, 30000, 1000, 1, HOLDER_LARGEST, HOLDER_SMALL},
        {3, 20000, 1000, 1, HOLDER_LARGEST, HOLDER_SMALL},
        {1, 31000, 1, 29000, HOLDER_LARGEST, HOLDER_LARGE},
        /* A leaker in a fleet that takes most of the member. */
        {1, 7000, 54000, 1, HOLDER_LARGEST, HOLDER_SMALL},
        {1, 500, 8, 250, HOLDER_LARGEST, HOLDER_SMALL},
        {1, 922, 4, 500, HOLDER_LARGEST, HOLDER_SMALL},
        /* Evenly spread fleets, and a busy host that has little of the whole. */
        {4, 15000, 0, 0, HOLDER_EVEN, HOLDER_EVEN},
        {8, 250, 50, 1, HOLDER_EVEN, HOLDER_EVEN},
        {4, 18, 4, 15, HOLDER_EVEN, HOLDER_EVEN},
        {1, 300, 7, 250, HOLDER_EVEN, HOLDER_EVEN},
        {1, 500, 60000, 1, HOLDER_EVEN, HOLDER_EVEN},
        {1, HOLDER_PLACES_MIN - 1, 0, 0, HOLDER_EVEN, HOLDER_EVEN},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct place_counts counts = {0};

        add_holders(&counts, cases[i].holders, cases[i].places);
        add_holders(&counts, cases[i].others, cases[i].theirs);
        if (holder_rank_of(&counts, cases[i].places) != cases[i].rank ||
            holder_rank_of(&counts, cases[i].theirs) != cases[i].other_rank)
            fail_msg("case %zu", i);
    }
}

static void test_nothing_is_displaced_beside_a_fleet(void **state)
{
    struct place_counts counts = {0};

    (void)state;
    add_holders(&counts, 1, 120);
    add_holders(&counts, 1, 50);
    counts.largest_agents = 13;
    assert_int_equal(holder_rank_of(&counts, 120), HOLDER_EVEN);
    assert_int_equal(holder_rank_of(&counts, 50), HOLDER_EVEN);
    counts.largest_agents = 12;
    assert_int_equal(holder_rank_of(&counts, 120), HOLDER_LARGEST);
    /* A largest holder that renews leases needs four times as many as a newcomer's holder. */
    assert_int_equal(holder_rank_of(&counts, 31), HOLDER_SMALL);
    counts.largest_renewing = 40;
    assert_int_equal(holder_rank_of(&counts, 31), HOLDER_LARGE);
    assert_int_equal(holder_rank_of(&counts, 30), HOLDER_SMALL);
    assert_true(holder_is_fleet(900, 300));
    assert_false(holder_is_fleet(900, 90));
}

static void test_an_agent_keeps_calling(void **state)
{
    struct call_times calls = {0};

    (void)state;
    for (uint64_t s = 1; s <= 10; s++)
        call_times_add(&calls, s * NS_PER_S);
    assert_false(connection_is_agents(&calls, 10 * NS_PER_S));
    /* A task opens a session, and closes it much later. */
    calls.first_renewal_ns = 10 * NS_PER_S;
    call_times_add(&calls, 12 * NS_PER_S);
    call_times_add(&calls, 40 * NS_PER_S);
    call_times_add(&calls, 42 * NS_PER_S);
    assert_false(connection_is_agents(&calls, 42 * NS_PER_S));
    call_times_add(&calls, 43 * NS_PER_S);
    assert_true(connection_is_agents(&calls, 103 * NS_PER_S));
    assert_false(connection_is_agents(&calls, 104 * NS_PER_S));
}

static void test_excess_does_not_outweigh_a_fleet(void **state)
{
    (void)state;
    assert_true(holder_weight(100, 50, 0) > holder_weight(100, 0, 0));
    assert_true(holder_weight(100, 50, 0) < holder_weight(101, 0, 0));
    assert_true(holder_weight(100, 50, 32) > holder_weight(132, 0, 32));
    assert_true(holder_weight(100, 50, 32) < holder_weight(133, 0, 32));
}

static bool loses_idle(const struct place_counts *counts, size_t places,
                       size_t renewing, uint64_t idle_s)
{
    return holder_loses_idle(
        counts,
        &(struct idle_facts){places, renewing, true, idle_s * NS_PER_S});
}

static void test_which_idle_connections_are_closed(void **state)
{
    struct place_counts counts = {0};

    (void)state;
    add_holders(&counts, 100, 1);
    assert_true(loses_idle(&counts, 1, 1, 1));
    add_holders(&counts, 1, 200);
    assert_true(loses_idle(&counts, 200, 0, 1));
    assert_false(loses_idle(&counts, 199, 0, 59));
    assert_true(loses_idle(&counts, 1, 1, 60));
    /* The largest holder is a fleet. */
    counts.largest_agents = counts.largest_renewing = 60;
    assert_false(loses_idle(&counts, HOLDER_PLACES_MIN - 1, 0, 3600));
    counts.largest_non_fleet = 30;
    assert_false(loses_idle(&counts, 200, 60, 3600));
    assert_false(loses_idle(&counts, 30, 10, 3600));
    assert_false(loses_idle(&counts, 29, 0, 3600));
    assert_true(loses_idle(&counts, 30, 0, 1));
    assert_true(holder_loses_idle(
        &counts, &(struct idle_facts){200, 60, false, NS_PER_S}));
}

static void test_newcomer_steps(void **state)
{
    enum { IDENTIFIED = 1, STREAM = 2, IDLE = 4 };
    static const struct {
        enum holder_rank rank;
        unsigned is;
        uint64_t queued_ms, served_ms;
        enum newcomer_step step;
    } cases[] = {
        {HOLDER_EVEN, 0, 0, 0, NEWCOMER_PLACED},
        {HOLDER_SMALL, IDENTIFIED, 0, 0, NEWCOMER_PLACED},
        /* It may still turn out to be the largest holder's. */
        {HOLDER_SMALL, IDLE, 5000, 9999, NEWCOMER_WAITS},
        {HOLDER_SMALL, 0, 0, 10000, NEWCOMER_REFUSED},
        {HOLDER_LARGEST, IDENTIFIED | STREAM, 0, 499, NEWCOMER_WAITS},
        {HOLDER_LARGEST, IDENTIFIED | STREAM, 0, 500, NEWCOMER_REFUSED},
        {HOLDER_LARGE, IDENTIFIED | STREAM, 500, 0, NEWCOMER_REFUSED},
        /* Unary calls complete, even after a long wait. */
        {HOLDER_LARGEST, IDENTIFIED, 1000, 9999, NEWCOMER_WAITS},
        {HOLDER_LARGEST, IDENTIFIED, 0, 10000, NEWCOMER_REFUSED},
        {HOLDER_LARGEST, IDENTIFIED | IDLE, 1000, 249, NEWCOMER_WAITS},
        {HOLDER_LARGEST, IDENTIFIED | IDLE, 1000, 250, NEWCOMER_REFUSED},
        {HOLDER_LARGEST, IDLE, 0, 499, NEWCOMER_WAITS},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const struct newcomer_facts facts = {
            .rank = cases[i].rank,
            .is_identified = (cases[i].is & IDENTIFIED) != 0,
            .has_stream = (cases[i].is & STREAM) != 0,
            .is_idle = (cases[i].is & IDLE) != 0,
            .queued_ns = cases[i].queued_ms * NS_PER_MS,
            .served_ns = cases[i].served_ms * NS_PER_MS};

        if (newcomer_next_step(&facts) != cases[i].step)
            fail_msg("case %zu", i);
    }
    assert_false(newcomer_is_overdue(999 * NS_PER_MS));
    assert_true(newcomer_is_overdue(1000 * NS_PER_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_ranks),
        cmocka_unit_test(test_nothing_is_displaced_beside_a_fleet),
        cmocka_unit_test(test_an_agent_keeps_calling),
        cmocka_unit_test(test_excess_does_not_outweigh_a_fleet),
        cmocka_unit_test(test_which_idle_connections_are_closed),
        cmocka_unit_test(test_newcomer_steps),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
