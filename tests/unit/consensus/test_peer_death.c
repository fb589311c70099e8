/* What tells that a member's process has ended, and what doesn't. */
#include "peer_fixture.h"
#include "stopped_clock.h"
#include "testing.h"
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

/* Long enough for several probes. */
#define A_WHILE_MS 150
/* Long enough for all probes of a port that stays open. */
#define ALL_PROBES_MS 1500

static bool streams_up(const struct member *m)
{
    const struct peer *p = m->peers->list;

    return stream_writer_is_up(&p->writers[0]) &&
           stream_writer_is_up(&p->writers[1]) && p->readers[0].streaming &&
           p->readers[1].streaming;
}

static int open_two(void **state)
{
    struct bed *bed = malloc(sizeof(*bed));

    bed_open(bed, 2);
    bed_introduce(bed);
    bed_until(bed,
              streams_up(&bed->members[0]) && streams_up(&bed->members[1]));
    *state = bed;
    return 0;
}

static int close_bed(void **state)
{
    bed_close(*state);
    free(*state);
    return 0;
}

static void ends_are_told_once(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    member_close_port(b);
    member_stop(b);
    bed_until(bed, a->died[2] > 0);
    bed_run(bed, A_WHILE_MS);
    assert_int_equal(a->died[2], 1);
}

static void ports_may_close_later(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    /* The kernel takes connections as long as the port is open. */
    member_listen(b, false);
    stop_clock();
    peers_remove(b->peers, 1);
    test_wait_until(
        (uv_run(&bed->loop, UV_RUN_NOWAIT), a->peers->list->death.tries > 0));
    /* On a busy host, an exiting process can wait that long for a CPU. */
    for (int ms = 0; ms < 300; ms += 5) {
        advance_clock(5);
        (void)uv_run(&bed->loop, UV_RUN_NOWAIT);
    }
    resume_clock();
    assert_int_equal(a->died[2], 0);
    member_close_port(b);
    bed_until(bed, a->died[2] > 0);
}

/* Runs between the probe's connect and the poll that delivers its result. */
static void close_port_during_probe(uv_prepare_t *prepare)
{
    struct member *m = prepare->data;
    struct pollfd port = {.fd = m->listen_fd, .events = POLLIN};

    if (poll(&port, 1, 0) == 1)
        member_close_port(m);
}

static void a_reset_probe_is_repeated(void **state)
{
    static uv_prepare_t prepare;
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    member_listen(b, false);
    assert_int_equal(uv_prepare_init(&bed->loop, &prepare), 0);
    prepare.data = b;
    assert_int_equal(uv_prepare_start(&prepare, close_port_during_probe), 0);
    /* No stream is dialed again while the clock stands still. */
    stop_clock();
    peers_remove(b->peers, 1);
    test_wait_until((uv_run(&bed->loop, UV_RUN_NOWAIT), b->listen_fd < 0));
    uv_close((uv_handle_t *)&prepare, NULL);
    resume_clock();
    bed_until(bed, a->died[2] > 0);
}

static void queued_stream_requests_prove_nothing(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);
    const struct peer *peer = a->peers->list;
    struct stream_reader *reader = &b->peers->list->readers[FRAME_MESSAGE];

    /* b's last request waits in a's backlog until a has begun to probe. */
    member_listen(a, false);
    member_listen(b, false);
    stop_clock();
    stream_reader_restart(reader);
    test_wait_until((uv_run(&bed->loop, UV_RUN_NOWAIT), reader->conn != NULL));
    peers_remove(b->peers, 1);
    test_wait_until((uv_run(&bed->loop, UV_RUN_NOWAIT), peer->death.tries > 0));
    uint64_t before = peer->signs_of_life;
    member_listen(a, true);
    test_wait_until(
        (uv_run(&bed->loop, UV_RUN_NOWAIT), peer->signs_of_life != before));
    member_close_port(b);
    resume_clock();
    bed_until(bed, a->died[2] > 0);
}

static void open_ports_say_that_it_lives(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    member_stop(b);
    bed_run(bed, ALL_PROBES_MS);
    assert_int_equal(a->died[2], 0);
}

static void one_channel_says_nothing(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    /* What a has dialed ends and can't come back; what b has dialed stays. */
    member_close_port(b);
    conn_finish(b->peers->list->writers[0].conn);
    conn_finish(b->peers->list->writers[1].conn);
    bed_until(bed, !a->peers->list->readers[0].streaming &&
                       !a->peers->list->readers[1].streaming);
    bed_run(bed, A_WHILE_MS);
    assert_true(stream_writer_is_up(&a->peers->list->writers[0]));
    assert_int_equal(a->died[2], 0);
}

static void closed_ports_say_nothing(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);

    member_close_port(bed_member(bed, 2));
    bed_run(bed, A_WHILE_MS);
    assert_true(streams_up(a));
    assert_int_equal(a->died[2], 0);
}

static void each_url_has_to_refuse(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);
    /* Somebody listens at the second one. */
    const char *urls[] = {b->url, a->url, NULL};

    peers_add(a->peers, 2, urls);
    member_close_port(b);
    member_stop(b);
    bed_run(bed, ALL_PROBES_MS);
    assert_int_equal(a->died[2], 0);
}

static void who_never_was_there_has_not_died(void **state)
{
    struct bed *bed = *state;
    struct member *a = bed_member(bed, 1);
    struct member *b = bed_member(bed, 2);

    member_close_port(b);
    member_stop(b);
    member_stop(a);
    member_start(a);
    a->died[2] = 0;
    peers_add(a->peers, 2, b->urls);
    bed_run(bed, A_WHILE_MS);
    assert_int_equal(a->died[2], 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define WITH_TWO(f) cmocka_unit_test_setup_teardown(f, open_two, close_bed)
        WITH_TWO(ends_are_told_once),
        WITH_TWO(ports_may_close_later),
        WITH_TWO(a_reset_probe_is_repeated),
        WITH_TWO(queued_stream_requests_prove_nothing),
        WITH_TWO(open_ports_say_that_it_lives),
        WITH_TWO(one_channel_says_nothing),
        WITH_TWO(closed_ports_say_nothing),
        WITH_TWO(each_url_has_to_refuse),
        WITH_TWO(who_never_was_there_has_not_died),
    };

    (void)signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
