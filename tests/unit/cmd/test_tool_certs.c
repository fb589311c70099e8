/* chorad certs: members and clients get on with what it makes, and nothing that
 * is there is written over. */
#include "chorad/tool.h"

#include "tls_fixture.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
/* After the standard ones it needs. */
#include <cmocka.h>

static struct {
    char dir[32];
    char out[64];
} place;

static int make_place(void **state)
{
    (void)state;
    (void)strcpy(place.dir, "/tmp/chorad-certs-XXXXXX");
    if (mkdtemp(place.dir) == NULL)
        return -1;
    (void)snprintf(place.out, sizeof(place.out), "%s/certs", place.dir);
    return 0;
}

static int remove_place(void **state)
{
    (void)state;
    return file_remove_tree(place.dir, NULL);
}

/* Its exit code; what it prints isn't looked at. */
static int run_certs(const char *members, const char *host)
{
    char *argv[] = {
        (char[]){"chorad"}, (char[]){"certs"},       (char[]){"--out"},
        place.out,          (char[]){"--members"},   (char *)(uintptr_t)members,
        (char[]){"--host"}, (char *)(uintptr_t)host, NULL};
    int out = dup(STDOUT_FILENO);
    int code;

    (void)fflush(stdout);
    assert_non_null(freopen("/dev/null", "w", stdout));
    code = tool_main(8, argv);
    (void)fflush(stdout);
    assert_true(dup2(out, STDOUT_FILENO) >= 0);
    (void)close(out);
    return code;
}

static struct tls *open_tls(const char *name)
{
    int64_t now_s = (int64_t)(clock_wall_ns() / 1000000000);
    char *cert = mem_printf("%s/%s.pem", place.out, name);
    char *key = mem_printf("%s/%s.key", place.out, name);
    char *ca = mem_printf("%s/ca.pem", place.out);
    const struct tls_settings settings = {
        .cert_file = cert, .key_file = key, .trusted_ca_file = ca};
    struct errmsg msg = {""};
    struct tls *tls = NULL;

    if (tls_open(&settings, now_s, &tls, &msg) < 0)
        fail_msg("%s: %s", name, msg.text);
    free(cert);
    free(key);
    free(ca);
    return tls;
}

static void assert_connects(const char *from, const char *to, const char *host,
                            const char *common_name)
{
    struct tls *client = open_tls(from);
    struct tls *server = open_tls(to);
    struct tls_wire wire;

    /* The fixture's clock is of another time than these. */
    tls_wire_open_at(&wire, server, client, host,
                     (int64_t)(clock_wall_ns() / 1000000000));
    tls_wire_play(&wire);
    if (wire.server.err < 0 || wire.client.err < 0)
        fail_msg("%s to %s: %s", from, to, tls_reason(wire.server.session));
    assert_string_equal(tls_identity(wire.server.session)->common_name,
                        common_name);
    tls_wire_close(&wire);
    tls_close(client);
    tls_close(server);
}

static void all_get_on_with_each_other(void **state)
{
    (void)state;
    assert_int_equal(run_certs("etcd1,etcd2", "localhost,10.0.0.7"), 0);
    assert_connects("client", "etcd1/server", "localhost", "client");
    assert_connects("client", "etcd2/server", "127.0.0.1", "client");
    assert_connects("client", "etcd2/server", "10.0.0.7", "client");
    assert_connects("etcd1/peer", "etcd2/peer", "etcd2", "etcd1");
    /* One that comes later. */
    assert_int_equal(run_certs("etcd3", "localhost"), 0);
    assert_connects("etcd3/peer", "etcd1/peer", "etcd1", "etcd3");
}

static void nothing_is_written_over(void **state)
{
    struct buf before = {0};
    struct buf after = {0};
    char path[96];

    (void)state;
    assert_int_equal(run_certs("etcd1", "localhost"), 0);
    (void)snprintf(path, sizeof(path), "%s/etcd1/server.key", place.out);
    assert_int_equal(file_read(path, 10000, &before, NULL), 0);
    assert_int_equal(run_certs("etcd0,etcd1", "localhost"), 0);
    assert_int_equal(file_read(path, 10000, &after, NULL), 0);
    assert_int_equal(bytes_cmp(bytes_of(before.data, before.len),
                               bytes_of(after.data, after.len)),
                     0);
    assert_connects("etcd0/peer", "etcd1/peer", "etcd1", "etcd0");
    /* Half an authority isn't made whole by another one. */
    (void)snprintf(path, sizeof(path), "%s/ca.key", place.out);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(run_certs("etcd2", "localhost"), 1);
    assert_false(file_exists(path));
    buf_close(&before);
    buf_close(&after);
}

static void names_are_checked(void **state)
{
    (void)state;
    assert_int_equal(run_certs("../x", "localhost"), 1);
    assert_int_equal(run_certs("a,,b", "localhost"), 1);
    assert_int_equal(run_certs("a", ""), 1);
    assert_false(file_exists(place.out));
}

#define WITH_PLACE(test)                                                       \
    cmocka_unit_test_setup_teardown(test, make_place, remove_place)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        WITH_PLACE(all_get_on_with_each_other),
        WITH_PLACE(nothing_is_written_over),
        WITH_PLACE(names_are_checked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
