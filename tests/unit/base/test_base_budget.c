/* The memory budget's accounting, throttling, reservations and stall checks. */
#include "chorad/base/budget.h"

#include "chorad/base/queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define KB ((size_t)1024)
#define MB (KB * KB)
/* Of each of the two parts. */
#define PART (16 * MB)
#define CLIENTS 4

struct client {
    struct budget_account *account;
    size_t charged[BUDGET_KINDS];
    struct budget_reservation reservation;
    unsigned resumed;
    unsigned granted;
};

static struct budget budget;
/* The last one is in the second part. */
static struct client clients[CLIENTS];
static struct client *const a = &clients[0];
static struct client *const b = &clients[1];
static struct client *const light = &clients[2];
static struct client *const remote = &clients[3];

static void on_resume(void *arg)
{
    ((struct client *)arg)->resumed++;
}

static void on_granted(struct budget_reservation *reservation)
{
    container_of(reservation, struct client, reservation)->granted++;
}

static void on_crowd_granted(struct budget_reservation *reservation)
{
    (void)reservation;
}

static void hold(struct client *c, enum budget_kind kind, size_t bytes)
{
    budget_charge(c->account, kind, &c->charged[kind], bytes);
}

static bool reserve(struct client *c, size_t bytes)
{
    return budget_reserve(c->account, &c->reservation, bytes, on_granted);
}

static int open_budget(void **state)
{
    (void)state;
    budget_init(&budget, 2 * PART, 2);
    for (struct client *c = clients; c < clients + CLIENTS; c++) {
        *c = (struct client){
            .account = budget_account_new(&budget.parts[c == remote])};
        c->account->resume = on_resume;
        c->account->resume_arg = c;
    }
    return 0;
}

/* Whatever state a test ends in, closing its clients leaves nothing. */
static int close_budget(void **state)
{
    (void)state;
    for (struct client *c = clients; c < clients + CLIENTS; c++) {
        budget_stop_reading(c->account);
        budget_release(&c->reservation);
        for (int kind = 0; kind < BUDGET_KINDS; kind++)
            hold(c, (enum budget_kind)kind, 0);
        budget_account_unref(c->account);
    }
    for (int kind = 0; kind < BUDGET_KINDS; kind++) {
        assert_int_equal(budget_used(&budget, (enum budget_kind)kind), 0);
        assert_int_equal(budget.parts[0].holders_n[kind], 0);
    }
    assert_int_equal(budget_throttled(&budget), 0);
    assert_false(budget_needs_ticks(&budget.parts[0]));
    budget_close(&budget);
    return 0;
}

static void test_default_follows_the_memory(void **state)
{
    (void)state;
    assert_int_equal(budget_default(100 * MB), 32 * MB);
    assert_int_equal(budget_default(1024 * MB), 128 * MB);
    assert_int_equal(budget_default(UINT64_MAX), 256 * MB);
}

static void test_only_heavy_accounts_are_throttled(void **state)
{
    (void)state;
    hold(a, BUDGET_EXECUTING, PART / 4);
    assert_true(budget_may_read(a->account));
    hold(light, BUDGET_EXECUTING, 100 * KB);
    assert_false(budget_may_read(a->account));
    assert_true(budget_may_read(light->account));
    assert_int_equal(budget_throttled(&budget), 1);

    hold(a, BUDGET_EXECUTING, PART / 4 - KB);
    assert_int_equal(a->resumed, 0);
    hold(a, BUDGET_EXECUTING, PART / 8);
    assert_int_equal(a->resumed, 1);
    assert_true(budget_may_read(a->account));
}

static void test_lease_renewals_delay_throttling(void **state)
{
    (void)state;
    a->account->urgent_n = 1;
    hold(a, BUDGET_EXECUTING, PART / 2);
    assert_true(budget_may_read(a->account));
    hold(light, BUDGET_EXECUTING, BUDGET_SMALL_BYTES);
    assert_false(budget_may_read(a->account));
    assert_true(budget_may_read(light->account));
}

static void test_partial_requests_complete_in_turn(void **state)
{
    (void)state;
    hold(a, BUDGET_RECEIVING, PART / 4);
    hold(b, BUDGET_RECEIVING, PART / 4);
    assert_false(budget_may_read(a->account));
    assert_false(budget_may_read(b->account));
    assert_int_equal(a->resumed, 1);
    assert_true(budget_may_read(a->account));
    assert_int_equal(b->resumed, 0);

    hold(a, BUDGET_EXECUTING, MB);
    assert_true(budget_may_read(a->account));
    hold(a, BUDGET_RECEIVING, 0);
    assert_int_equal(b->resumed, 1);
    assert_true(budget_may_read(b->account));
}

static void test_stalled_client_loses_the_overdraft(void **state)
{
    (void)state;
    hold(a, BUDGET_RECEIVING, PART / 4);
    hold(b, BUDGET_RECEIVING, PART / 4);
    assert_false(budget_may_read(a->account));
    assert_false(budget_may_read(b->account));
    budget_tick(&budget.parts[0]);
    budget_tick(&budget.parts[0]);
    assert_int_equal(b->resumed, 1);

    /* So does one that disconnects. */
    assert_false(budget_may_read(a->account));
    budget_stop_reading(b->account);
    assert_int_equal(a->resumed, 2);
}

static void test_all_resume_when_the_pressure_ends(void **state)
{
    (void)state;
    hold(a, BUDGET_RECEIVING, PART);
    hold(b, BUDGET_RECEIVING, PART / 5);
    hold(light, BUDGET_EXECUTING, 20 * KB);
    assert_false(budget_may_read(a->account));
    assert_false(budget_may_read(b->account));
    assert_false(budget_may_read(light->account));
    budget_tick(&budget.parts[0]);
    assert_int_equal(light->resumed, 0);

    hold(a, BUDGET_RECEIVING, 0);
    assert_true(budget_needs_ticks(&budget.parts[0]));
    budget_tick(&budget.parts[0]);
    assert_int_equal(b->resumed, 1);
    assert_int_equal(light->resumed, 1);
    assert_int_equal(budget_throttled(&budget), 0);
}

static void test_refusal_needs_a_full_budget(void **state)
{
    (void)state;
    hold(a, BUDGET_EXECUTING, PART + MB);
    hold(light, BUDGET_EXECUTING, MB);
    assert_false(budget_is_exceeded(a->account, BUDGET_EXECUTING));
    hold(remote, BUDGET_RECEIVING, PART);
    assert_true(budget_is_exceeded(a->account, BUDGET_EXECUTING));
    assert_false(budget_is_exceeded(light->account, BUDGET_EXECUTING));
}

static void test_unread_responses_fail_no_requests(void **state)
{
    (void)state;
    hold(a, BUDGET_EXECUTING, PART - MB);
    hold(b, BUDGET_SENDING, 10 * PART);
    assert_false(budget_is_exceeded(a->account, BUDGET_EXECUTING));
    assert_true(budget_is_exceeded(b->account, BUDGET_SENDING));
}

static void test_shared_buffer_counts_once(void **state)
{
    struct shared *event = shared_new(PART + MB);
    struct budget_buffer *buffers[2];
    size_t charged[2] = {0};
    size_t len = event->len;

    (void)state;
    for (int i = 0; i < 2; i++) {
        buffers[i] = budget_buffer_ref(clients[i].account->part, event);
        budget_charge_shared(clients[i].account, &charged[i], len);
    }
    shared_unref(event);
    assert_int_equal(budget_used(&budget, BUDGET_SENDING), len);
    assert_false(budget_is_exceeded(a->account, BUDGET_SENDING));
    /* Once the budget is full, the bytes count for each account that holds them. */
    hold(remote, BUDGET_SENDING, PART);
    assert_true(budget_is_exceeded(a->account, BUDGET_SENDING));
    hold(remote, BUDGET_SENDING, 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(budget_used(&budget, BUDGET_SENDING), len);
        budget_charge_shared(clients[i].account, &charged[i], 0);
        budget_buffer_unref(buffers[i]);
    }
    assert_int_equal(budget_used(&budget, BUDGET_SENDING), 0);
}

static void test_reservations_wait_in_fair_order(void **state)
{
    (void)state;
    assert_true(reserve(a, 3 * PART));
    assert_false(reserve(b, PART));
    assert_false(reserve(light, MB));
    assert_true(reserve(remote, MB));
    hold(a, BUDGET_EXECUTING, PART / 2);
    budget_release(&a->reservation);
    assert_int_equal(light->granted, 1);
    assert_true(budget_is_queued(&b->reservation));

    hold(a, BUDGET_EXECUTING, 0);
    assert_int_equal(b->granted, 1);
    /* This one is still queued when its client closes. */
    assert_false(reserve(a, MB));
}

static void tick_for(unsigned ms)
{
    for (unsigned i = 0; i < ms / BUDGET_TICK_MS; i++)
        budget_tick(&budget.parts[0]);
}

static void test_slow_sender_holds_what_it_has_sent(void **state)
{
    (void)state;
    assert_true(reserve(a, PART));
    budget_progress(&a->reservation, 40 * KB);
    assert_int_equal(budget_credit(&a->reservation), 640 * KB);
    assert_false(reserve(light, MB));
    assert_int_equal(budget_credit(&a->reservation), 160 * KB);
    tick_for(500);
    assert_int_equal(light->granted, 1);
    assert_int_equal(a->account->bytes[BUDGET_RESERVED], 40 * KB);
    budget_progress(&a->reservation, 50 * KB);
    assert_int_equal(a->account->bytes[BUDGET_RESERVED], 50 * KB);
}

static void test_prompt_sender_keeps_its_reservation(void **state)
{
    (void)state;
    assert_true(reserve(a, PART));
    for (size_t sent = MB; sent < PART; sent += MB) {
        budget_progress(&a->reservation, sent);
        tick_for(100);
        assert_int_equal(a->account->bytes[BUDGET_RESERVED], PART);
    }
}

static void test_distant_sender_gets_more_time(void **state)
{
    (void)state;
    a->account->round_trip_ns = 300000000;
    assert_true(reserve(a, MB));
    tick_for(1200);
    assert_int_equal(a->account->bytes[BUDGET_RESERVED], MB);
    tick_for(100);
    assert_int_equal(a->account->bytes[BUDGET_RESERVED], 0);
}

/* Leaves a's message admitted, and b's stopped behind it. */
static void fill_with_slow_messages(void)
{
    assert_true(reserve(a, PART - MB));
    tick_for(500);
    assert_true(reserve(b, PART - MB));
    tick_for(500);
    budget_progress(&b->reservation, PART / 4);
    assert_false(budget_is_queued(&b->reservation));
    budget_progress(&a->reservation, PART / 2);
    budget_progress(&b->reservation, PART / 4 + 1);
    assert_false(budget_is_queued(&a->reservation));
    assert_true(budget_is_queued(&b->reservation));
}

static void test_slow_messages_complete_in_turn(void **state)
{
    (void)state;
    fill_with_slow_messages();
    assert_true(reserve(light, MB));
    assert_int_equal(b->granted, 0);
    budget_release(&a->reservation);
    assert_int_equal(b->granted, 1);
    assert_int_equal(budget_credit(&b->reservation), PART - MB - PART / 4 - 1);
}

static void test_stall_needs_a_victim(void **state)
{
    (void)state;
    assert_true(reserve(a, PART));
    for (int i = 0; i < 2 * BUDGET_STALL_CHECKS; i++)
        assert_false(budget_is_stalled(a->account, 0));
    budget_release(&a->reservation);
    fill_with_slow_messages();
    for (int i = 0; i < 2 * BUDGET_STALL_CHECKS; i++)
        assert_false(budget_is_stalled(a->account, BUDGET_STALL_LOW_BYTES));
    for (int i = 1; i <= BUDGET_STALL_CHECKS; i++) {
        assert_int_equal(budget_is_stalled(a->account, 100),
                         i == BUDGET_STALL_CHECKS);
        assert_false(budget_is_stalled(b->account, 0));
    }
}

static void test_crowd_of_slow_messages_leaves_the_queue(void **state)
{
    struct budget_reservation crowd[40] = {0};

    (void)state;
    for (int i = 0; i < 40; i++)
        (void)budget_reserve(a->account, &crowd[i], PART / 6, on_crowd_granted);
    (void)reserve(b, PART / 6);
    tick_for(1500);
    assert_int_equal(budget.parts[0].lengths[BUDGET_QUEUED], 0);
    /* A client that arrived with the crowd, and one that arrives later. */
    (void)reserve(light, PART / 6);
    tick_for(1000);
    assert_false(budget_is_queued(&b->reservation));
    assert_false(budget_is_queued(&light->reservation));
    for (int i = 0; i < 40; i++)
        budget_release(&crowd[i]);
}

static void test_wide_windows_need_free_memory(void **state)
{
    struct budget_part *part = &budget.parts[0];
    struct budget_window windows[2] = {0};

    (void)state;
    assert_true(budget_set_window(part, &windows[0], PART / 8));
    assert_false(budget_set_window(part, &windows[1], KB));
    assert_true(budget_set_window(part, &windows[0], KB));
    hold(a, BUDGET_EXECUTING, PART / 2);
    assert_false(budget_set_window(part, &windows[1], KB));
    hold(a, BUDGET_EXECUTING, 0);
    assert_true(budget_set_window(part, &windows[1], KB));
    assert_true(budget_set_window(part, &windows[0], KB));
    assert_ptr_equal(list_first(&part->windows), &windows[1].link);
    for (int i = 0; i < 2; i++)
        assert_true(budget_set_window(part, &windows[i], 0));
}

static void test_slow_reader_is_not_stalled(void **state)
{
    (void)state;
    hold(a, BUDGET_SENDING, 3 * PART);
    for (int i = 0; i < 2 * BUDGET_STALL_CHECKS; i++)
        assert_false(budget_is_stalled(a->account, 25 * KB));
    for (int i = 1; i <= BUDGET_STALL_CHECKS; i++)
        assert_int_equal(budget_is_stalled(a->account, 100),
                         i == BUDGET_STALL_CHECKS);
}

static void test_throttled_account_is_not_stalled(void **state)
{
    (void)state;
    hold(a, BUDGET_RECEIVING, 3 * PART);
    hold(a, BUDGET_EXECUTING, MB);
    assert_false(budget_may_read(a->account));
    for (int i = 0; i < 2 * BUDGET_STALL_CHECKS; i++)
        assert_false(budget_is_stalled(a->account, 0));
}

#define TEST(test)                                                             \
    cmocka_unit_test_setup_teardown(test, open_budget, close_budget)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_default_follows_the_memory),
        TEST(test_only_heavy_accounts_are_throttled),
        TEST(test_lease_renewals_delay_throttling),
        TEST(test_partial_requests_complete_in_turn),
        TEST(test_stalled_client_loses_the_overdraft),
        TEST(test_all_resume_when_the_pressure_ends),
        TEST(test_refusal_needs_a_full_budget),
        TEST(test_unread_responses_fail_no_requests),
        TEST(test_shared_buffer_counts_once),
        TEST(test_reservations_wait_in_fair_order),
        TEST(test_slow_sender_holds_what_it_has_sent),
        TEST(test_prompt_sender_keeps_its_reservation),
        TEST(test_distant_sender_gets_more_time),
        TEST(test_slow_messages_complete_in_turn),
        TEST(test_stall_needs_a_victim),
        TEST(test_crowd_of_slow_messages_leaves_the_queue),
        TEST(test_wide_windows_need_free_memory),
        TEST(test_slow_reader_is_not_stalled),
        TEST(test_throttled_account_is_not_stalled),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
