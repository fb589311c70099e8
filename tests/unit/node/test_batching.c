/* Tests the policy that lets requests wait for a batch. */
#include "chorad/batching.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void observe(struct batching *b, uint64_t outstanding, uint64_t now_ns)
{
    batching_observe(b, (struct batching_load){.outstanding = outstanding},
                     now_ns);
}

static void few_clients_never_wait(void **state)
{
    struct batching b = {0};

    (void)state;
    observe(&b, 16, 0);
    assert_int_equal(batching_pause_ns(&b, 16), 0);
    observe(&b, 1000, 0);
    assert_int_equal(batching_pause_ns(&b, 2), 2 * NS_PER_MS);
    assert_int_equal(batching_pause_ns(&b, 1), 0);
}

static void the_target_is_a_share_of_the_clients(void **state)
{
    struct batching b = {.peak = 600};

    (void)state;
    assert_int_equal(batching_target(&b), 101);
    b.is_alone = true;
    assert_int_equal(batching_target(&b), 1);
    for (int i = 0; i < 100; i++)
        batching_resume(&b, true);
    assert_int_equal(batching_target(&b), 201);
    b.is_alone = false;
    assert_int_equal(batching_target(&b), 201);
    assert_int_equal(batching_pause_ns(&b, 600), 8 * NS_PER_MS);
}

static void the_peak_decays(void **state)
{
    struct batching b = {.peak = 1000, .extra_ns = NS_PER_MS};

    (void)state;
    for (uint64_t ms = 0; ms <= 5000; ms += 100)
        observe(&b, 0, ms * NS_PER_MS);
    assert_in_range(b.peak, 450, 550);
    observe(&b, 0, UINT64_MAX);
    assert_int_equal(b.peak, 0);
    assert_int_equal(b.extra_ns, 0);
}

/* 28 clients need 1 ms from one request to the next, or the pause if that is longer. */
static void waiting_clients_end_an_earlier_peak(void **state)
{
    (void)state;
    for (uint64_t extra_ms = 0; extra_ms <= 6; extra_ms += 3) {
        struct batching b = {.peak = 1000, .extra_ns = extra_ms * NS_PER_MS};
        struct batching_load load = {.outstanding = 28};

        for (uint64_t now_ns = 0; now_ns < 500 * NS_PER_MS;) {
            uint64_t pause_ns = batching_pause_ns(&b, 28);

            now_ns += pause_ns > NS_PER_MS ? pause_ns : NS_PER_MS;
            load.arrivals += 28;
            batching_observe(&b, load, now_ns);
        }
        assert_int_equal(b.peak, 28);
    }
}

/* Requests arrive at random, 5,000 a second. */
static void independent_requests_keep_the_peak(void **state)
{
    struct batching b = {.peak = 1000};
    struct batching_load load = {.outstanding = 10};
    struct prng prng = {1};
    unsigned paused_ms = 0;

    (void)state;
    for (uint64_t ms = 0; ms < 5000; ms++) {
        for (int i = 0; i < 100; i++)
            load.arrivals += prng_below(&prng, 20) == 0;
        batching_observe(&b, load, ms * NS_PER_MS);
        paused_ms += batching_pause_ns(&b, 10) != 0;
    }
    assert_in_range(paused_ms, 4500, 4800);
}

/* Returns the share of late batches, in percent, on a disk that allows `syncs` in each
 * 100 ms and otherwise takes no time. */
static uint64_t run_limited_disk(struct batching *b, uint64_t syncs)
{
    const uint64_t slice_ns = 100 * NS_PER_MS;
    uint64_t now_ns = 0;
    uint64_t used = 0;
    uint64_t late = 0;

    for (int batch = 0; batch < 10000; batch++) {
        uint64_t next_ns = now_ns + batching_pause_ns(b, 100);

        used = next_ns / slice_ns > now_ns / slice_ns ? 1 : used + 1;
        now_ns = next_ns;
        late += used > syncs;
        batching_resume(b, used > syncs);
    }
    return late / 100;
}

static void the_pause_follows_a_limited_disk(void **state)
{
    struct batching b = {.peak = 1000};

    (void)state;
    assert_in_range(run_limited_disk(&b, 20), 0, 4);
    assert_in_range(batching_pause_ns(&b, 100), 4 * NS_PER_MS, 6 * NS_PER_MS);
    assert_int_equal(run_limited_disk(&b, 1000), 0);
    assert_int_equal(batching_pause_ns(&b, 100), 2 * NS_PER_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(few_clients_never_wait),
        cmocka_unit_test(the_target_is_a_share_of_the_clients),
        cmocka_unit_test(the_peak_decays),
        cmocka_unit_test(waiting_clients_end_an_earlier_peak),
        cmocka_unit_test(independent_requests_keep_the_peak),
        cmocka_unit_test(the_pause_follows_a_limited_disk),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
