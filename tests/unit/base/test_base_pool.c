/* Checks the worker pool's order, bounds and shutdown rules. */
#include "chorad/base/pool.h"

#include "chorad/base/err.h"
#include "chorad/base/queue.h"
#include "chorad/base/units.h"
#include "testing.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#define JOBS_MAX 1024
#define WAIT_MS TEST_WAIT_MS
#define PENDING 1

/* Its `run` blocks until the job is unblocked. */
struct job {
    struct pool_job pooled;
    atomic_bool unblocked;
    atomic_uint position; /* in the order of starts, from 1 */
    atomic_int err;
    atomic_bool discarded;
    unsigned repeats;
    char thread_name[16];
};

static struct pool *pool;
static struct job jobs[JOBS_MAX];
static size_t jobs_n;
static atomic_uint started;

static void sleep_ms(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
}

#define UNTIL(condition)                                                       \
    for (int waited_ms = 0; !(condition); waited_ms++, sleep_ms())             \
    assert_true(waited_ms < WAIT_MS)

static void run_job(struct pool_job *pooled)
{
    struct job *job = container_of(pooled, struct job, pooled);

    (void)pthread_getname_np(pthread_self(), job->thread_name,
                             sizeof(job->thread_name));
    job->position = ++started;
    for (int ms = 0; !job->unblocked && ms < WAIT_MS; ms++)
        sleep_ms();
}

static void on_done(struct pool_job *pooled, int err)
{
    struct job *job = container_of(pooled, struct job, pooled);

    if (err == 0 && job->repeats-- > 0) {
        err = pool_submit(pool, pooled);
        if (err == 0)
            return;
    }
    job->err = err;
}

static void on_discard(struct pool_job *pooled)
{
    container_of(pooled, struct job, pooled)->discarded = true;
}

static struct job *new_job(const char *caller)
{
    struct job *job = &jobs[jobs_n++];

    *job = (struct job){.pooled = {.run = run_job,
                                   .done = on_done,
                                   .caller = bytes_of_string(caller)},
                        .err = PENDING};
    return job;
}

static struct job *submit(const char *caller)
{
    struct job *job = new_job(caller);

    assert_int_equal(pool_submit(pool, &job->pooled), 0);
    return job;
}

static struct job *submit_and_await_start(const char *caller)
{
    struct job *job = submit(caller);

    UNTIL(job->position != 0);
    return job;
}

static void finish_all(void)
{
    for (size_t i = 0; i < jobs_n; i++)
        jobs[i].unblocked = true;
    for (size_t i = 0; i < jobs_n; i++)
        UNTIL(jobs[i].err != PENDING);
}

static void assert_refused(const char *caller, int err)
{
    struct job *job = new_job(caller);

    assert_int_equal(pool_submit(pool, &job->pooled), err);
    assert_int_equal(job->err, PENDING);
    jobs_n--;
}

static void open_pool(unsigned threads_max, unsigned waiting_max)
{
    pool = pool_open(&(struct pool_config){.name = "test",
                                           .threads_max = threads_max,
                                           .waiting_max = waiting_max});
}

static int close_pool(void **state)
{
    (void)state;
    for (size_t i = 0; i < jobs_n; i++)
        jobs[i].unblocked = true;
    if (pool != NULL)
        pool_close(pool);
    pool = NULL;
    jobs_n = 0;
    started = 0;
    return 0;
}

static void test_urgent_jobs_go_first(void **state)
{
    static const unsigned positions[] = {4, 2, 5, 3};

    (void)state;
    open_pool(1, POOL_UNLIMITED);
    submit_and_await_start("a");
    for (size_t i = 0; i < 4; i++) {
        struct job *job = new_job("a");

        job->pooled.is_urgent = i % 2 == 1;
        assert_int_equal(pool_submit(pool, &job->pooled), 0);
    }
    finish_all();
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(jobs[1 + i].position, positions[i]);
}

static void test_wait_is_that_of_the_next_job(void **state)
{
    (void)state;
    open_pool(1, POOL_UNLIMITED);
    submit_and_await_start("a");
    assert_int_equal(pool_wait_ns(pool), 0);
    submit("a");
    for (int ms = 0; ms < 20; ms++)
        sleep_ms();
    submit("a");
    assert_true(pool_wait_ns(pool) >= 20 * NS_PER_MS);
    finish_all();
    assert_int_equal(pool_wait_ns(pool), 0);
}

static void test_callers_take_turns(void **state)
{
    static const char *const callers[] = {"a", "a", "a", "b", "b", "c"};
    static const unsigned positions[] = {4, 6, 7, 2, 5, 3};

    (void)state;
    open_pool(1, POOL_UNLIMITED);
    submit_and_await_start("a");
    for (size_t i = 0; i < 6; i++)
        submit(callers[i]);
    assert_int_equal(pool_waiting(pool, bytes_of_string("b")), 2);
    finish_all();
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(jobs[1 + i].position, positions[i]);
    assert_string_equal(jobs[0].thread_name, "test");
}

/* The other caller never has more than one job, but always submits another. */
static void test_a_backlog_is_not_starved(void **state)
{
    struct job *repeated = new_job("a");
    struct job *second;

    (void)state;
    open_pool(1, POOL_UNLIMITED);
    repeated->repeats = 100;
    assert_int_equal(pool_submit(pool, &repeated->pooled), 0);
    UNTIL(started == 1);
    submit("b")->unblocked = true;
    second = submit("b");
    second->unblocked = true;
    finish_all();
    assert_int_equal(started, 103);
    assert_in_range(second->position, 3, 4);
}

static void test_full_queue_refuses_the_longest_backlog(void **state)
{
    struct job *evicted;
    struct job *other;

    (void)state;
    open_pool(2, 2);
    submit_and_await_start("a");
    submit_and_await_start("a");
    submit("a");
    evicted = submit("a");
    assert_refused("a", ERR_TOO_MANY_REQUESTS);
    other = submit("b");
    assert_int_equal(evicted->err, ERR_TOO_MANY_REQUESTS);
    assert_refused("c", ERR_TOO_MANY_REQUESTS);
    finish_all();
    assert_int_equal(other->err, 0);
    assert_int_equal(evicted->position, 0);
}

/* So many callers have had their turn that the new one waits for the next round. */
static void test_full_queue_admits_a_new_caller(void **state)
{
    static char callers[300][8];
    struct job *last;

    (void)state;
    open_pool(1, 600);
    submit_and_await_start("first");
    for (int i = 0; i < 600; i++) {
        (void)snprintf(callers[i % 300], sizeof(callers[0]), "%d", i % 300);
        submit(callers[i % 300]);
    }
    jobs[0].unblocked = true;
    UNTIL(started == 2);
    submit("other");
    last = submit("new");
    finish_all();
    assert_int_equal(last->err, 0);
    assert_int_equal(started, 602);
}

/* There is address space for one stack only, and the first thread has not been joined. */
static void test_thread_is_replaced_at_the_memory_limit(void **state)
{
    const size_t stack_bytes = (size_t)512 << 20;
    FILE *statm = fopen("/proc/self/statm", "r");
    struct job *second;
    struct rlimit before;
    struct rlimit limit;
    char line[256];
    int err = -1;

    (void)state;
    pool = pool_open(
        &(struct pool_config){.stack_bytes = stack_bytes, .threads_max = 1});
    submit_and_await_start("");
    finish_all();
    assert_non_null(fgets(line, sizeof(line), statm));
    assert_int_equal(fclose(statm), 0);
    assert_int_equal(getrlimit(RLIMIT_AS, &before), 0);
    limit = before;
    limit.rlim_cur =
        strtoull(line, NULL, 10) * (size_t)getpagesize() + stack_bytes / 2;
    second = new_job("");
    assert_int_equal(setrlimit(RLIMIT_AS, &limit), 0);
    for (int ms = 0; ms < WAIT_MS && err != 0; ms++) {
        sleep_ms();
        err = pool_submit(pool, &second->pooled);
    }
    assert_int_equal(setrlimit(RLIMIT_AS, &before), 0);
    assert_int_equal(err, 0);
}

static void test_without_a_queue_each_job_has_a_thread(void **state)
{
    (void)state;
    open_pool(16, 0);
    for (int i = 0; i < 16; i++)
        submit("");
    assert_refused("", ERR_TOO_MANY_REQUESTS);
    UNTIL(started == 16);
    finish_all();
    /* The threads exit, and new ones replace them. */
    new_job("")->unblocked = true;
    UNTIL(pool_submit(pool, &jobs[16].pooled) == 0);
    UNTIL(jobs[16].err == 0);
}

static void test_job_is_refused_if_no_thread_starts(void **state)
{
    (void)state;
    open_pool(0, POOL_UNLIMITED);
    assert_refused("", ERR_TOO_MANY_REQUESTS);
}

static void test_serial_caller_uses_one_thread(void **state)
{
    struct job *first;
    struct job *second;

    (void)state;
    pool = pool_open(&(struct pool_config){.threads_min = 2,
                                           .threads_max = 2,
                                           .waiting_max = POOL_UNLIMITED,
                                           .keeps_threads = true,
                                           .serial_callers = true});
    first = submit_and_await_start("a");
    second = submit("a");
    submit_and_await_start("b");
    assert_int_equal(second->position, 0);
    first->unblocked = true;
    UNTIL(second->position == 3);
}

static void test_cancel_affects_only_waiting_jobs(void **state)
{
    struct job *running;
    struct job *waiting;

    (void)state;
    open_pool(1, 1);
    running = submit_and_await_start("");
    waiting = submit("");
    pool_cancel(pool, &running->pooled);
    pool_cancel(pool, &waiting->pooled);
    assert_int_equal(running->err, PENDING);
    assert_int_equal(waiting->err, ERR_CANCELED);
    submit("");
    finish_all();
    assert_int_equal(waiting->position, 0);
}

static void *unblock_when_stopped(void *arg)
{
    struct job *job = arg;

    while (pool_waiting(pool, bytes_of_string("")) > 0)
        sleep_ms();
    sleep_ms();
    job->unblocked = true;
    return NULL;
}

static void test_stop_waits_for_running_jobs(void **state)
{
    struct job *running;
    struct job *waiting;
    pthread_t thread;

    (void)state;
    open_pool(1, 1);
    running = submit_and_await_start("");
    waiting = submit("");
    assert_int_equal(
        pthread_create(&thread, NULL, unblock_when_stopped, running), 0);
    pool_stop(pool);
    assert_int_equal(running->err, 0);
    assert_int_equal(waiting->err, ERR_STOPPED);
    assert_int_equal(waiting->position, 0);
    assert_refused("", ERR_STOPPED);
    assert_int_equal(pthread_join(thread, NULL), 0);
}

static void test_abandoned_job_outlives_the_pool(void **state)
{
    struct job *job = new_job("");

    (void)state;
    open_pool(1, 0);
    job->pooled.discard = on_discard;
    assert_int_equal(pool_submit(pool, &job->pooled), 0);
    UNTIL(started == 1);
    pool_close(pool);
    pool = NULL;
    assert_int_equal(job->err, ERR_STOPPED);
    pool_job_release(&job->pooled);
    assert_false(job->discarded);
    job->unblocked = true;
    UNTIL(job->discarded);
    assert_int_equal(job->err, ERR_STOPPED);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, close_pool)
    const struct CMUnitTest tests[] = {
        TEST(test_urgent_jobs_go_first),
        TEST(test_wait_is_that_of_the_next_job),
        TEST(test_callers_take_turns),
        TEST(test_a_backlog_is_not_starved),
        TEST(test_full_queue_refuses_the_longest_backlog),
        TEST(test_full_queue_admits_a_new_caller),
        TEST(test_thread_is_replaced_at_the_memory_limit),
        TEST(test_without_a_queue_each_job_has_a_thread),
        TEST(test_job_is_refused_if_no_thread_starts),
        TEST(test_serial_caller_uses_one_thread),
        TEST(test_cancel_affects_only_waiting_jobs),
        TEST(test_stop_waits_for_running_jobs),
        TEST(test_abandoned_job_outlives_the_pool),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
