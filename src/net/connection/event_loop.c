/* Runs a shard's event loop. One iteration is:
 *
 *   poll: sockets are read -> check: posted tasks run, outputs are written
 *     ^                                                          |
 *     `---- prepare: what came in between; asleep from here on <-'
 *
 * Answers of one turn leave together, because nothing is written before all
 * that came in has been looked at. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define DESTROY_NS (NS_PER_MS / 4)

/* ---- posting --------------------------------------------------------- */

/* Either the poster sees that the thread sleeps, or the thread sees before it
 * goes to sleep that something is there: each writes its own word first and
 * reads the other's after, all of it in one order.
 *
 * Not by uv_async_send: up to libuv 1.44 the thread that is woken spins until the
 * sender has returned from that, whose processor it has often just taken. */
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
    /* Before the queue is emptied: what is posted from here on sets it again.
     */
    atomic_store(&shard->pending, false);
    node = queue_take_all(&shard->posted);
    while (node != NULL) {
        struct loop_task *task = container_of(node, struct loop_task, node);

        node = node->next;
        task->run(task);
    }
}

/* The queue is looked at in each turn anyway. */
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

    /* One libuv timer for all of a shard's: most are moved, for each request,
     * before they are due, and that is done in a heap without libuv. */
    if (at_ns == shard->clock_at_ns || shard->stopping)
        return;
    shard->clock_at_ns = at_ns;
    if (min == NULL) {
        (void)uv_timer_stop(&shard->clock);
        return;
    }
    now_ns = clock_mono_ns();
    /* Rounded up: a timer is never early. */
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
    /* Once a turn: the clock is read for hundreds of requests at once. */
    if (!shard->slept)
        return;
    shard->slept = false;
    /* What is posted while sockets are read is found without a wake-up. */
    atomic_store_explicit(&shard->asleep, false, memory_order_relaxed);
    shard->now_ns = clock_mono_ns();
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

/* ---- a turn ---------------------------------------------------------- */

/* Connections that have more to put out when their share is written come again
 * in the next turn, behind all others. */
static void flush_dirty(struct shard *shard)
{
    struct connection *c = shard->dirty;

    /* Taken off first: connections that want more output are put into the new
     * list. */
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

/* Each may have thousands of watchers to end, and they go together when a
 * proxy does. They get as long as all else has taken, so as not to pile up. */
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

/* All of the shard's clients have waited that long. */
static void observe_turn(const struct shard *shard)
{
    if (!shard->slept)
        metric_observe(shard->turns,
                       (double)(clock_mono_ns() - shard->turn_ns) / NS_PER_S);
}

static void on_prepare(uv_prepare_t *prepare)
{
    struct shard *shard = prepare->data;

    /* Timers have run since. What they have to put out waits with those that
     * have more than their share: sockets are read first. */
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

/* ---- life ------------------------------------------------------------ */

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
    /* No newcomers from here on; they are closed as they arrive. */
    shard->draining = true;
    shard_abort_connections(shard);
    connection_destroy(shard, UINT64_MAX);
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
