/* The engine with hooks of the test's own: Raft and the log are real, what is
 * applied and the other members are the test. */
#include "node/engine/internal.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
/* After the standard ones it needs. */
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "stopped_clock.h"
#include "testing.h"
#include <cmocka.h>

#define SELF 1
#define OTHER 2
#define HOUR_NS UINT64_C(3600000000000)

struct bench {
    uv_loop_t loop;
    uv_timer_t limit;
    uint64_t deadline_ms;
    bool out_of_time;
    char dir[64];
    struct engine engine;

    bool full;            /* has no room */
    bool third_connected; /* for longer than OTHER */
    bool fails;           /* applying an entry is fatal */
    bool unfinished;      /* entries need more slices */
    bool refuses_entries; /* in the `may_apply` hook */
    unsigned apply_us;
    size_t applied;
    size_t batches;
    bool leads;
    size_t caught_up;
    size_t authorized;
    size_t fatal;
    bool ended;
    uint64_t installing; /* the snapshot's index */
    struct raft_message sent[256];
    size_t n_sent;
};

/* ---- hooks ---- */

static void on_send(void *arg, struct raft_message *messages, size_t n)
{
    struct bench *b = arg;

    for (size_t i = 0; i < n; i++) {
        assert_true(b->n_sent < 256);
        b->sent[b->n_sent++] = messages[i];
        messages[i] = (struct raft_message){0};
    }
}

static bool on_apply(void *arg, const struct raft_entry *entry, uint64_t now_ns)
{
    struct bench *b = arg;
    struct node_request *request = engine_waiting(&b->engine, entry);
    struct buf body = {0};

    (void)now_ns;
    if (b->unfinished)
        return false;
    if (b->fails) {
        engine_fail(&b->engine, "applying", "the test says so");
        return true;
    }
    /* A long backlog takes many slices. A sleep for each entry would time the
     * requests out on a busy machine. */
    if (b->apply_us > 0)
        usleep(b->apply_us);
    else if (b->applied % 100 == 99)
        usleep(1000);
    b->applied++;
    if (request == NULL)
        return true;
    buf_append(&body, "answer", 6);
    engine_respond(&b->engine, request, 0, &body);
    return true;
}

static void on_applied(void *arg)
{
    struct bench *b = arg;

    b->batches++;
}

static void on_idle(void *arg)
{
    (void)arg;
}

static void on_install(void *arg, const struct raft_snapshot *snapshot)
{
    struct bench *b = arg;

    b->installing = snapshot->index;
}

static void on_leads(void *arg, bool leads)
{
    struct bench *b = arg;

    assert_int_equal(b->leads, !leads);
    b->leads = leads;
}

static void on_caught_up(void *arg)
{
    struct bench *b = arg;

    b->caught_up++;
}

static bool on_may_lead(void *arg)
{
    (void)arg;
    return true;
}

static void on_tick(void *arg, uint64_t now_ns)
{
    (void)arg;
    (void)now_ns;
}

static bool on_runs_chorad(void *arg, uint64_t id)
{
    (void)arg;
    (void)id;
    return true;
}

static uint64_t on_active_since(void *arg, uint64_t id)
{
    const struct bench *b = arg;

    return id == OTHER ? 2 : b->third_connected;
}

static bool on_is_removed(void *arg, uint64_t id)
{
    (void)arg;
    return id == 99;
}

static uint64_t on_unflushed_bytes(void *arg)
{
    const struct bench *b = arg;

    return b->full ? UINT64_MAX : 0;
}

static void on_flush(void *arg)
{
    (void)arg;
}

static bool on_may_apply(void *arg, const struct raft_entry *entry)
{
    const struct bench *b = arg;

    (void)entry;
    return !b->refuses_entries;
}

static void on_authorize(void *arg, struct node_request *request)
{
    struct bench *b = arg;

    (void)request;
    b->authorized++;
}

static void on_fatal(void *arg, const char *why)
{
    struct bench *b = arg;

    assert_string_equal(why, "the test says so");
    b->fatal++;
}

static int on_adapt(void *arg, struct node_request *request)
{
    (void)arg;
    (void)request;
    return 0;
}

static const struct engine_hooks hooks = {
    .send = on_send,
    .may_apply = on_may_apply,
    .apply = on_apply,
    .applied = on_applied,
    .idle = on_idle,
    .install = on_install,
    .leads = on_leads,
    .caught_up = on_caught_up,
    .may_lead = on_may_lead,
    .tick = on_tick,
    .active_since = on_active_since,
    .runs_chorad = on_runs_chorad,
    .is_removed = on_is_removed,
    .unflushed_bytes = on_unflushed_bytes,
    .flush = on_flush,
    .authorize = on_authorize,
    .adapt = on_adapt,
    .fatal = on_fatal,
};

/* ---- the fixture ---- */

/* Ends a poll that has nothing to wait for: what is waited for may have been
 * the last that happens. */
static void on_limit(uv_timer_t *timer)
{
    struct bench *b = timer->data;

    b->out_of_time = uv_now(&b->loop) >= b->deadline_ms;
}

static void start_limit(struct bench *b, uint64_t ms)
{
    b->out_of_time = false;
    uv_update_time(&b->loop);
    b->deadline_ms = uv_now(&b->loop) + ms;
    (void)uv_timer_start(&b->limit, on_limit, 5, 5);
}

static void run_once(struct bench *b)
{
    if (stopped_clock_ns != 0)
        advance_clock(1);
    (void)uv_run(&b->loop, stopped_clock_ns != 0 ? UV_RUN_NOWAIT : UV_RUN_ONCE);
}

#define until(b, cond)                                                         \
    do {                                                                       \
        start_limit(b, TEST_WAIT_MS);                                          \
        while (!(cond) && !(b)->out_of_time)                                   \
            run_once(b);                                                       \
        assert_true(cond);                                                     \
    } while (0)

static void run_for(struct bench *b, uint64_t ms)
{
    start_limit(b, ms);
    while (!b->out_of_time)
        run_once(b);
}

static struct bench *open_bench(size_t voters)
{
    struct bench *b = mem_zalloc(sizeof(*b));
    struct engine *engine = &b->engine;
    struct wal_contents nothing = {0};
    struct wal_metadata metadata = {SELF, 1};
    struct errmsg msg;
    char wal[80];

    log_set_level(LOG_FATAL);
    (void)snprintf(b->dir, sizeof(b->dir), "/tmp/chorad-engine-XXXXXX");
    assert_non_null(mkdtemp(b->dir));
    (void)snprintf(wal, sizeof(wal), "%s/wal", b->dir);
    assert_int_equal(uv_loop_init(&b->loop), 0);
    assert_int_equal(uv_timer_init(&b->loop, &b->limit), 0);
    b->limit.data = b;
    engine->member_id = SELF;
    engine->flags =
        (struct module_flags){.heartbeat_ms = 50, .election_ms = 10000};
    assert_int_equal(engine_init(engine, &b->loop, &hooks, b, &msg), 0);
    for (size_t i = 1; i <= voters; i++)
        raft_ids_add(&engine->conf.voters, i);
    assert_int_equal(wal_create(&engine->wal, wal, NULL, &metadata, &msg), 0);
    assert_int_equal(engine_open_raft(engine, &nothing, 0, 0, 0, &msg), 0);
    assert_int_equal(wal_writer_start(&engine->writer, engine->wal, &msg), 0);
    engine_start(engine);
    return b;
}

static void on_ended(void *arg)
{
    struct bench *b = arg;

    b->ended = true;
}

static void close_bench(struct bench *b)
{
    struct errmsg msg;

    if (!b->engine.stopping)
        engine_stop(&b->engine);
    engine_detach(&b->engine, on_ended);
    until(b, b->ended);
    engine_shut(&b->engine);
    b->ended = false;
    engine_close_handles(&b->engine, on_ended);
    until(b, b->ended);
    engine_close(&b->engine);
    for (size_t i = 0; i < b->n_sent; i++)
        raft_message_close(&b->sent[i]);
    uv_close((uv_handle_t *)&b->limit, NULL);
    (void)uv_run(&b->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&b->loop), 0);
    assert_int_equal(file_remove_tree(b->dir, &msg), 0);
    free(b);
}

static int open_alone(void **state)
{
    struct bench *b = open_bench(1);

    until(b, b->caught_up > 0);
    *state = b;
    return 0;
}

static int open_of_three(void **state)
{
    /* After a stall the member would wait for its leader to confirm that it is
     * current, so the clock advances only with the loop. */
    stop_clock();
    *state = open_bench(3);
    return 0;
}

static int close_state(void **state)
{
    resume_clock();
    close_bench(*state);
    return 0;
}

/* ---- requests ---- */

struct call {
    struct node_request request;
    int answers;
};

static void on_done(struct node_request *request)
{
    container_of(request, struct call, request)->answers++;
}

static struct call put(void)
{
    return (struct call){.request = {.kind = REQUEST_PUT,
                                     .payload = bytes_of("\x0a\x01k", 3),
                                     .done = on_done}};
}

static void a_request_is_answered_by_who_applies_it(void **state)
{
    struct bench *b = *state;
    struct call call = put();
    size_t before = b->applied;

    engine_propose(&b->engine, &call.request);
    assert_int_equal(call.answers, 0);
    until(b, call.answers == 1);
    assert_int_equal(call.request.err, 0);
    assert_int_equal(call.request.body.len, 6);
    assert_int_equal(b->applied, before + 1);
    assert_true(call.request.queued_ns <= call.request.proposed_ns &&
                call.request.proposed_ns < call.request.synced_ns &&
                call.request.synced_ns <= call.request.committed_ns &&
                call.request.committed_ns <= call.request.applied_ns);
    buf_close(&call.request.body);
}

/* Without a store a restart has nothing else to go by. */
static void the_log_says_what_was_committed_before(void **state)
{
    struct bench *b = *state;
    struct wal_contents log;
    struct errmsg msg;
    uint64_t first = 0;
    char wal[80];

    for (int i = 0; i < 2; i++) {
        struct call call = put();

        first = b->engine.applied;
        engine_propose(&b->engine, &call.request);
        until(b, call.answers == 1);
        buf_close(&call.request.body);
    }
    (void)snprintf(wal, sizeof(wal), "%s/wal", b->dir);
    assert_int_equal(wal_read(wal, NULL, &log, &msg), 0);
    assert_int_equal(log.entry_count, b->engine.applied);
    assert_int_equal(log.hard_state.commit, first);
    wal_contents_close(&log);
}

/* So that heartbeats come in between. */
static void what_is_committed_together_is_applied_in_pieces(void **state)
{
    static char payload[1024];
    struct bench *b = *state;
    struct call *calls = mem_zalloc(2000 * sizeof(*calls));
    size_t all = b->applied + 2000;
    size_t most = 0;

    for (size_t i = 0; i < 2000; i++) {
        calls[i] = put();
        calls[i].request.payload = bytes_of(payload, sizeof(payload));
        engine_propose(&b->engine, &calls[i].request);
    }
    start_limit(b, TEST_WAIT_MS);
    while (b->applied < all && !b->out_of_time) {
        size_t before = b->applied;

        (void)uv_run(&b->loop, UV_RUN_ONCE);
        if (b->applied - before > most)
            most = b->applied - before;
    }
    assert_int_equal(b->applied, all);
    assert_in_range(most, 2, 600);
    until(b, calls[1999].answers == 1);
    for (size_t i = 0; i < 2000; i++)
        buf_close(&calls[i].request.body);
    free(calls);
}

/* However few bytes they are. */
static void what_takes_long_to_apply_leaves_room_for_others(void **state)
{
    struct bench *b = *state;
    struct call calls[100];
    size_t all = b->applied + 100;
    size_t most = 0;

    b->apply_us = 1000;
    for (int i = 0; i < 100; i++) {
        calls[i] = put();
        engine_propose(&b->engine, &calls[i].request);
    }
    start_limit(b, TEST_WAIT_MS);
    while (b->applied < all && !b->out_of_time) {
        size_t before = b->applied;

        (void)uv_run(&b->loop, UV_RUN_ONCE);
        if (b->applied - before > most)
            most = b->applied - before;
    }
    assert_int_equal(b->applied, all);
    assert_in_range(most, 1, 30);
    for (int i = 0; i < 100; i++) {
        assert_int_equal(calls[i].answers, 1);
        buf_close(&calls[i].request.body);
    }
}

static int tasks_run;

static void take_a_while(struct loop_task *task)
{
    (void)task;
    usleep(1000);
    tasks_run++;
}

static void tasks_are_run_in_pieces(void **state)
{
    struct bench *b = *state;
    struct loop_task tasks[100];
    int most = 0;

    tasks_run = 0;
    for (int i = 0; i < 100; i++) {
        tasks[i].run = take_a_while;
        engine_run(&b->engine, &tasks[i]);
    }
    start_limit(b, TEST_WAIT_MS);
    while (tasks_run < 100 && !b->out_of_time) {
        int before = tasks_run;

        (void)uv_run(&b->loop, UV_RUN_ONCE);
        if (tasks_run - before > most)
            most = tasks_run - before;
    }
    assert_int_equal(tasks_run, 100);
    assert_in_range(most, 1, 50);
}

/* More than a member may be behind: but it isn't behind, they only wait for their
 * turn. */
static void very_many_at_once_are_not_too_many(void **state)
{
    struct bench *b = *state;
    size_t n = 7000;
    struct call *calls = mem_zalloc(2 * n * sizeof(*calls));

    for (size_t i = 0; i < 2 * n; i++)
        calls[i] = put();
    for (size_t i = 0; i < n; i++)
        engine_propose(&b->engine, &calls[i].request);
    (void)uv_run(&b->loop, UV_RUN_NOWAIT);
    /* The others come while the log is synced. */
    usleep(300000);
    for (size_t i = n; i < 2 * n; i++)
        engine_propose(&b->engine, &calls[i].request);
    until(b, calls[2 * n - 1].answers == 1);
    for (size_t i = 0; i < 2 * n; i++) {
        assert_int_equal(calls[i].answers, 1);
        assert_int_equal(calls[i].request.err, 0);
        assert_true(calls[i].request.synced_ns > calls[i].request.proposed_ns);
        buf_close(&calls[i].request.body);
    }
    free(calls);
}

static void waits_while_there_is_no_room(void **state)
{
    struct bench *b = *state;
    struct call calls[3] = {put(), put(), put()};

    b->full = true;
    for (int i = 0; i < 3; i++)
        engine_propose(&b->engine, &calls[i].request);
    run_for(b, 50);
    assert_int_equal(calls[0].answers, 0);
    b->full = false;
    until(b, calls[2].answers == 1);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(calls[i].answers, 1);
        assert_int_equal(calls[i].request.err, 0);
        buf_close(&calls[i].request.body);
    }
}

static void what_another_term_decided_is_dropped(void **state)
{
    struct bench *b = *state;
    struct call call = put();

    engine_propose_in_term(&b->engine, &call.request, b->engine.term + 1);
    until(b, call.answers == 1);
    assert_int_equal(call.request.err, ERR_NOT_LEADER);
}

static void says_why_it_took_too_long(void **state)
{
    struct bench *b = *state;
    struct call held = put();

    engine_propose(&b->engine, &held.request);
    run_for(b, 30);
    engine_expire_requests(&b->engine, clock_mono_ns());
    assert_int_equal(held.answers, 0);
    engine_expire_requests(&b->engine, clock_mono_ns() + HOUR_NS);
    assert_int_equal(held.answers, 1);
    assert_int_equal(held.request.err, ERR_DEADLINE);
}

static void a_queued_request_times_out_during_apply(void **state)
{
    struct bench *b = *state;
    struct call calls[3] = {put(), put(), put()};
    uint64_t second_ns;

    b->unfinished = true;
    engine_propose(&b->engine, &calls[0].request);
    until(b, b->engine.applying);
    engine_propose(&b->engine, &calls[1].request);
    second_ns = calls[1].request.queued_ns;
    run_for(b, 30);
    engine_propose(&b->engine, &calls[2].request);
    assert_int_equal(calls[1].answers, 0);
    engine_expire_requests(&b->engine,
                           second_ns + engine_timeout_ns(&b->engine));
    assert_int_equal(calls[1].answers, 1);
    assert_int_equal(calls[1].request.err, ERR_TIMEOUT);

    b->unfinished = false;
    until(b, calls[2].answers == 1);
    assert_int_equal(calls[2].request.err, 0);
    buf_close(&calls[2].request.body);
}

static void a_stop_answers_all(void **state)
{
    struct bench *b = *state;
    struct call call = put();

    engine_propose(&b->engine, &call.request);
    engine_stop(&b->engine);
    assert_int_equal(call.request.err, ERR_STOPPED);
    assert_int_equal(call.answers, 1);
}

static void fails_once_and_takes_nothing_more(void **state)
{
    struct bench *b = *state;
    struct call call = put();

    engine_fail(&b->engine, "testing", "the test says so");
    engine_fail(&b->engine, "testing", "another reason");
    assert_int_equal(b->fatal, 1);
    engine_propose(&b->engine, &call.request);
    until(b, call.answers == 1);
    assert_int_equal(call.request.err, ERR_STOPPED);
}

static void a_failed_entry_does_not_count_as_applied(void **state)
{
    struct bench *b = *state;
    struct call call = put();
    uint64_t applied;

    until(b, b->engine.applied > 0);
    applied = b->engine.applied;
    b->fails = true;
    engine_propose(&b->engine, &call.request);
    until(b, b->fatal == 1);
    engine_stop(&b->engine);
    assert_int_equal(b->engine.applied, applied);
}

/* ---- the others ---- */

static struct raft_message message(const struct bench *b,
                                   enum raft_message_type type)
{
    return (struct raft_message){
        .type = type, .from = OTHER, .to = SELF, .term = b->engine.term};
}

static void hear(struct bench *b, const struct raft_message *m)
{
    assert_null(engine_receive(&b->engine, m));
    engine_pump(&b->engine);
}

/* The last message of that type that went to OTHER. */
static const struct raft_message *said(const struct bench *b,
                                       enum raft_message_type type)
{
    for (size_t i = b->n_sent; i-- > 0;)
        if (b->sent[i].type == type && b->sent[i].to == OTHER)
            return &b->sent[i];
    return NULL;
}

static void forget_sent(struct bench *b)
{
    for (size_t i = 0; i < b->n_sent; i++)
        raft_message_close(&b->sent[i]);
    b->n_sent = 0;
}

static void lead(struct bench *b)
{
    struct raft_message vote;
    struct raft_message ack;

    /* At once, and for long: a busy machine mustn't end its term. */
    raft_campaign(b->engine.raft);
    engine_pump(&b->engine);
    until(b, said(b, RAFT_MSG_VOTE) != NULL);
    vote = message(b, RAFT_MSG_VOTE_RESP);
    hear(b, &vote);
    until(b, b->leads && said(b, RAFT_MSG_APP) != NULL);
    ack = message(b, RAFT_MSG_APP_RESP);
    ack.index = raft_last_index(b->engine.raft);
    hear(b, &ack);
    until(b, b->caught_up > 0);
}

static void on_passed(struct node_barrier *barrier)
{
    barrier->index = UINT64_MAX; /* seen */
}

static void a_read_asks_whether_it_leads_still(void **state)
{
    struct bench *b = *state;
    struct node_barrier barrier = {.done = on_passed};
    struct raft_message answer;

    lead(b);
    assert_false(engine_reads_free(&b->engine));
    forget_sent(b);
    engine_barrier(&b->engine, &barrier);
    until(b, said(b, RAFT_MSG_HEARTBEAT) != NULL &&
                 said(b, RAFT_MSG_HEARTBEAT)->context != NULL);
    assert_int_not_equal(barrier.index, UINT64_MAX);
    answer = message(b, RAFT_MSG_HEARTBEAT_RESP);
    answer.context = said(b, RAFT_MSG_HEARTBEAT)->context;
    hear(b, &answer);
    assert_int_equal(barrier.index, UINT64_MAX);
    assert_int_equal(barrier.err, 0);
}

static void reads_are_free_for_one_alone(void **state)
{
    struct bench *b = *state;
    struct node_barrier barrier = {.done = on_passed, .err = -1};

    until(b, engine_reads_free(&b->engine));
    engine_barrier(&b->engine, &barrier);
    assert_int_equal(barrier.index, UINT64_MAX);
    assert_int_equal(barrier.err, 0);
    barrier.index = 0;
    engine_await_index(&b->engine, &barrier, b->engine.applied + 1);
    run_for(b, 20);
    engine_expire_barriers(&b->engine, clock_mono_ns() + HOUR_NS);
    assert_int_equal(barrier.err, ERR_TIMEOUT);
}

static void only_so_many_await_an_index(void **state)
{
    struct bench *b = *state;
    struct node_barrier *barriers = mem_zalloc(2000 * sizeof(*barriers));
    int refused = 0;

    for (int i = 0; i < 2000; i++) {
        barriers[i] = (struct node_barrier){.done = on_passed};
        engine_await_index(&b->engine, &barriers[i], b->engine.applied + 100);
    }
    until(b, b->engine.reads.awaiting == 1000);
    for (int i = 0; i < 2000; i++)
        refused += barriers[i].err == ERR_TIMEOUT;
    assert_int_equal(refused, 1000);
    engine_expire_barriers(&b->engine, clock_mono_ns() + HOUR_NS);
    assert_int_equal(b->engine.reads.awaiting, 0);
    free(barriers);
}

static void refuses_what_no_member_says(void **state)
{
    struct bench *b = *state;
    struct raft_entry entry = {.data = (const uint8_t *)"abc", .len = 3};
    struct raft_message m = message(b, RAFT_MSG_PROP);

    m.term = 0;
    m.entries = &entry;
    m.entry_count = 1;
    assert_string_equal(engine_refusal(&b->engine, &m), "no-request");
    assert_string_equal(engine_receive(&b->engine, &m), "no-request");
    entry.type = RAFT_ENTRY_CONF_CHANGE;
    assert_string_equal(engine_receive(&b->engine, &m),
                        "no-configuration-change");
}

/* What it said as the leader may come when it is none, and no member. */
static void ignores_who_was_removed(void **state)
{
    struct bench *b = *state;
    struct raft_message m = message(b, RAFT_MSG_TIMEOUT_NOW);

    m.term++;
    m.from = 98;
    assert_string_equal(engine_receive(&b->engine, &m), "stranger");
    m.from = 99;
    assert_null(engine_receive(&b->engine, &m));
}

/* A proposal that came before there was anybody to take it. */
static void keeps_what_it_can_not_take_yet(void **state)
{
    struct bench *b = *state;
    struct raft_entry entry = {.data = (const uint8_t *)"", .len = 0};
    struct raft_message m = message(b, RAFT_MSG_PROP);
    size_t before;

    m.term = 0;
    m.entries = &entry;
    m.entry_count = 1;
    hear(b, &m);
    assert_non_null(b->engine.deferred.first);
    before = raft_last_index(b->engine.raft);
    lead(b);
    until(b, b->engine.deferred.first == NULL);
    assert_true(raft_last_index(b->engine.raft) > before + 1);
    /* Longer than its sender waits: nothing is left. */
    engine_expire_deferred(&b->engine, UINT64_MAX);
    assert_int_equal(b->engine.deferred.bytes, 0);
}

static void on_transferred(struct node_transfer *transfer)
{
    transfer->to = 0;
}

static void hands_leadership_on(void **state)
{
    struct bench *b = *state;
    struct node_transfer transfer = {.to = OTHER, .done = on_transferred};
    struct raft_message beat;

    engine_move_leader(&b->engine, &transfer);
    assert_int_equal(transfer.err, ERR_NOT_LEADER);
    lead(b);
    transfer.to = 7;
    engine_move_leader(&b->engine, &transfer);
    assert_int_equal(transfer.err, ERR_BAD_TRANSFEREE);
    engine_hand_over(&b->engine, &transfer); /* to the only one it reaches */
    assert_int_equal(transfer.to, OTHER);
    until(b, said(b, RAFT_MSG_TIMEOUT_NOW) != NULL);
    beat = message(b, RAFT_MSG_HEARTBEAT);
    beat.term++;
    hear(b, &beat);
    assert_int_equal(transfer.to, 0);
    assert_int_equal(transfer.err, 0);
    assert_false(b->leads);
    assert_false(engine_is_fresh(&b->engine)); /* of a leader it hardly knows */
}

static void hands_over_to_the_longest_log(void **state)
{
    struct bench *b = *state;
    static struct node_transfer transfer = {.done = on_transferred};

    lead(b);
    b->third_connected = true;
    engine_hand_over(&b->engine, &transfer);
    assert_int_equal(transfer.to, OTHER);
}

/* Leads with two followers that have just reported. OTHER is current. Member 3 has no
 * entries, and has been dialed. */
static void lead_with_lagging_third(struct bench *b)
{
    struct engine *engine = &b->engine;

    lead(b);
    until(b, engine->applied > 0);
    b->third_connected = true;
    engine->priority.checked_commit = engine->applied;
    for (uint64_t i = 0; i < 2; i++)
        engine->reports[i] =
            (struct follower_report){.id = OTHER + i,
                                     .at_ns = engine->freshness.last_tick_ns,
                                     .priority = 1,
                                     .dialed_by = 3};
    engine_note_link(engine, 3, 1, true);
}

static void a_current_transferee_outranks_a_reachable_one(void **state)
{
    struct bench *b = *state;

    lead_with_lagging_third(b);
    assert_int_equal(engine_choose_transferee(&b->engine, NULL), OTHER);
    b->engine.priority.checked_commit = 0;
    assert_int_equal(engine_choose_transferee(&b->engine, NULL), 3);
}

static void a_lagging_follower_does_not_hide_the_backlog(void **state)
{
    struct bench *b = *state;

    lead_with_lagging_third(b);
    b->engine.reports[0].unflushed_bytes = 1000;
    engine_update_backlog(&b->engine);
    assert_int_equal(engine_quorum_backlog_bytes(&b->engine), 1000);
    b->engine.priority.checked_commit = 0;
    engine_update_backlog(&b->engine);
    assert_int_equal(engine_quorum_backlog_bytes(&b->engine), 0);
}

/* All that comes behind it waits, and goes on where it ends. */
static void a_snapshot_takes_the_place_of_all(void **state)
{
    struct bench *b = *state;
    struct raft_entry entry = {.term = 1, .index = 101};
    struct raft_message snap = message(b, RAFT_MSG_SNAP);
    struct raft_message app = message(b, RAFT_MSG_APP);

    snap.term = app.term = b->engine.term + 1;
    snap.snapshot = raft_snapshot_new(100, 1, &b->engine.conf, NULL);
    hear(b, &snap);
    until(b, b->installing == 100);
    assert_true(b->engine.replacing);
    app.index = 100;
    app.log_term = 1;
    app.commit = 101;
    app.entries = &entry;
    app.entry_count = 1;
    hear(b, &app);
    run_for(b, 30);
    assert_int_equal(b->applied, 0);

    engine_jump(&b->engine, snap.snapshot, 100, 1);
    engine_installed(&b->engine, false);
    raft_snapshot_unref(snap.snapshot);
    assert_false(b->engine.replacing);
    until(b, b->applied == 1);
    assert_int_equal(b->engine.applied, 101);
}

/* ---- a leader that has died ---- */

static size_t count_said(const struct bench *b, enum raft_message_type type)
{
    size_t n = 0;

    for (size_t i = 0; i < b->n_sent; i++)
        n += b->sent[i].type == type && b->sent[i].to == OTHER;
    return n;
}

static void follow(struct bench *b, uint64_t leader)
{
    struct raft_message beat = message(b, RAFT_MSG_HEARTBEAT);

    beat.from = leader;
    beat.term = 1;
    hear(b, &beat);
    assert_int_equal(b->engine.leader, leader);
}

/* Whether a third one that wants to lead is given this member's pre-vote. */
static bool gives_pre_vote(struct bench *b)
{
    struct raft_message ask = message(b, RAFT_MSG_PRE_VOTE);
    size_t before = count_said(b, RAFT_MSG_PRE_VOTE_RESP);

    ask.term = b->engine.term + 1;
    hear(b, &ask);
    run_for(b, 20);
    return count_said(b, RAFT_MSG_PRE_VOTE_RESP) > before;
}

static void asks_at_once_where_the_leader_died(void **state)
{
    struct bench *b = *state;

    follow(b, 3);
    assert_false(gives_pre_vote(b));
    engine_died(&b->engine, OTHER);
    assert_false(gives_pre_vote(b));
    assert_int_equal(b->engine.leader, 3);
    engine_died(&b->engine, 3);
    assert_true(gives_pre_vote(b));
    until(b, said(b, RAFT_MSG_PRE_VOTE) != NULL);
    /* Nobody answers: after a few times it is the election timeout's turn, and
     * nothing has changed. */
    run_for(b, 500);
    assert_int_equal(count_said(b, RAFT_MSG_PRE_VOTE), 4);
    assert_int_equal(count_said(b, RAFT_MSG_VOTE), 0);
    assert_int_equal(b->engine.term, 1);
}

static void campaigns_while_applying_waits(void **state)
{
    struct bench *b = *state;
    struct raft_entry entry = {.term = 1, .index = 1};
    struct raft_message append = message(b, RAFT_MSG_APP);

    b->refuses_entries = true;
    append.term = 1;
    append.entries = &entry;
    append.entry_count = 1;
    append.commit = 1;
    hear(b, &append);
    until(b, b->engine.apply_waits);
    engine_died(&b->engine, OTHER);
    until(b, said(b, RAFT_MSG_PRE_VOTE) != NULL);
    assert_int_equal(b->applied, 0);
}

static void a_leader_that_is_heard_again_stays(void **state)
{
    struct bench *b = *state;

    follow(b, 3);
    engine_died(&b->engine, 3);
    follow(b, 3);
    assert_false(gives_pre_vote(b));
    run_for(b, 300);
    assert_null(said(b, RAFT_MSG_PRE_VOTE));
}

static void check_availability_for(struct bench *b, unsigned ticks)
{
    for (unsigned i = 0; i < ticks; i++)
        engine_check_availability(&b->engine);
}

static void assert_leader_streams_end_after(struct bench *b, unsigned ticks)
{
    const struct engine_status *status = &b->engine.status;

    engine_pump(&b->engine);
    assert_int_equal(b->engine.leader, RAFT_NONE);
    check_availability_for(b, ticks - 1);
    assert_false(status->has_lost_leader);
    assert_int_equal(status->outage, NODE_OUTAGE_SHORT);
    check_availability_for(b, 1);
    assert_true(status->has_lost_leader);
    assert_int_equal(status->outage, NODE_OUTAGE_LEADER_LOST);
}

/* The leader is lost before the member's next tick or read barrier. */
static void an_election_restarts_the_leaderless_time(void **state)
{
    struct bench *b = *state;
    unsigned timeout = engine_election_ticks(&b->engine);

    check_availability_for(b, timeout * 3 / 2);
    follow(b, 3);
    raft_forget_leader(b->engine.raft);
    assert_leader_streams_end_after(b, timeout * 5 / 2);
}

static void a_leader_exit_does_not_shorten_streams(void **state)
{
    struct bench *b = *state;

    follow(b, 3);
    engine_died(&b->engine, 3);
    assert_leader_streams_end_after(b, 4 * engine_election_ticks(&b->engine));
}

static void an_earlier_exit_does_not_prolong_streams(void **state)
{
    struct bench *b = *state;
    unsigned timeout = engine_election_ticks(&b->engine);

    follow(b, 3);
    engine_died(&b->engine, 3);
    follow(b, 3);
    raft_forget_leader(b->engine.raft);
    assert_leader_streams_end_after(b, timeout * 5 / 2);
}

/* ---- what was lost with a leader ---- */

/* OTHER leads, and this member has all that it had to know. */
static void follow_other(struct bench *b)
{
    struct raft_message answer = message(b, RAFT_MSG_READ_INDEX_RESP);
    const struct raft_message *ask;

    follow(b, OTHER);
    until(b, said(b, RAFT_MSG_READ_INDEX) != NULL);
    ask = said(b, RAFT_MSG_READ_INDEX);
    answer.term = 1;
    answer.entries = ask->entries;
    answer.entry_count = 1;
    hear(b, &answer);
    until(b, engine_is_fresh(&b->engine));
}

static void check_stage_at(struct bench *b, uint64_t since_startup_ns)
{
    engine_check_stage(&b->engine,
                       b->engine.leadership.opened_ns + since_startup_ns);
}

static void pass_two_election_timeouts(struct bench *b)
{
    for (unsigned i = 0; i < 2 * engine_election_ticks(&b->engine); i++)
        check_stage_at(b, 0);
}

static void only_a_barrier_ends_the_startup(void **state)
{
    struct bench *b = *state;

    check_stage_at(b, 0);
    assert_int_equal(b->engine.status.stage, NODE_STARTING);
    pass_two_election_timeouts(b);
    assert_int_equal(b->engine.status.stage, NODE_LEADERLESS);
    follow(b, OTHER);
    assert_int_equal(b->engine.status.stage, NODE_STARTING);
    pass_two_election_timeouts(b);
    check_stage_at(b, HOUR_NS);
    assert_int_equal(b->engine.status.stage, NODE_LAGGING);
    follow_other(b);
    check_stage_at(b, HOUR_NS);
    assert_int_equal(b->engine.status.stage, NODE_SERVING);
}

static void nothing_is_served_before_the_wal_is_applied(void **state)
{
    struct bench *b = *state;

    b->engine.first_barrier.wal_commit = 1;
    pass_two_election_timeouts(b);
    check_stage_at(b, HOUR_NS);
    assert_int_equal(b->engine.status.stage, NODE_STARTING);
}

static void the_only_voter_waits_for_its_election(void **state)
{
    struct bench *b = open_bench(1);

    (void)state;
    pass_two_election_timeouts(b);
    assert_int_equal(b->engine.status.stage, NODE_STARTING);
    until(b, b->engine.status.stage == NODE_SERVING);
    close_bench(b);
}

/* OTHER has an entry in that term, and it is committed. */
static void commit(struct bench *b, uint64_t term, const struct raft_entry *of)
{
    struct raft_message app = message(b, RAFT_MSG_APP);
    struct raft_entry entry = {0};

    if (of != NULL)
        entry = *of;
    entry.term = term;
    entry.index = b->engine.applied + 1;
    app.term = term;
    app.index = b->engine.applied;
    app.log_term = b->engine.applied_term;
    app.commit = entry.index;
    app.entries = &entry;
    app.entry_count = 1;
    hear(b, &app);
    until(b, b->engine.applied == entry.index);
}

static void what_was_lost_with_a_leader_is_proposed_again(void **state)
{
    struct bench *b = *state;
    struct call call = put();

    follow_other(b);
    engine_propose(&b->engine, &call.request);
    until(b, said(b, RAFT_MSG_PROP) != NULL);
    assert_int_equal(said(b, RAFT_MSG_PROP)->term, 1);
    commit(b, 1, NULL); /* it may be in the log behind this */
    run_for(b, 120);
    assert_int_equal(count_said(b, RAFT_MSG_PROP), 1);

    commit(b, 2, NULL); /* no more */
    until(b, count_said(b, RAFT_MSG_PROP) == 2);
    assert_int_equal(said(b, RAFT_MSG_PROP)->term, 2);
    commit(b, 2, &said(b, RAFT_MSG_PROP)->entries[0]);
    assert_int_equal(call.answers, 1);
    assert_int_equal(call.request.err, 0);
    buf_close(&call.request.body);
    commit(b, 3, NULL);
    run_for(b, 120);
    assert_int_equal(count_said(b, RAFT_MSG_PROP), 2);
}

/* It may hold the request. */
static void heartbeats_pass_a_half_applied_entry(void **state)
{
    struct bench *b = *state;
    struct raft_message beat = message(b, RAFT_MSG_HEARTBEAT);
    struct raft_message snap = message(b, RAFT_MSG_SNAP);
    struct raft_message app = message(b, RAFT_MSG_APP);
    struct raft_entry entries[] = {{.term = 1, .index = 1},
                                   {.term = 1, .index = 2}};

    b->unfinished = true;
    app.term = beat.term = snap.term = 1;
    app.entries = entries;
    app.entry_count = 2;
    app.commit = 2;
    hear(b, &app);
    until(b, b->engine.applying);
    hear(b, &beat);
    until(b, said(b, RAFT_MSG_HEARTBEAT_RESP) != NULL);
    snap.snapshot = raft_snapshot_new(100, 1, &b->engine.conf, NULL);
    hear(b, &snap);
    assert_false(b->engine.replacing);
    assert_int_equal(b->engine.applied, 0);

    b->unfinished = false;
    until(b, b->engine.applied == 2);
    assert_int_equal(b->applied, 2);
    assert_false(b->engine.applying);
    raft_snapshot_unref(snap.snapshot);
}

static void behind_a_snapshot_nothing_is_proposed_again(void **state)
{
    struct bench *b = *state;
    struct call call = put();

    follow_other(b);
    engine_propose(&b->engine, &call.request);
    until(b, said(b, RAFT_MSG_PROP) != NULL);
    engine_forget_terms(&b->engine);
    commit(b, 2, NULL);
    run_for(b, 120);
    assert_int_equal(count_said(b, RAFT_MSG_PROP), 1);
    assert_int_equal(call.answers, 0);
    engine_expire_requests(&b->engine, clock_mono_ns() + HOUR_NS);
    assert_int_equal(call.answers, 1);
}

/* ---- tasks ---- */

static void on_run(struct loop_task *task)
{
    task->run = NULL;
}

static void on_worked(struct node_work *work)
{
    work->run = NULL;
}

static void on_work(struct node_work *work)
{
    (void)work;
}

static void runs_tasks_and_work(void **state)
{
    struct bench *b = *state;
    struct loop_task task = {.run = on_run};
    struct node_work work = {.run = on_work, .done = on_worked};
    Etcdserverpb__PutRequest req = ETCDSERVERPB__PUT_REQUEST__INIT;
    size_t before = b->applied;

    engine_run(&b->engine, &task);
    engine_work(&b->engine, &work);
    assert_true(engine_is_held(&b->engine));
    until(b, task.run == NULL && work.run == NULL);
    engine_propose_internal(&b->engine, REQUEST_PUT, &req.base, 0);
    assert_int_equal(b->authorized, 1);
    until(b, b->applied > before);
}

static int fail_with_thread_name(struct engine_thread *thread,
                                 struct errmsg *msg)
{
    (void)thread;
    (void)pthread_getname_np(pthread_self(), msg->text, sizeof(msg->text));
    return ERR_IO;
}

static void on_thread_done(struct engine_thread *thread)
{
    assert_false(thread->running);
    thread->run = NULL;
}

static void a_thread_holds_the_engine_until_it_is_done(void **state)
{
    struct bench *b = *state;
    struct engine_thread thread = {
        .name = "job", .run = fail_with_thread_name, .done = on_thread_done};

    engine_start_thread(&b->engine, &thread);
    assert_true(thread.running);
    assert_true(engine_is_held(&b->engine));
    until(b, thread.run == NULL);
    assert_false(engine_is_held(&b->engine));
    assert_int_equal(thread.err, ERR_IO);
    assert_string_equal(thread.msg.text, "job");
}

struct slow_work {
    struct node_work work;
    sem_t *go;
    atomic_uint *running;
};

static void on_slow_work(struct node_work *work)
{
    const struct slow_work *w = container_of(work, struct slow_work, work);

    assert_int_equal(atomic_fetch_add(w->running, 1), 0);
    assert_int_equal(sem_wait(w->go), 0);
    atomic_fetch_sub(w->running, 1);
}

/* More of them than the pool has threads. */
static void slow_work_leaves_room_for_others(void **state)
{
    struct bench *b = *state;
    struct node_work quick = {.run = on_work, .done = on_worked};
    struct slow_work slow[8];
    atomic_uint running = 0;
    sem_t go;

    assert_int_equal(sem_init(&go, 0, 0), 0);
    for (int i = 0; i < 8; i++) {
        slow[i] = (struct slow_work){.work = {.run = on_slow_work,
                                              .done = on_worked,
                                              .queue = NODE_QUEUE_STORE},
                                     .go = &go,
                                     .running = &running};
        engine_work(&b->engine, &slow[i].work);
    }
    engine_work(&b->engine, &quick);
    until(b, quick.run == NULL);
    assert_non_null(slow[0].work.run);
    for (int i = 0; i < 8; i++)
        assert_int_equal(sem_post(&go), 0);
    until(b, !engine_is_held(&b->engine));
    assert_null(slow[7].work.run);
    assert_int_equal(sem_destroy(&go), 0);
}

static void on_blocked_work(struct node_work *work)
{
    (void)sem_wait(container_of(work, struct slow_work, work)->go);
}

/* All other queues are blocked, each with more work than the pool has threads. */
static void snapshot_install_waits_for_no_other_queue(void **state)
{
    static const enum node_queue others[] = {
        NODE_QUEUE_CLIENT, NODE_QUEUE_STORE, NODE_QUEUE_CLEANUP};
    struct bench *b = *state;
    struct node_work install = {
        .run = on_work, .done = on_worked, .queue = NODE_QUEUE_INSTALL};
    struct slow_work blocked[48];
    sem_t go;

    assert_int_equal(sem_init(&go, 0, 0), 0);
    for (int i = 0; i < 48; i++) {
        blocked[i] = (struct slow_work){.work = {.run = on_blocked_work,
                                                 .done = on_worked,
                                                 .queue = others[i % 3]},
                                        .go = &go};
        engine_work(&b->engine, &blocked[i].work);
    }
    engine_work(&b->engine, &install);
    until(b, install.run == NULL);
    for (int i = 0; i < 48; i++)
        assert_int_equal(sem_post(&go), 0);
    until(b, !engine_is_held(&b->engine));
    assert_int_equal(sem_destroy(&go), 0);
}

int main(void)
{
#define ALONE(name)                                                            \
    cmocka_unit_test_setup_teardown(name, open_alone, close_state)
#define OF_THREE(name)                                                         \
    cmocka_unit_test_setup_teardown(name, open_of_three, close_state)
    const struct CMUnitTest tests[] = {
        ALONE(a_request_is_answered_by_who_applies_it),
        ALONE(the_log_says_what_was_committed_before),
        ALONE(what_is_committed_together_is_applied_in_pieces),
        ALONE(what_takes_long_to_apply_leaves_room_for_others),
        ALONE(tasks_are_run_in_pieces),
        ALONE(very_many_at_once_are_not_too_many),
        ALONE(waits_while_there_is_no_room),
        ALONE(what_another_term_decided_is_dropped),
        ALONE(a_queued_request_times_out_during_apply),
        ALONE(a_stop_answers_all),
        ALONE(fails_once_and_takes_nothing_more),
        ALONE(a_failed_entry_does_not_count_as_applied),
        ALONE(reads_are_free_for_one_alone),
        ALONE(only_so_many_await_an_index),
        ALONE(runs_tasks_and_work),
        ALONE(a_thread_holds_the_engine_until_it_is_done),
        ALONE(slow_work_leaves_room_for_others),
        ALONE(snapshot_install_waits_for_no_other_queue),
        OF_THREE(says_why_it_took_too_long),
        OF_THREE(a_read_asks_whether_it_leads_still),
        OF_THREE(refuses_what_no_member_says),
        OF_THREE(ignores_who_was_removed),
        OF_THREE(keeps_what_it_can_not_take_yet),
        OF_THREE(hands_leadership_on),
        OF_THREE(hands_over_to_the_longest_log),
        OF_THREE(a_current_transferee_outranks_a_reachable_one),
        OF_THREE(a_lagging_follower_does_not_hide_the_backlog),
        OF_THREE(asks_at_once_where_the_leader_died),
        OF_THREE(campaigns_while_applying_waits),
        OF_THREE(a_leader_that_is_heard_again_stays),
        OF_THREE(an_election_restarts_the_leaderless_time),
        OF_THREE(a_leader_exit_does_not_shorten_streams),
        OF_THREE(an_earlier_exit_does_not_prolong_streams),
        OF_THREE(what_was_lost_with_a_leader_is_proposed_again),
        OF_THREE(behind_a_snapshot_nothing_is_proposed_again),
        OF_THREE(heartbeats_pass_a_half_applied_entry),
        OF_THREE(only_a_barrier_ends_the_startup),
        OF_THREE(nothing_is_served_before_the_wal_is_applied),
        cmocka_unit_test(the_only_voter_waits_for_its_election),
        OF_THREE(a_snapshot_takes_the_place_of_all),
    };
    (void)setenv("UV_THREADPOOL_SIZE", NODE_POOL_THREADS, 1);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
