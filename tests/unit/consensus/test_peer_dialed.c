/* Tests what the transport reports about the direction of its connections, and its check of
 * the disk space for a snapshot. */
#include "peer_fixture.h"
#include "testing.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>

#include <cmocka.h>

static int open_two(void **state)
{
    struct bed *bed = malloc(sizeof(*bed));

    bed_open(bed, 2);
    bed_introduce(bed);
    for (uint64_t id = 1; id <= 2; id++)
        bed_until(bed,
                  peers_dialed_since(bed_member(bed, id)->peers, 3 - id) != 0);
    *state = bed;
    return 0;
}

static int close_bed(void **state)
{
    bed_close(*state);
    free(*state);
    return 0;
}

static void a_restart_begins_the_time_again(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);
    uint64_t before = peers_dialed_since(a->peers, 2);

    member_stop(b);
    bed_until(bed, peers_dialed_since(a->peers, 2) == 0);
    bed_until(bed, !peers_has_dialed(a->peers, 2));
    member_start(b);
    peers_add(b->peers, 1, a->urls);
    bed_until(bed, peers_dialed_since(a->peers, 2) > before);
    bed_until(bed, peers_has_dialed(a->peers, 2));
}

static void open_streams_do_not_hide_a_closed_port(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);

    bed_until(bed, a->peers->list->rtt.probed);
    member_close_port(bed_member(bed, 2));
    bed_until(bed, peers_dialed_since(a->peers, 2) == 0);
    assert_true(a->peers->list->readers[FRAME_MESSAGE].streaming);
    assert_true(peers_has_dialed(a->peers, 2));
}

static void a_new_url_counts_once_it_is_dialed(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    peers_add(a->peers, 2, (const char *[]){b->url, b->url, NULL});
    assert_int_equal(peers_dialed_since(a->peers, 2), 0);
    bed_until(bed, peers_dialed_since(a->peers, 2) != 0);
}

static uint64_t space_in_index(void *arg, const struct raft_message *message)
{
    (void)arg;
    return message->index;
}

static void send_snapshot(struct member *from, uint64_t needed_bytes)
{
    struct raft_message message = message_of(RAFT_MSG_SNAP, 1, 2);
    struct raft_conf_state conf = {0};

    message.index = needed_bytes;
    message.snapshot = raft_snapshot_new(9, 5, &conf, NULL);
    peers_send_snapshot(from->peers, &message,
                        memfd_create("image", MFD_CLOEXEC), NULL);
}

static void a_snapshot_that_cannot_fit_fails(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    b->peers->config.snapshot_space = space_in_index;
    send_snapshot(a, UINT64_C(1) << 62);
    bed_until(bed, a->sent_failed + a->sent_ok == 1);
    assert_int_equal(b->snapshots, 0);
    send_snapshot(a, 1);
    bed_until(bed, a->sent_failed + a->sent_ok == 2);
    assert_int_equal(b->snapshots, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define TEST(f) cmocka_unit_test_setup_teardown(f, open_two, close_bed)
        TEST(a_restart_begins_the_time_again),
        TEST(open_streams_do_not_hide_a_closed_port),
        TEST(a_new_url_counts_once_it_is_dialed),
        TEST(a_snapshot_that_cannot_fit_fails),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
