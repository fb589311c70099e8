/* Tests the uploader's schedule and its time marks. */
#include "node/backup/marks.h"
#include "node/backup/planner.h"

#include "chorad/base/units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

struct scene {
    struct planner planner;
    struct planner_view view;
};

static void pass(struct scene *s, uint64_t ns)
{
    s->view.now_ns += ns;
    s->view.now_ms += ns / NS_PER_MS;
}

static enum planner_log_step log_step(struct scene *s)
{
    return planner_next_log_step(&s->planner, &s->view);
}

static enum planner_base_step store_step(struct scene *s)
{
    return planner_next_base_step(&s->planner, &s->view);
}

static void log_done(struct scene *s, struct planner_log_result result)
{
    planner_log_done(&s->planner, &result, s->view.now_ns);
}

static void ship(struct scene *s, enum planner_log_step step, uint64_t bytes)
{
    assert_int_equal(log_step(s), step);
    log_done(s, (struct planner_log_result){.progress.shipped = s->view.applied,
                                            .log_bytes = bytes});
}

static void take_base(struct scene *s)
{
    assert_int_equal(store_step(s), PLANNER_BASE_UPLOAD);
    planner_base_done(&s->planner, s->view.applied, s->view.now_ms,
                      s->view.now_ns);
}

/* A leader that has shipped entry 10 of a new history, and its base. */
static struct scene leading(void)
{
    struct scene s = {
        {.segment_interval_ns = 2 * NS_PER_S,
         .base_interval_ns = 6 * NS_PER_HOUR},
        {NS_PER_HOUR, 1000000000, true, 2, 7, 10, 1 << 20},
    };

    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
    log_done(&s, (struct planner_log_result){.joined = true,
                                             .progress.shipped = 10,
                                             .progress.base_needed = 10});
    take_base(&s);
    return s;
}

static void an_idle_leader_only_inspects(void **state)
{
    struct scene s = leading();

    (void)state;
    pass(&s, 1000 * NS_PER_HOUR);
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
    assert_int_equal(store_step(&s), PLANNER_BASE_INSPECT);
    pass(&s, NS_PER_HOUR - 1);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    pass(&s, 1);
    assert_int_equal(store_step(&s), PLANNER_BASE_INSPECT);
    /* The overdue base waits for the check. */
    s.view.applied++;
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    ship(&s, PLANNER_LOG_CHECK, 100);
    take_base(&s);
}

static void ships_once_per_interval_unless_it_has_a_backlog(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.applied = 100;
    pass(&s, 2 * NS_PER_S - 1);
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
    pass(&s, 1);
    assert_int_equal(log_step(&s), PLANNER_LOG_SHIP);
    log_done(&s, (struct planner_log_result){.has_backlog = true,
                                             .progress.shipped = 50});
    ship(&s, PLANNER_LOG_SHIP, 100);
    s.view.applied++;
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
}

static void checks_once_when_the_writes_end(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.applied++;
    pass(&s, 2 * NS_PER_S);
    ship(&s, PLANNER_LOG_SHIP, 100);
    pass(&s, 10 * NS_PER_S);
    ship(&s, PLANNER_LOG_CHECK, 0);
    pass(&s, 2 * NS_PER_S);
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
    s.view.applied++;
    assert_int_equal(log_step(&s), PLANNER_LOG_CHECK);
}

static void checks_after_a_failure_and_takes_no_base_meanwhile(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.applied++;
    for (int i = 0; i < 100; i++) {
        pass(&s, 4 * NS_PER_S);
        assert_int_equal(log_step(&s),
                         i ? PLANNER_LOG_CHECK : PLANNER_LOG_SHIP);
        log_done(&s, (struct planner_log_result){.failed = true,
                                                 .progress.shipped = 10,
                                                 .progress.base_needed = 11});
        assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
        assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    }
}

static void a_base_from_before_a_gap_does_not_close_it(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.applied = 90;
    pass(&s, 10 * NS_PER_S);
    assert_int_equal(log_step(&s), PLANNER_LOG_CHECK);
    log_done(&s, (struct planner_log_result){.progress.shipped = 90,
                                             .progress.base_needed = 90});
    planner_base_done(&s.planner, 50, s.view.now_ms, s.view.now_ns);
    assert_int_equal(store_step(&s), PLANNER_BASE_UPLOAD);
    planner_base_done(&s.planner, 0, 0, s.view.now_ns);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    pass(&s, 2 * NS_PER_S);
    take_base(&s);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
}

static void a_new_leader_needs_a_base_until_it_has_joined(void **state)
{
    struct scene s = leading();
    const struct planner_progress listed = {.shipped = 90, .base_index = 90};

    (void)state;
    s.planner.progress = (struct planner_progress){
        .shipped = 90, .base_index = 10, .base_needed = 90};
    s.view.term++;
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
    assert_true(planner_needs_base(&s.planner));
    log_done(&s,
             (struct planner_log_result){.joined = true, .progress = listed});
    assert_false(planner_needs_base(&s.planner));
}

static void damage_that_a_failed_join_found_needs_a_base(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.term++;
    s.view.applied = 30;
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
    log_done(&s, (struct planner_log_result){.failed = true, .damaged = 20});
    pass(&s, 2 * NS_PER_S);
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
    log_done(&s,
             (struct planner_log_result){.joined = true,
                                         .progress.shipped = 30,
                                         .progress.base_index = 10,
                                         .progress.base_ms = s.view.now_ms});
    assert_true(planner_needs_base(&s.planner));
    take_base(&s);
    assert_false(planner_needs_base(&s.planner));
}

static void a_large_log_brings_a_base_forward(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.db_bytes = 100 << 20;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
        s.view.applied++;
        pass(&s, 2 * NS_PER_S);
        ship(&s, PLANNER_LOG_SHIP, 100 << 20);
    }
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    pass(&s, 2 * NS_PER_S);
    ship(&s, PLANNER_LOG_CHECK, 0);
    take_base(&s);
    s.view.applied++;
    pass(&s, NS_PER_HOUR);
    ship(&s, PLANNER_LOG_CHECK, 1);
    assert_int_equal(store_step(&s), PLANNER_BASE_MAINTAIN);
}

static void a_former_leader_ships_once_more(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.applied++;
    s.view.leads = false;
    ship(&s, PLANNER_LOG_CHECK, 1);
    s.view.applied++;
    pass(&s, 7 * NS_PER_HOUR);
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    s.view.leads = true;
    s.view.term++;
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
}

static void a_new_history_is_joined(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.history++;
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
}

static void marks_are_merged_and_never_go_back(void **state)
{
    struct marks *marks = mem_zalloc(sizeof(*marks));

    (void)state;
    marks_add(marks, (struct backup_mark){1, 1, 1000});
    marks_add(marks, (struct backup_mark){2, 2, 1099});
    marks_add(marks, (struct backup_mark){3, 3, 1100});
    marks_add(marks, (struct backup_mark){3, 3, 9000});
    marks_add(marks, (struct backup_mark){4, 4, 500});
    assert_int_equal(marks->count, 2);
    assert_int_equal(marks->items[0].index, 2);
    assert_int_equal(marks->items[1].time_ms, 1100);
    assert_int_equal(marks_lag_ms(marks, 1, 2000), 901);
    assert_int_equal(marks_lag_ms(marks, 2, 2000), 900);
    assert_int_equal(marks_lag_ms(marks, 4, 2000), 0);
    marks_drop(marks, 9);
    assert_int_equal(marks->count, 1);
    assert_int_equal(marks->items[0].index, 4);
    free(marks);
}

static void thinning_keeps_the_lag_and_the_newest_marks(void **state)
{
    struct marks *marks = mem_zalloc(sizeof(*marks));
    uint64_t n = UINT64_C(10) * MARKS_MAX;

    (void)state;
    for (uint64_t i = 1; i <= n; i++)
        marks_add(marks, (struct backup_mark){i, i, i * 100});
    assert_int_equal(marks_lag_ms(marks, 0, n * 100), (n - 1) * 100);
    assert_int_equal(marks->count - marks_find(marks, n - 999), 1000);
    for (size_t i = 1; i < marks->count; i++)
        assert_in_range(marks->items[i].time_ms - marks->items[i - 1].time_ms,
                        100, n * 100 / 2048);
    free(marks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_idle_leader_only_inspects),
        cmocka_unit_test(ships_once_per_interval_unless_it_has_a_backlog),
        cmocka_unit_test(checks_once_when_the_writes_end),
        cmocka_unit_test(checks_after_a_failure_and_takes_no_base_meanwhile),
        cmocka_unit_test(a_base_from_before_a_gap_does_not_close_it),
        cmocka_unit_test(a_new_leader_needs_a_base_until_it_has_joined),
        cmocka_unit_test(damage_that_a_failed_join_found_needs_a_base),
        cmocka_unit_test(a_large_log_brings_a_base_forward),
        cmocka_unit_test(a_former_leader_ships_once_more),
        cmocka_unit_test(a_new_history_is_joined),
        cmocka_unit_test(marks_are_merged_and_never_go_back),
        cmocka_unit_test(thinning_keeps_the_lag_and_the_newest_marks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
