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

static struct planner_audit finding(const struct scene *s, uint64_t base_index,
                                    bool needs_base)
{
    return (struct planner_audit){.done = true,
                                  .needs_base = needs_base,
                                  .base_index = base_index,
                                  .base_ms = s->view.now_ms};
}

static void audit(struct scene *s, struct planner_audit result)
{
    assert_int_equal(log_step(s), PLANNER_LOG_AUDIT);
    log_done(s, (struct planner_log_result){
                    .shipped = s->planner.progress.shipped, .audit = result});
}

static bool is_restorable(const struct scene *s)
{
    return planner_is_restorable(&s->planner, &s->view);
}

static void ship(struct scene *s, enum planner_log_step step, uint64_t bytes)
{
    assert_int_equal(log_step(s), step);
    log_done(s, (struct planner_log_result){.shipped = s->view.applied,
                                            .log_bytes = bytes});
}

static void upload_base(struct scene *s)
{
    assert_int_equal(store_step(s), PLANNER_BASE_UPLOAD);
    planner_base_done(&s->planner, s->view.applied, s->view.now_ms,
                      s->view.now_ns);
}

static void take_base(struct scene *s)
{
    upload_base(s);
    audit(s, finding(s, s->view.applied, false));
}

/* A leader that has shipped entry 10 of a new history. */
static struct scene joined(void)
{
    struct scene s = {
        {.segment_interval_ns = 2 * NS_PER_S,
         .base_interval_ns = 6 * NS_PER_HOUR},
        {NS_PER_HOUR, 1000000000, true, 2, 7, 10, 1 << 20},
    };

    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
    log_done(&s, (struct planner_log_result){.joined = true,
                                             .shipped = 10,
                                             .audit = finding(&s, 0, true)});
    return s;
}

/* The same with its base. No audit is due in the tests of other steps. */
static struct scene leading(void)
{
    struct scene s = joined();

    take_base(&s);
    s.planner.audit_due_ns = UINT64_MAX;
    return s;
}

static void an_idle_leader_only_audits(void **state)
{
    struct scene s = joined();
    struct planner_audit found = finding(&s, 10, false);

    (void)state;
    take_base(&s);
    pass(&s, 30 * NS_PER_S - 1);
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
    pass(&s, 1);
    found.objects = 10000;
    audit(&s, found);
    pass(&s, 80 * NS_PER_S - 1);
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
    pass(&s, 1000 * NS_PER_HOUR);
    audit(&s, found);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    /* The overdue base waits for the check. */
    s.view.applied++;
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    ship(&s, PLANNER_LOG_CHECK, 100);
    take_base(&s);
}

static void a_base_counts_only_after_an_audit(void **state)
{
    struct scene s = joined();

    (void)state;
    upload_base(&s);
    assert_false(is_restorable(&s));
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    audit(&s, finding(&s, 0, true));
    assert_true(s.planner.base_is_unlisted);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    pass(&s, 2 * NS_PER_S);
    take_base(&s);
    assert_true(is_restorable(&s));
}

static void requests_bring_at_most_one_audit_per_second(void **state)
{
    struct scene s = leading();

    (void)state;
    planner_request_base(&s.planner, 10, 1);
    assert_int_equal(log_step(&s), PLANNER_LOG_WAIT);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    pass(&s, NS_PER_S);
    audit(&s, finding(&s, 10, false));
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
    log_done(&s,
             (struct planner_log_result){.has_backlog = true, .shipped = 50});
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
        log_done(&s,
                 (struct planner_log_result){.failed = true,
                                             .shipped = 10,
                                             .audit = finding(&s, 10, true)});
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
    log_done(&s, (struct planner_log_result){.shipped = 90,
                                             .audit = finding(&s, 10, true)});
    planner_base_done(&s.planner, 50, s.view.now_ms, s.view.now_ns);
    audit(&s, finding(&s, 50, true));
    pass(&s, 2 * NS_PER_S);
    assert_int_equal(store_step(&s), PLANNER_BASE_UPLOAD);
    planner_base_done(&s.planner, 0, 0, s.view.now_ns);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
    pass(&s, 4 * NS_PER_S);
    take_base(&s);
    assert_int_equal(store_step(&s), PLANNER_BASE_WAIT);
}

static void a_new_leader_needs_a_base_until_it_has_joined(void **state)
{
    struct scene s = leading();

    (void)state;
    s.view.term++;
    assert_false(is_restorable(&s));
    assert_int_equal(log_step(&s), PLANNER_LOG_JOIN);
    assert_false(is_restorable(&s));
    log_done(&s, (struct planner_log_result){.joined = true,
                                             .shipped = 10,
                                             .audit = finding(&s, 10, false)});
    assert_true(is_restorable(&s));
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
    s.planner.audit_due_ns = UINT64_MAX;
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
        cmocka_unit_test(an_idle_leader_only_audits),
        cmocka_unit_test(a_base_counts_only_after_an_audit),
        cmocka_unit_test(requests_bring_at_most_one_audit_per_second),
        cmocka_unit_test(ships_once_per_interval_unless_it_has_a_backlog),
        cmocka_unit_test(checks_once_when_the_writes_end),
        cmocka_unit_test(checks_after_a_failure_and_takes_no_base_meanwhile),
        cmocka_unit_test(a_base_from_before_a_gap_does_not_close_it),
        cmocka_unit_test(a_new_leader_needs_a_base_until_it_has_joined),
        cmocka_unit_test(a_large_log_brings_a_base_forward),
        cmocka_unit_test(a_former_leader_ships_once_more),
        cmocka_unit_test(a_new_history_is_joined),
        cmocka_unit_test(marks_are_merged_and_never_go_back),
        cmocka_unit_test(thinning_keeps_the_lag_and_the_newest_marks),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
