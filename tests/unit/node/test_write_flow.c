/* Tests the write limits, and the write rate against a simulated disk. */
#include "chorad/write_limits.h"
#include "chorad/write_rate.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MIB(n) ((uint64_t)(n) << 20)

static void each_limit_acts_at_its_stage(void **state)
{
    static const struct {
        struct write_load load;
        const char *actions; /* by stage: proceed, wait or refuse */
    } cases[] = {
        {{MIB(4) - 1, 5000, MIB(128), MIB(80), false}, "ppppp"},
        {{.window_bytes = MIB(4)}, "wpppp"},
        {{.unapplied_entries = 5001}, "prppp"},
        {{.unapplied_entries = 10001, .unflushed_bytes = MIB(81)}, "prrwp"},
        {{.deferred_bytes = MIB(128) + 1}, "ppprp"},
        {{.unflushed_bytes = MIB(96)}, "pwwwp"},
        {{.unflushed_bytes = MIB(96) + 1}, "pwwwr"},
        {{.exceeds_unapplied_bytes = true}, "ppppr"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        for (enum write_stage s = WRITE_QUEUED; s <= WRITE_APPEND; s++)
            assert_int_equal("pwr"[write_decide(s, cases[i].load)],
                             cases[i].actions[s]);
}

static void a_small_backlog_has_no_limit(void **state)
{
    (void)state;
    assert_int_equal(write_rate_for(0, 0), 0);
    assert_int_equal(write_rate_for(MIB(29), MIB(29)), 0);
    assert_int_equal(write_rate_for(MIB(30), 0), MIB(512));
    assert_int_equal(write_rate_for(MIB(30), MIB(36)), MIB(256));
}

static void only_the_fastest_quorum_counts(void **state)
{
    static const uint64_t bytes[] = {70, 10, 50, 10};

    (void)state;
    assert_int_equal(write_quorum_backlog(bytes, 0, 1), 0);
    assert_int_equal(write_quorum_backlog(bytes, 1, 2), 70);
    assert_int_equal(write_quorum_backlog(bytes, 2, 3), 10);
    assert_int_equal(write_quorum_backlog(bytes, 3, 4), 50);
    assert_int_equal(write_quorum_backlog(bytes, 4, 5), 10);
    /* Some followers do not respond, so the quorum needs slower ones. */
    assert_int_equal(write_quorum_backlog(bytes, 1, 3), 70);
    assert_int_equal(write_quorum_backlog(bytes, 3, 5), 50);
    assert_int_equal(write_quorum_backlog(bytes, 1, 5), 0);
}

static void a_stalled_peer_leaves_a_minimum_rate(void **state)
{
    (void)state;
    assert_int_equal(write_rate_for(0, UINT64_MAX), MIB(8));
    assert_int_equal(write_rate_for(UINT64_MAX, 0), MIB(1));
}

static void idle_time_is_not_saved_up(void **state)
{
    struct write_rate rate = {0};

    (void)state;
    assert_int_equal(write_rate_next_ns(&rate), 0);
    write_rate_charge(&rate, MIB(1), MIB(20), 100 * NS_PER_S);
    assert_in_range(write_rate_next_ns(&rate), 100040 * NS_PER_MS,
                    100050 * NS_PER_MS);
}

static void a_large_write_delays_others_briefly(void **state)
{
    struct write_rate rate = {0};

    (void)state;
    write_rate_charge(&rate, MIB(10), MIB(1), NS_PER_S);
    assert_in_range(write_rate_next_ns(&rate), NS_PER_S, 1100 * NS_PER_MS);
}

/* A client offers 1 GiB/s for ten seconds, and a follower flushes 16 MiB at a time. */
static void check_follower(uint64_t disk_bytes_per_s)
{
    uint64_t flush_ms = MIB(16) * 1000 / disk_bytes_per_s;
    struct write_rate rate = {0};
    uint64_t backlog = 0;

    for (uint64_t ms = 1; ms <= 10000; ms++) {
        uint64_t now_ns = ms * NS_PER_MS;

        for (int i = 0; i < 64 && write_rate_next_ns(&rate) <= now_ns; i++) {
            uint64_t limit = write_rate_for(0, backlog);

            if (limit > 0)
                write_rate_charge(&rate, 16384, limit, now_ns);
            backlog += 16384;
        }
        assert_in_range(backlog, 0, MIB(80));
        if (ms % flush_ms == 0) {
            /* The disk never waits for work. */
            assert_true(backlog >= MIB(16));
            backlog -= MIB(16);
        }
    }
}

static void writes_settle_at_the_rate_of_the_disk(void **state)
{
    (void)state;
    check_follower(MIB(12));
    check_follower(MIB(100));
    check_follower(MIB(800));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_limit_acts_at_its_stage),
        cmocka_unit_test(a_small_backlog_has_no_limit),
        cmocka_unit_test(only_the_fastest_quorum_counts),
        cmocka_unit_test(a_stalled_peer_leaves_a_minimum_rate),
        cmocka_unit_test(idle_time_is_not_saved_up),
        cmocka_unit_test(a_large_write_delays_others_briefly),
        cmocka_unit_test(writes_settle_at_the_rate_of_the_disk),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
