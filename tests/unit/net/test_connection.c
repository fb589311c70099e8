/* The connection layer over socketpairs, with a protocol that does what the
 * test asks for. */
#include "chorad/connection.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "testing.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define WAIT_MS TEST_WAIT_MS
#define LARGE ((size_t)4 << 20)

/* What the protocol has seen; `lock` guards it. */
static struct {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    unsigned opened;
    unsigned closed;
    unsigned ended;
    unsigned drained;
    unsigned released;
    unsigned ran;
    struct connection *connection;
    struct shard *shard;
    bool takes_end; /* has an `end` of its own */
} seen = {.lock = PTHREAD_MUTEX_INITIALIZER,
          .changed = PTHREAD_COND_INITIALIZER};

static uint8_t large[LARGE];

static void note(unsigned *n)
{
    pthread_mutex_lock(&seen.lock);
    (*n)++;
    pthread_cond_broadcast(&seen.changed);
    pthread_mutex_unlock(&seen.lock);
}

static void wait_for(const unsigned *n, unsigned want)
{
    struct timespec until;
    int err = 0;

    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += WAIT_MS / 1000;
    pthread_mutex_lock(&seen.lock);
    while (*n < want && err == 0)
        err = pthread_cond_timedwait(&seen.changed, &seen.lock, &until);
    pthread_mutex_unlock(&seen.lock);
    assert_int_equal(err, 0);
}

static void released(void *owner)
{
    (void)owner;
    note(&seen.released);
}

static void *opened(struct connection *c, void *arg)
{
    (void)arg;
    pthread_mutex_lock(&seen.lock);
    seen.connection = c;
    seen.shard = connection_shard(c);
    pthread_mutex_unlock(&seen.lock);
    note(&seen.opened);
    return c;
}

/* The first byte says what to do: echo what follows, send much, pause, finish
 * or abort. */
static void input(void *state, const uint8_t *data, size_t len)
{
    struct connection *c = state;

    switch (data[0]) {
    case 'e':
        connection_put(c, data + 1, len - 1);
        connection_note_call(c, false, false);
        connection_note_progress(c);
        break;
    case 'l':
        for (size_t at = 0; at < LARGE; at += LARGE / 4)
            connection_put_ref(c, bytes_of(large + at, LARGE / 4), released,
                               NULL);
        connection_put(c, "end", 3);
        break;
    case 'p':
        connection_pause(c);
        connection_put(c, "paused", 6);
        break;
    case 'f':
        connection_put(c, "bye", 3);
        connection_finish(c);
        break;
    case 'a':
        connection_put(c, "lost", 4);
        connection_abort(c);
        break;
    default:
        break;
    }
    connection_want_output(c);
}

static bool output(void *state)
{
    (void)state;
    return false;
}

static void ended(void *state)
{
    struct connection *c = state;

    connection_put(c, "ended", 5);
    connection_finish(c);
    note(&seen.ended);
}

static void drained(void *state)
{
    connection_finish(state);
    note(&seen.drained);
}

static void closed(void *state)
{
    (void)state;
    note(&seen.closed);
}

static const struct connection_protocol plain = {.open = opened,
                                                 .input = input,
                                                 .output = output,
                                                 .drain = drained,
                                                 .closed = closed};
static const struct connection_protocol with_end = {.open = opened,
                                                    .input = input,
                                                    .output = output,
                                                    .end = ended,
                                                    .drain = drained,
                                                    .closed = closed};

struct fixture {
    struct shards *shards;
    int fd;
};

static int setup(void **state)
{
    static struct fixture f;
    struct shards_config config = {.n = 2, .name = "test"};

    memset((char *)&seen + offsetof(typeof(seen), opened), 0,
           sizeof(seen) - offsetof(typeof(seen), opened));
    for (size_t i = 0; i < LARGE; i++)
        large[i] = (uint8_t)(i * 7 + i / 4096);
    f.shards = shards_open(&config);
    shards_start(f.shards);
    f.fd = -1;
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    if (f->shards != NULL)
        shards_close(f->shards);
    if (f->fd >= 0)
        close(f->fd);
    assert_int_equal(seen.opened, seen.closed);
    return 0;
}

static int dial_with(struct fixture *f,
                     const struct connection_protocol *protocol, void *arg)
{
    int fds[2];
    int err = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds);

    assert_int_equal(err, 0);
    assert_int_equal(fcntl(fds[0], F_SETFL, O_NONBLOCK), 0);
    shards_take(f->shards, fds[0], protocol, arg);
    return fds[1];
}

static int dial(struct fixture *f, const struct connection_protocol *protocol)
{
    return dial_with(f, protocol, NULL);
}

static void say(int fd, const char *text)
{
    assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), strlen(text));
}

/* Reads exactly so much, within WAIT_MS. */
static void hear(int fd, uint8_t *to, size_t len)
{
    while (len > 0) {
        struct pollfd p = {.fd = fd, .events = POLLIN};
        ssize_t n;

        assert_int_equal(poll(&p, 1, WAIT_MS), 1);
        n = read(fd, to, len);
        assert_true(n > 0);
        to += n;
        len -= (size_t)n;
    }
}

static void expect(int fd, const char *text)
{
    uint8_t got[64];

    hear(fd, got, strlen(text));
    assert_memory_equal(got, text, strlen(text));
}

static void expect_end(int fd)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};
    uint8_t byte;

    assert_int_equal(poll(&p, 1, WAIT_MS), 1);
    assert_true(read(fd, &byte, 1) <= 0);
}

/* ---- tests ----------------------------------------------------------- */

static void test_echo(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &plain);
    say(f->fd, "ehello");
    expect(f->fd, "hello");
    close(f->fd);
    f->fd = -1;
    wait_for(&seen.closed, 1);
}

/* More than the socket takes at once, with a reader that is late. */
static void test_large(void **state)
{
    struct fixture *f = *state;
    uint8_t *got = malloc(LARGE);

    f->fd = dial(f, &plain);
    say(f->fd, "l");
    wait_for(&seen.opened, 1);
    usleep(50000);
    hear(f->fd, got, LARGE);
    assert_memory_equal(got, large, LARGE);
    expect(f->fd, "end");
    wait_for(&seen.released, 4);
    free(got);
}

#define SHARES 50

static uint64_t share_ns[SHARES];

/* Much to put out, a share at a time. */
static bool output_shares(void *state)
{
    if (seen.ran == SHARES)
        return false;
    share_ns[seen.ran] = shard_now_ns(connection_shard(state));
    connection_put(state, "x", 1);
    note(&seen.ran);
    return true;
}

static const struct connection_protocol much = {.open = opened,
                                                .input = input,
                                                .output = output_shares,
                                                .drain = drained,
                                                .closed = closed};

/* The clock is read once a turn: in between, the others have theirs. */
static void test_one_share_a_turn(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &much);
    say(f->fd, "w");
    wait_for(&seen.ran, SHARES);
    for (int i = 1; i < SHARES; i++)
        assert_true(share_ns[i] > share_ns[i - 1]);
}

/* What wasn't sent is given back all the same. */
static void test_large_unread(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &plain);
    say(f->fd, "l");
    wait_for(&seen.opened, 1);
    usleep(20000);
    close(f->fd);
    f->fd = -1;
    wait_for(&seen.closed, 1);
    wait_for(&seen.released, 4);
}

static void test_finish(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &plain);
    say(f->fd, "f");
    expect(f->fd, "bye");
    expect_end(f->fd);
    say(f->fd, "still talking"); /* is thrown away, not reset at once */
    close(f->fd);
    f->fd = -1;
    wait_for(&seen.closed, 1);
}

static void test_abort(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &plain);
    say(f->fd, "a");
    expect_end(f->fd);
    wait_for(&seen.closed, 1);
}

static void test_end(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &with_end);
    say(f->fd, "e1");
    expect(f->fd, "1");
    assert_int_equal(shutdown(f->fd, SHUT_WR), 0);
    expect(f->fd, "ended");
    expect_end(f->fd);
    wait_for(&seen.ended, 1);
}

struct resume {
    struct loop_task task;
};

static void resume(struct loop_task *task)
{
    (void)task;
    connection_resume(seen.connection);
    note(&seen.ran);
}

static void test_pause(void **state)
{
    struct fixture *f = *state;
    struct resume r = {.task.run = resume};
    struct pollfd p;

    f->fd = dial(f, &plain);
    say(f->fd, "p");
    expect(f->fd, "paused");
    say(f->fd, "elater");
    p = (struct pollfd){.fd = f->fd, .events = POLLIN};
    assert_int_equal(poll(&p, 1, 50), 0);
    shard_post(seen.shard, &r.task);
    expect(f->fd, "later");
    wait_for(&seen.ran, 1);
}

/* A client that leaves while nobody reads from it is found out. */
static void test_gone_while_paused(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &plain);
    say(f->fd, "p");
    expect(f->fd, "paused");
    close(f->fd);
    f->fd = -1;
    wait_for(&seen.closed, 1);
}

#define TASKS 1000

struct numbered {
    struct loop_task task;
    unsigned n;
};

static unsigned order[TASKS];

static void run_numbered(struct loop_task *task)
{
    struct numbered *t = container_of(task, struct numbered, task);

    order[seen.ran] = t->n;
    note(&seen.ran);
}

static void test_post(void **state)
{
    struct fixture *f = *state;
    static struct numbered tasks[TASKS];

    for (unsigned i = 0; i < TASKS; i++) {
        tasks[i] = (struct numbered){.task.run = run_numbered, .n = i};
        shard_post(shards_at(f->shards, 1), &tasks[i].task);
    }
    wait_for(&seen.ran, TASKS);
    for (unsigned i = 0; i < TASKS; i++)
        assert_int_equal(order[i], i);
}

static struct shard_timer timers[3];
static uint64_t fired_ns[3];

static void fire(struct shard_timer *timer)
{
    fired_ns[timer - timers] = clock_mono_ns();
    note(&seen.ran);
}

static uint64_t armed_ns;

static void arm(struct loop_task *task)
{
    struct shard *shard = seen.shard;

    (void)task;
    armed_ns = clock_mono_ns();
    for (int i = 0; i < 3; i++)
        shard_timer_init(&timers[i], fire);
    shard_timer_set(shard, &timers[0], armed_ns + 60000000);
    shard_timer_set(shard, &timers[1], armed_ns + 20000000);
    shard_timer_set(shard, &timers[2], armed_ns + 1000000);
    shard_timer_clear(shard, &timers[2]);
}

static void test_timers(void **state)
{
    struct fixture *f = *state;
    struct loop_task task = {.run = arm};

    seen.shard = shards_at(f->shards, 0);
    memset(fired_ns, 0, sizeof(fired_ns));
    shard_post(seen.shard, &task);
    wait_for(&seen.ran, 2);
    assert_true(fired_ns[1] >= armed_ns + 20000000);
    assert_true(fired_ns[0] >= armed_ns + 60000000);
    assert_true(fired_ns[1] <= fired_ns[0]);
    assert_int_equal(fired_ns[2], 0);
}

static void drain(struct loop_task *task)
{
    (void)task;
    shard_drain_connections(seen.shard);
    note(&seen.ran);
}

static void test_drain(void **state)
{
    struct fixture *f = *state;
    struct loop_task task = {.run = drain};
    int late;

    f->fd = dial(f, &plain);
    wait_for(&seen.opened, 1);
    shard_post(seen.shard, &task);
    wait_for(&seen.drained, 1);
    expect_end(f->fd);
    wait_for(&seen.ran, 1);
    /* One of the two shards takes nobody any more. */
    late = dial(f, &plain);
    close(late);
    late = dial(f, &plain);
    close(late);
    wait_for(&seen.opened, 2);
}

#define MANY 200

static void test_many(void **state)
{
    struct fixture *f = *state;
    int fds[MANY];

    for (int i = 0; i < MANY; i++)
        fds[i] = dial(f, &plain);
    for (int i = 0; i < MANY; i++)
        say(fds[i], "ex");
    for (int i = 0; i < MANY; i++)
        expect(fds[i], "x");
    for (int i = 0; i < MANY; i++)
        close(fds[i]);
    wait_for(&seen.closed, MANY);
}

/* Whoever is connected when the threads end is closed. */
static void test_close(void **state)
{
    struct fixture *f = *state;

    f->fd = dial(f, &plain);
    wait_for(&seen.opened, 1);
    shards_close(f->shards);
    f->shards = NULL;
    assert_int_equal(seen.closed, 1);
    expect_end(f->fd);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

/* ---- by first bytes -------------------------------------------------- */

static void input_other(void *state, const uint8_t *data, size_t len)
{
    connection_put(state, "<", 1);
    connection_put(state, data, len);
    connection_put(state, ">", 1);
    connection_want_output(state);
}

static const struct connection_protocol other = {
    .open = opened, .input = input_other, .output = output, .closed = closed};

static struct connection_choice choice_of(const char *first, uint64_t wait_ms)
{
    return (struct connection_choice){.first = bytes_of(first, strlen(first)),
                                      .wait_ms = wait_ms,
                                      .match = &plain,
                                      .other = &other};
}

static void await_server_read(int fd)
{
    int unread;

    test_wait_until(ioctl(fd, TIOCOUTQ, &unread) == 0 && unread == 0);
}

/* Whoever is chosen sees every byte, however they come. */
static void test_choice(void **state)
{
    struct fixture *f = *state;
    struct connection_choice choice = choice_of("ehello", WAIT_MS);

    f->fd = dial_with(f, &connection_by_first_bytes, &choice);
    say(f->fd, "ehel");
    await_server_read(f->fd);
    assert_int_equal(seen.opened, 0);
    say(f->fd, "lo");
    expect(f->fd, "hello");
    close(f->fd);
    f->fd = dial_with(f, &connection_by_first_bytes, &choice);
    say(f->fd, "ehello");
    expect(f->fd, "hello");
    close(f->fd);
    f->fd = dial_with(f, &connection_by_first_bytes, &choice);
    say(f->fd, "ehe");
    await_server_read(f->fd);
    say(f->fd, "XY");
    expect(f->fd, "<ehe><XY>");
    close(f->fd);
    f->fd = dial_with(f, &connection_by_first_bytes, &choice);
    say(f->fd, "zzzzzzzzzz");
    expect(f->fd, "<zzzzzzzzzz>");
    assert_int_equal(seen.opened, 4);
}

static void test_choice_too_late(void **state)
{
    struct fixture *f = *state;
    struct connection_choice choice = choice_of("ehello", 50);
    int fd = dial_with(f, &connection_by_first_bytes, &choice);

    f->fd = dial_with(f, &connection_by_first_bytes, &choice);
    say(f->fd, "ehe");
    expect_end(f->fd);
    expect_end(fd);
    close(fd);
    assert_int_equal(seen.opened, 0);
}

/* ---- more than there is room for ------------------------------------- */

static bool yes(const void *state)
{
    (void)state;
    return true;
}

static const struct connection_protocol idle = {.open = opened,
                                                .input = input,
                                                .output = output,
                                                .drain = drained,
                                                .is_idle = yes,
                                                .closed = closed};

static void limit_connections(struct fixture *f, size_t max)
{
    shards_close(f->shards);
    f->shards = shards_open(&(struct shards_config){
        .n = 1, .name = "test", .max_connections = max});
    shards_start(f->shards);
}

static void expect_echo(int fd)
{
    say(fd, "eecho");
    expect(fd, "echo");
}

/* The connection that has been idle longest is closed, and never a busy or a new one. */
static void test_no_room(void **state)
{
    struct fixture *f = *state;
    int fds[6];

    limit_connections(f, 3);
    fds[0] = dial(f, &plain);
    fds[1] = dial(f, &idle);
    wait_for(&seen.opened, 2);
    /* Without its request below, the older connection would be closed first. */
    usleep(100000);
    fds[2] = dial(f, &idle);
    wait_for(&seen.opened, 3);
    expect_echo(fds[1]);
    fds[3] = dial(f, &plain);
    expect_echo(fds[3]);
    expect_end(fds[2]);
    fds[4] = dial(f, &plain);
    expect_echo(fds[4]);
    expect_end(fds[1]);
    fds[5] = dial(f, &plain);
    expect_echo(fds[5]);
    expect_echo(fds[0]);
    for (int i = 0; i < 6; i++)
        close(fds[i]);
}

/* There are more busy connections than one search examines, and all are older. */
static void test_idle_connection_behind_busy_ones(void **state)
{
    enum { BUSY = 300 };
    struct fixture *f = *state;
    int fds[BUSY + 1];

    limit_connections(f, BUSY + 1);
    for (int i = 0; i < BUSY; i++)
        fds[i] = dial(f, &plain);
    f->fd = dial(f, &idle);
    fds[BUSY] = dial(f, &plain);
    expect_echo(fds[BUSY]);
    expect_end(f->fd);
    for (int i = 0; i <= BUSY; i++)
        close(fds[i]);
}

static unsigned shard_released;

static void hold_shard(struct loop_task *task)
{
    (void)task;
    note(&seen.ran);
    wait_for(&shard_released, 1);
}

/* Sockets that wait for a busy shard must not use up the file descriptors. */
static void test_arrivals_are_bounded(void **state)
{
    struct fixture *f = *state;
    struct loop_task hold = {.run = hold_shard};
    int fds[100];
    unsigned waiting = 0;

    limit_connections(f, 3);
    shard_post(shards_at(f->shards, 0), &hold);
    wait_for(&seen.ran, 1);
    while (waiting < 100 && !shards_are_full(f->shards, CONNECTION_CLIENT))
        fds[waiting++] = dial(f, &idle);
    assert_false(shards_are_full(f->shards, CONNECTION_HEALTH_CHECK));
    note(&shard_released);
    wait_for(&seen.closed, waiting - 3);
    assert_int_equal(seen.opened, waiting);
    for (size_t i = 0; i < waiting; i++)
        close(fds[i]);
    assert_in_range(waiting, 4, 50);
}

#define DYING 20

static unsigned closed_by_next_turn;

static void count_closed(struct loop_task *task)
{
    (void)task;
    closed_by_next_turn = seen.closed;
    note(&seen.ran);
}

static void closed_slowly(void *state)
{
    static struct loop_task next_turn = {.run = count_closed};

    if (seen.closed == 0)
        shard_post(connection_shard(state), &next_turn);
    (void)usleep(50000);
    closed(state);
}

static void abort_all(struct loop_task *task)
{
    (void)task;
    shard_abort_connections(seen.shard);
}

/* Those that end together, with much to let go of, don't do it in one turn. */
static void test_ends_take_turns(void **state)
{
    static const struct connection_protocol slow = {
        .open = opened, .input = input, .closed = closed_slowly};
    static struct loop_task task = {.run = abort_all};
    struct fixture *f = *state;
    int fds[DYING];

    shards_close(f->shards);
    f->shards = shards_open(&(struct shards_config){.n = 1, .name = "test"});
    shards_start(f->shards);
    for (int i = 0; i < DYING; i++)
        fds[i] = dial(f, &slow);
    wait_for(&seen.opened, DYING);
    shard_post(seen.shard, &task);
    wait_for(&seen.ran, 1);
    wait_for(&seen.closed, DYING);
    assert_in_range(closed_by_next_turn, 1, DYING - 1);
    for (int i = 0; i < DYING; i++)
        close(fds[i]);
}

static bool output_without_end(void *state)
{
    (void)state;
    return true;
}

static void closed_after_a_delay(void *state)
{
    (void)usleep(20000);
    closed(state);
}

/* Every connection is in the dirty list at shutdown, and destroying all of them takes longer
 * than one iteration allows. */
static void test_close_while_sending(void **state)
{
    static const struct connection_protocol busy = {
        .open = opened,
        .input = input,
        .output = output_without_end,
        .closed = closed_after_a_delay};
    struct fixture *f = *state;
    int fds[DYING];

    for (int i = 0; i < DYING; i++) {
        fds[i] = dial(f, &busy);
        say(fds[i], "ebusy");
        expect(fds[i], "busy");
    }
    shards_close(f->shards);
    f->shards = NULL;
    assert_int_equal(seen.closed, DYING);
    for (int i = 0; i < DYING; i++)
        close(fds[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_echo),
        TEST(test_choice),
        TEST(test_no_room),
        TEST(test_idle_connection_behind_busy_ones),
        TEST(test_arrivals_are_bounded),
        TEST(test_choice_too_late),
        TEST(test_large),
        TEST(test_one_share_a_turn),
        TEST(test_finish),
        TEST(test_large_unread),
        TEST(test_abort),
        TEST(test_end),
        TEST(test_pause),
        TEST(test_gone_while_paused),
        TEST(test_post),
        TEST(test_timers),
        TEST(test_drain),
        TEST(test_many),
        TEST(test_close),
        TEST(test_ends_take_turns),
        TEST(test_close_while_sending),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
