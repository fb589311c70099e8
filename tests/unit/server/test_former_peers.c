/* Checks which listeners on a former peer's address prevent a restore. */
#include "server/former_peers.h"

#include "chorad/base/file.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

/* Lists one peer at the loopback address `ip`, where a socket listens. The host's own peer
 * port is that socket's plus `port_offset`. */
static int check_with_peer_at(const char *ip, struct managed_host host,
                              int port_offset)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = inet_addr(ip)};
    socklen_t size = sizeof(address);
    char dir[] = "/tmp/former-peers-XXXXXX";
    struct errmsg msg = {""};
    struct buf stopped = {0};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    char *peers;
    int err;

    assert_true(fd >= 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(listen(fd, 1), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &size), 0);
    assert_non_null(mkdtemp(dir));
    peers = mem_printf("a=https://%s:%d", ip, ntohs(address.sin_port));
    assert_int_equal(managed_file_write(dir, MANAGED_PEERS, peers, &msg), 0);
    host.port = ntohs(address.sin_port) - MANAGED_PEER_PORT + port_offset;

    err = former_peers_check(dir, &host, &stopped, &msg);
    assert_int_equal(stopped.len, 0);
    assert_int_equal(file_remove_tree(dir, &msg), 0);
    free(peers);
    (void)close(fd);
    return err;
}

static int check_beside_listener(struct managed_host host, int port_offset)
{
    return check_with_peer_at("127.0.0.1", host, port_offset);
}

static void own_member_does_not_count(void **state)
{
    (void)state;
    assert_int_equal(
        check_beside_listener((struct managed_host){.address = "m1"}, 0), 0);
    /* A connection to this address comes from 127.0.0.1. */
    assert_int_equal(check_with_peer_at("127.0.1.1",
                                        (struct managed_host){.address = "m1"},
                                        0),
                     0);
}

static void other_member_on_this_host_counts(void **state)
{
    (void)state;
    assert_int_equal(
        check_beside_listener((struct managed_host){.address = "m1"}, -10),
        ERR_BUSY);
    /* This member listens only on its own loopback address. */
    assert_int_equal(
        check_beside_listener((struct managed_host){.address = "127.0.0.2"}, 0),
        ERR_BUSY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(own_member_does_not_count),
        cmocka_unit_test(other_member_on_this_host_counts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
