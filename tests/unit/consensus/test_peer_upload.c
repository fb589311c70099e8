/* Tests the reasons that are logged for a snapshot that is not sent. */
#include "peer_fixture.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

/* Returns the write end of the image's pipe. The upload waits for its data. */
static int start_upload(struct member *from, uint64_t to)
{
    struct raft_message m = message_of(RAFT_MSG_SNAP, from->id, to);
    int fds[2];

    assert_int_equal(pipe(fds), 0);
    peers_send_snapshot(from->peers, &m, fds[0], NULL);
    return fds[1];
}

static void expect_reason(struct bed *bed, uint64_t to, const char *reason)
{
    struct member *sender = bed_member(bed, 1);
    size_t failed = sender->sent_failed;
    char *path = mem_printf("%s/log-%zu", bed->dir, failed);
    struct buf log = {0};
    size_t bad;
    int fd;

    assert_int_equal(log_set_outputs(&(const char *){path}, 1, &bad), 0);
    log_set_level(LOG_WARN);
    fd = start_upload(sender, to);
    bed_until(bed, sender->sent_failed > failed);
    (void)close(fd);
    assert_int_equal(log_set_outputs(&(const char *){"stderr"}, 1, &bad), 0);
    log_set_level(LOG_ERROR);
    assert_int_equal(file_read(path, SIZE_MAX, &log, NULL), 0);
    assert_non_null(memmem(log.data, log.len, reason, strlen(reason)));
    buf_close(&log);
    free(path);
}

static void each_refusal_has_its_reason(void **state)
{
    struct bed *bed = mem_alloc(sizeof(*bed));
    int fd;

    (void)state;
    log_set_level(LOG_ERROR);
    bed_open(bed, 2);
    bed_introduce(bed);
    fd = start_upload(bed_member(bed, 1), 2);
    expect_reason(bed, 9, "no such member");
    expect_reason(bed, 2, "another snapshot is being sent");
    bed_close(bed);
    (void)close(fd);
    free(bed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_refusal_has_its_reason),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
