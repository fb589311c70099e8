/* Which reads share a barrier. The test is the node, and runs the shard by hand. */
#include "api/services/call.h"
#include "net/connection/internal.h"
#include "net/grpc/internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define READS 40

static struct {
    struct shards shards;
    struct shard thread;
    struct rpc_server server;
    struct rpc_shard shard;
    struct services services;
    struct service_local local;
    struct rpc_call call;
    struct call_barrier reads[READS];
    int errs[READS];
    size_t begun;
    size_t passed;
    useconds_t each_us;
    struct node_barrier *asked[READS];
    size_t n_asked;
} f;

bool node_reads_free(const struct node *node)
{
    (void)node;
    return false;
}

void node_barrier(struct node *node, struct node_barrier *barrier)
{
    (void)node;
    f.asked[f.n_asked++] = barrier;
}

static int setup(void **state)
{
    (void)state;
    memset(&f, 0, sizeof(f));
    f.shards = (struct shards){.list = &f.thread, .n = 1};
    f.thread.shards = &f.shards;
    overload_open(&f.shards);
    shard_loop_open(&f.thread);
    f.server.config.ctx = f.local.services = &f.services;
    f.shard.shard = &f.thread;
    f.shard.server = &f.server;
    f.shard.local = &f.local;
    shard_posts_init(&f.shard);
    f.call.shard = &f.shard;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    shard_loop_stop(&f.thread);
    uv_run(&f.thread.loop, UV_RUN_DEFAULT);
    shard_loop_close(&f.thread);
    overload_close(&f.shards);
    queue_close(&f.shard.posted);
    return 0;
}

/* They pass in order, and their memory ends with that. */
static void read_passed(struct call_barrier *barrier, int err)
{
    assert_ptr_equal(barrier, &f.reads[f.passed]);
    f.errs[f.passed++] = err;
    memset(barrier, 0xff, sizeof(*barrier));
    (void)usleep(f.each_us);
}

static void turn_with_reads(size_t n)
{
    for (; n > 0; n--) {
        f.reads[f.begun] =
            (struct call_barrier){.call = &f.call, .then = read_passed};
        call_barrier(&f.reads[f.begun++]);
    }
    uv_run(&f.thread.loop, UV_RUN_NOWAIT);
}

static void answer(size_t i, int err)
{
    f.asked[i]->err = err;
    f.asked[i]->done(f.asked[i]);
    turn_with_reads(0);
}

/* A later one may know of a write that the round under way doesn't. */
static void only_those_of_one_turn(void **state)
{
    (void)state;
    turn_with_reads(3);
    turn_with_reads(2);
    assert_int_equal(f.n_asked, 2);
    answer(0, 0);
    assert_int_equal(f.passed, 3);
    assert_int_equal(f.errs[2], 0);
    answer(1, ERR_TIMEOUT);
    assert_int_equal(f.passed, 5);
    assert_int_equal(f.errs[3], ERR_TIMEOUT);
    assert_int_equal(f.errs[4], ERR_TIMEOUT);
}

static void long_reads_take_several_turns(void **state)
{
    (void)state;
    f.each_us = 1000;
    turn_with_reads(READS);
    answer(0, 0);
    assert_in_range(f.passed, 1, READS / 2);
    for (int i = 0; i < READS; i++)
        turn_with_reads(0);
    assert_int_equal(f.passed, READS);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(only_those_of_one_turn),
        TEST(long_reads_take_several_turns),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
