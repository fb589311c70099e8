/* Checks that the transport's work does not wait behind work for clients. */
#include "peer_fixture.h"
#include <fcntl.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>
/* After the standard ones it needs. */
#include <cmocka.h>

/* More than libuv's pool has threads. */
#define BLOCKERS 16

static sem_t release;
static uv_work_t blockers[BLOCKERS];
static int blockers_left;

static void block_pool_thread(uv_work_t *work)
{
    (void)work;
    (void)sem_wait(&release);
}

static void on_unblocked(uv_work_t *work, int status)
{
    (void)work;
    (void)status;
    blockers_left--;
}

/* Two members with TLS, in a process whose libuv pool is fully occupied. */
static int open_with_blocked_pool(void **state)
{
    struct bed *bed = malloc(sizeof(*bed));

    beds_are_secure = true;
    bed_open(bed, 2);
    assert_int_equal(sem_init(&release, 0, 0), 0);
    for (blockers_left = 0; blockers_left < BLOCKERS; blockers_left++)
        assert_int_equal(uv_queue_work(&bed->loop, &blockers[blockers_left],
                                       block_pool_thread, on_unblocked),
                         0);
    *state = bed;
    return 0;
}

static int unblock_and_close(void **state)
{
    struct bed *bed = *state;

    for (int i = 0; i < BLOCKERS; i++)
        assert_int_equal(sem_post(&release), 0);
    bed_until(bed, blockers_left == 0);
    assert_int_equal(sem_destroy(&release), 0);
    bed_close(bed);
    free(bed);
    return 0;
}

static void handshakes_do_not_use_the_pool(void **state)
{
    struct bed *bed = *state;

    bed_introduce(bed);
    bed_until(
        bed,
        bed_member(bed, 1)->peers->list->readers[FRAME_MESSAGE].streaming &&
            bed_member(bed, 2)->peers->list->readers[FRAME_MESSAGE].streaming);
}

static void snapshots_do_not_use_the_pool(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct raft_message m = message_of(RAFT_MSG_SNAP, 1, 2);
    struct raft_conf_state conf = {0};
    int fds[2];

    bed_introduce(bed);
    m.snapshot = raft_snapshot_new(100, 1, &conf, NULL);
    assert_int_equal(pipe2(fds, O_CLOEXEC), 0);
    assert_int_equal(write(fds[1], "image", 5), 5);
    assert_int_equal(close(fds[1]), 0);
    peers_send_snapshot(a->peers, &m, fds[0], NULL);
    bed_until(bed, a->sent_ok + a->sent_failed == 1);
    assert_int_equal(a->sent_ok, 1);
    assert_int_equal(bed_member(bed, 2)->snapshots, 1);
}

static void on_call_done(struct peers_call *call, int err, unsigned status,
                         struct bytes body)
{
    (void)err;
    (void)status;
    (void)body;
    *(bool *)call->arg = true;
}

static void raft_messages_do_not_wait_for_calls(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);
    struct raft_message m = message_of(RAFT_MSG_HEARTBEAT, 1, 2);
    bool done = false;
    struct peers_call call = {.to = 2,
                              .method = "GET",
                              .path = "/later",
                              .response_max = 16,
                              .timeout_ms = 600000,
                              .done = on_call_done,
                              .arg = &done};

    /* b does not know a, so there is no stream. One call takes all connections. */
    peers_add(a->peers, 2, b->urls);
    a->peers->list->pool.slots_max = 1;
    peers_call(a->peers, &call);
    bed_until(bed, b->waiting != NULL);
    peers_send(a->peers, &m, 1);
    bed_until(bed, b->got_count == 1);
    assert_false(done);
    peers_respond(b->waiting, 204, NULL, bytes_of(NULL, 0));
    b->waiting = NULL;
    bed_until(bed, done);
}

int main(void)
{
#define BLOCKED(f)                                                             \
    cmocka_unit_test_setup_teardown(f, open_with_blocked_pool,                 \
                                    unblock_and_close)
    const struct CMUnitTest tests[] = {
        BLOCKED(handshakes_do_not_use_the_pool),
        BLOCKED(snapshots_do_not_use_the_pool),
        BLOCKED(raft_messages_do_not_wait_for_calls),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
