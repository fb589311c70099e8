/* Tests how a running member classifies a peer's offer of a rejoin. */
#include "node/startup/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const char *const url_a[] = {"http://a:2380", NULL};
static const char *const url_b[] = {"http://b:2380", NULL};

/* The peer lists member 1 at url_a and member 2 at url_b, and offers a rejoin. */
static enum startup_fact classify(struct report_self self)
{
    struct cluster_list list = {0};
    enum startup_fact fact;

    assert_int_equal(
        cluster_list_read(
            bytes_of_string("[{\"id\":1,\"peerURLs\":[\"http://a:2380\"]},"
                            "{\"id\":2,\"peerURLs\":[\"http://b:2380\"]}]"),
            &list),
        0);
    fact = report_classify_running(CLUSTER_OFFER_READY, &list, &self);
    cluster_list_close(&list);
    return fact;
}

static void unused_wal_is_given_up_only_on_its_own_host(void **state)
{
    struct report_self self = {
        .id = 1, .urls = url_a, .has_valid_id = true, .has_unused_wal = true};

    (void)state;
    assert_int_equal(classify(self), PEERS_OFFERING);
    self.urls = url_b;
    assert_int_equal(classify(self), PEERS_UNLISTED);
    self.id = 3;
    assert_int_equal(classify(self), PEERS_OFFERING);
}

static void removed_member_ignores_a_peer_that_still_lists_it(void **state)
{
    struct report_self self = {.id = 1, .urls = url_a, .is_removed = true};

    (void)state;
    assert_int_equal(classify(self), PEERS_SILENT);
    self.id = 3;
    assert_int_equal(classify(self), PEERS_OFFERING);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unused_wal_is_given_up_only_on_its_own_host),
        cmocka_unit_test(removed_member_ignores_a_peer_that_still_lists_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
