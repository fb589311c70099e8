/* Tests when a joiner, which knows no voters, accepts a new peer. */
#include "node/engine/internal.h"
#include "node/standing/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define UNUSED "[{\"id\":2,\"peerURLs\":[\"http://b:2380\"]}]"
#define USED                                                                   \
    "[{\"id\":2,\"peerURLs\":[\"http://b:2380\"],\"clientURLs\":[\"http://"    \
    "b:2379\"]}]"

uint64_t __wrap_peers_active_since(const struct peers *peers, uint64_t id);

/* A deferred peer has no stream. */
uint64_t __wrap_peers_active_since(const struct peers *peers, uint64_t id)
{
    (void)peers;
    (void)id;
    return 0;
}

/* Member 1 joins a cluster of that size, and the others introduce themselves as new.
 * Returns how many it defers before it accepts one. */
static uint64_t count_deferred(const char *listed, uint64_t size)
{
    struct engine engine = {.leader = RAFT_NONE};
    struct domain domain = {.member_id = 1};
    struct remote remote = {0};
    struct standing standing = {.engine = &engine,
                                .domain = &domain,
                                .remote = &remote,
                                .deferred_ends_ns = UINT64_MAX};
    const struct identity peer = {.is_new = true};
    struct cluster_list list = {0};
    uint64_t next = 2;

    for (uint64_t id = 2; id <= size; id++)
        raft_ids_add(&remote.peer_ids, id);
    assert_int_equal(cluster_list_read(bytes_of_string(listed), &list), 0);
    standing_note_join(&standing, &list);
    while (next <= size && standing_defer_new_peer(&standing, next, &peer))
        next++;
    cluster_list_close(&list);
    raft_ids_close(&remote.peer_ids);
    raft_ids_close(&standing.deferred_ids);
    return next - 2;
}

static void an_unused_cluster_needs_a_majority_of_its_members(void **state)
{
    (void)state;
    assert_int_equal(count_deferred(UNUSED, 2), 0);
    assert_int_equal(count_deferred(UNUSED, 3), 0);
    assert_int_equal(count_deferred(UNUSED, 4), 1);
    assert_int_equal(count_deferred(UNUSED, 5), 1);
    assert_int_equal(count_deferred(UNUSED, 7), 2);
}

static void new_peers_of_a_used_cluster_wait_for_a_leader(void **state)
{
    (void)state;
    assert_int_equal(count_deferred(USED, 3), 2);
    assert_int_equal(count_deferred(USED, 5), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_unused_cluster_needs_a_majority_of_its_members),
        cmocka_unit_test(new_peers_of_a_used_cluster_wait_for_a_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
