/* Logs that somebody has to read: whoever writes doesn't wait for them, and is
 * told how many lines they have missed. */
#include "base/log_file.h"
#include "chorad/base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LINES 2000 /* more than any of them takes */

/* What comes within a moment: terminals take their time. */
static void read_some(int fd, struct buf *text)
{
    struct pollfd p = {.fd = fd, .events = POLLIN};

    while (poll(&p, 1, 50) > 0) {
        ssize_t n = read(fd, buf_reserve(text, 4096), 4096);

        assert_true(n > 0);
        text->len += (size_t)n;
    }
    *buf_reserve(text, 1) = '\0';
}

/* Those that are there, and those that are said to be lost. */
static size_t count_lines(const struct buf *text)
{
    const char *told = strstr((char *)text->data, "\"lines\":");
    size_t n = told != NULL ? strtoul(told + 8, NULL, 10) - 1 : 0;

    for (size_t i = 1; i < text->len; i++)
        n += text->data[i - 1] == '}' &&
             (text->data[i] == '\n' || text->data[i] == '\r');
    return n;
}

/* 0: each line that was written is there, or told, and not both. */
static size_t log_much(int reader)
{
    static const char *const name = "stderr";
    struct buf text = {0};
    size_t n = 0;

    (void)log_set_outputs(&name, 1, NULL);
    for (; n < LINES; n++)
        log_info("a line");
    do {
        read_some(reader, &text);
        log_info("a line");
        n++;
    } while (strstr((char *)text.data, "\"lines\":") == NULL);
    while (count_lines(&text) < n)
        read_some(reader, &text);
    n -= count_lines(&text);
    buf_close(&text);
    return n;
}

/* Puts it in stderr's place meanwhile. */
static void check_stream(int fd, int reader)
{
    int before = dup(STDERR_FILENO);
    size_t differ;

    assert_true(before >= 0);
    assert_int_equal(dup2(fd, STDERR_FILENO), STDERR_FILENO);
    /* The end, where a writer waits, or a line is neither there nor told. */
    (void)alarm(60);
    differ = log_much(reader);
    (void)alarm(0);
    assert_int_equal(dup2(before, STDERR_FILENO), STDERR_FILENO);
    (void)close(before);
    (void)close(fd);
    (void)close(reader);
    assert_int_equal(differ, 0);
}

static void test_pipe(void **state)
{
    int fds[2];

    (void)state;
    assert_int_equal(pipe(fds), 0);
    check_stream(fds[1], fds[0]);
}

static void test_socket(void **state)
{
    int fds[2];

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    check_stream(fds[1], fds[0]);
}

static void test_terminal(void **state)
{
    int reader = posix_openpt(O_RDWR | O_NOCTTY);
    int fd;

    (void)state;
    assert_true(reader >= 0);
    assert_int_equal(grantpt(reader), 0);
    assert_int_equal(unlockpt(reader), 0);
    fd = open(ptsname(reader), O_RDWR | O_NOCTTY);
    assert_true(fd >= 0);
    check_stream(fd, reader);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pipe),
        cmocka_unit_test(test_socket),
        cmocka_unit_test(test_terminal),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
