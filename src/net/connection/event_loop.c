/* Runs a shard's event loop. One iteration is:
 *
 *   poll: sockets are read -> check: posted tasks run, outputs are written
 *     ^                                                          |
 *     `---- prepare: work queued by timers runs; then sleep <----'
 *
 * The responses of one iteration are sent together, because output is written
 * only after that iteration's input has been processed. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define DESTROY_NS (NS_PER_MS / 4)
/* If two iterations begin further apart than this, the shard was idle, frozen or
 * blocked. It cannot tell which. */
#define BREAK_NS (20 * NS_PER_MS)

/* ---- posting --------------------------------------------------------- */

/* No wake-up is lost. The poster sets `pending` and then reads `asleep`; the
 * shard sets `asleep` and then reads `pending`. These accesses are sequentially
 * consistent, so at least one side sees the other's write.
 *
 * uv_async_send is not used: up to libuv 1.44, the woken thread spins until the
 * sender has returned from that call, often on the CPU that it has just taken
 * from the sender. */
void shard_post(struct shard *shard, struct loop_task *task)
{
    (void)queue_push(&shard->posted, &task->node);
    if (!atomic_exchange(&shard->pending, true) && atomic_load(&shard->asleep))
        (void)eventfd_write(shard->wake_fd, 1);
}

static void run_posted_tasks(struct shard *shard)
{
    struct queue_node *node;

    if (!atomic_load_explicit(&shard->pending, memory_order_relaxed))
        return;
    /* Clear the flag before taking the queue, so that any later post sets it
     * again. */
    atomic_store(&shard->pending, false);
    node = queue_take_all(&shard->posted);
    while (node != NULL) {
        struct loop_task *task = container_of(node, struct loop_task, node);

        node = node->next;
        task->run(task);
    }
}

/* Only resets the eventfd: every loop iteration checks for posted tasks. */
static void on_wake(uv_poll_t *wake, int status, int events)
{
    struct shard *shard = container_of(wake, struct shard, wake);
    eventfd_t count;

    (void)status;
    (void)events;
    (void)eventfd_read(shard->wake_fd, &count);
}

static void open_shard_wake(struct shard *shard)
{
    shard->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(shard->wake_fd >= 0);
    CHECK(uv_poll_init(&shard->loop, &shard->wake, shard->wake_fd) == 0);
    CHECK(uv_poll_start(&shard->wake, UV_READABLE, on_wake) == 0);
}

/* ---- timers ---------------------------------------------------------- */

static void on_shard_clock(uv_timer_t *clock);

static void set_shard_clock(struct shard *shard)
{
    const struct heap_node *min = heap_min(&shard->timers);
    uint64_t at_ns = min != NULL ? min->key : UINT64_MAX;
    uint64_t now_ns;

    /* One libuv timer serves all of a shard's timers. It is restarted only if
     * the earliest deadline has changed. */
    if (at_ns == shard->clock_at_ns || shard->stopping)
        return;
    shard->clock_at_ns = at_ns;
    if (min == NULL) {
        (void)uv_timer_stop(&shard->clock);
        return;
    }
    now_ns = clock_mono_ns();
    /* libuv's timeout is in whole milliseconds, so it is rounded up. */
    (void)uv_timer_start(
        &shard->clock, on_shard_clock,
        at_ns > now_ns ? (at_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS : 0, 0);
}

static void run_timers(struct shard *shard)
{
    struct heap_node *min;

    while ((min = heap_min(&shard->timers)) != NULL &&
           min->key <= shard->now_ns) {
        struct shard_timer *timer = container_of(min, struct shard_timer, node);

        heap_remove(&shard->timers, min);
        timer->run(timer);
    }
}

void shard_turn(struct shard *shard)
{
    /* Later events of the same iteration reuse `now_ns`, which saves a clock
     * read for each. */
    if (!shard->slept)
        return;
    shard->slept = false;
    /* Tasks that are posted while sockets are read need no wake-up, because
     * on_check runs next. */
    atomic_store_explicit(&shard->asleep, false, memory_order_relaxed);
    shard->now_ns = clock_mono_ns();
    if (shard->now_ns - shard->turn_ns > BREAK_NS)
        shard->resumed_ns = shard->now_ns;
    shard->turn_ns = shard->now_ns;
}

static void on_shard_clock(uv_timer_t *clock)
{
    struct shard *shard = clock->data;

    shard->clock_at_ns = UINT64_MAX;
    shard->now_ns = clock_mono_ns();
    run_timers(shard);
}

void shard_timer_init(struct shard_timer *timer,
                      void (*run)(struct shard_timer *timer))
{
    heap_node_init(&timer->node);
    timer->run = run;
}

void shard_timer_set(struct shard *shard, struct shard_timer *timer,
                     uint64_t at_ns)
{
    heap_set(&shard->timers, &timer->node, at_ns);
}

void shard_timer_clear(struct shard *shard, struct shard_timer *timer)
{
    heap_remove(&shard->timers, &timer->node);
}

/* ---- one iteration --------------------------------------------------- */

/* Flushes each connection that has requested output, once. One that can send
 * more is queued again, at the end of the list. */
static void flush_dirty(struct shard *shard)
{
    struct connection *c = shard->dirty;

    /* Detach the list first, so that connections that request more output join
     * a new one. */
    shard->dirty = NULL;
    shard->dirty_tail = &shard->dirty;
    while (c != NULL) {
        struct connection *next = c->next_dirty;

        c->dirty = false;
        if (connection_flush(c))
            connection_want_output(c);
        c = next;
    }
}

static void on_again(uv_idle_t *again)
{
    (void)again;
}

static void keep_awake(struct shard *shard)
{
    if (!shard->stopping)
        (void)uv_idle_start(&shard->again, on_again);
}

/* Destroys aborted connections, with a time limit: each may have thousands of
 * watchers to cancel, and many close at once when a proxy disconnects. The
 * limit is DESTROY_NS plus the time that this iteration has taken so far, so
 * that aborted connections do not pile up on a busy shard. */
static void destroy_some(struct shard *shard)
{
    uint64_t now_ns = clock_mono_ns();

    connection_destroy(shard, now_ns + (now_ns - shard->turn_ns) + DESTROY_NS);
}

static void do_turn_work(struct shard *shard)
{
    run_posted_tasks(shard);
    flush_dirty(shard);
    if (shard->dying != NULL)
        destroy_some(shard);
}

static void on_check(uv_check_t *check)
{
    struct shard *shard = check->data;

    shard_turn(shard);
    do_turn_work(shard);
    shard->shared_out = shard->dirty != NULL || shard->dying != NULL;
}

/* Records the duration of this iteration, which delays all of the shard's
 * clients. */
static void observe_turn(const struct shard *shard)
{
    if (!shard->slept)
        metric_observe(shard->turns,
                       (double)(clock_mono_ns() - shard->turn_ns) / NS_PER_S);
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct shard *shard = prepare->data;

    /* Timers may have queued output since on_check. If on_check left work
     * unfinished, that output waits with it, so that sockets are read first. */
    if (!shard->shared_out && (shard->dirty != NULL || shard->dying != NULL))
        do_turn_work(shard);
    overload_schedule(shard);
    set_shard_clock(shard);
    observe_turn(shard);
    shard->slept = true;
    atomic_store(&shard->asleep, true);
    if (shard->dirty != NULL || shard->dying != NULL ||
        atomic_load(&shard->pending))
        keep_awake(shard);
    else
        (void)uv_idle_stop(&shard->again);
}

/* ---- lifecycle ------------------------------------------------------- */

void shard_loop_open(struct shard *shard)
{
    int err = uv_loop_init(&shard->loop);

    CHECK(err == 0);
    open_shard_wake(shard);
    err = uv_prepare_init(&shard->loop, &shard->prepare);
    CHECK(err == 0);
    err = uv_check_init(&shard->loop, &shard->check);
    CHECK(err == 0);
    err = uv_idle_init(&shard->loop, &shard->again);
    CHECK(err == 0);
    err = uv_timer_init(&shard->loop, &shard->clock);
    CHECK(err == 0);
    shard->prepare.data = shard;
    shard->check.data = shard;
    shard->clock.data = shard;
    err = uv_prepare_start(&shard->prepare, on_prepare);
    CHECK(err == 0);
    err = uv_check_start(&shard->check, on_check);
    CHECK(err == 0);
    shard->clock_at_ns = UINT64_MAX;
    shard->now_ns = clock_mono_ns();
    shard->slept = true;
    shard->turns =
        metric_histogram_exp("chorad_shard_turn_seconds",
                             "Duration of one event-loop iteration of the "
                             "threads that serve clients.",
                             (struct metric_steps){0.0001, 2, 14}, NULL, 0);
    shard->account =
        budget_account_new(&shard->shards->budget.parts[shard->index]);
    list_init(&shard->all);
    for (int kind = 0; kind < CONNECTION_KINDS; kind++)
        list_init(&shard->by_input[kind]);
    shard->dirty_tail = &shard->dirty;
    shard->input = mem_alloc(INPUT_BYTES);
    queue_init(&shard->posted);
}

void shard_loop_run(struct shard *shard)
{
    int err = uv_run(&shard->loop, UV_RUN_DEFAULT);

    CHECK(err == 0);
    run_posted_tasks(shard);
}

void shard_loop_stop(struct shard *shard)
{
    /* From now on, new connections are closed as they arrive. */
    shard->draining = true;
    shard_abort_connections(shard);
    /* Empty the dirty list, because connection_destroy skips its connections. */
    flush_dirty(shard);
    connection_destroy(shard, UINT64_MAX);
    CHECK(shard->dying == NULL);
    shard->stopping = true;
    uv_close((uv_handle_t *)&shard->wake, NULL);
    uv_close((uv_handle_t *)&shard->prepare, NULL);
    uv_close((uv_handle_t *)&shard->check, NULL);
    uv_close((uv_handle_t *)&shard->again, NULL);
    uv_close((uv_handle_t *)&shard->clock, NULL);
}

void shard_loop_close(struct shard *shard)
{
    int err = uv_loop_close(&shard->loop);

    CHECK(err == 0);
    (void)close(shard->wake_fd);
    output_close_pool(shard);
    memory_close(shard);
    budget_account_unref(shard->account);
    heap_close(&shard->timers);
    queue_close(&shard->posted);
    free(shard->input);
    free(shard->plain);
}
