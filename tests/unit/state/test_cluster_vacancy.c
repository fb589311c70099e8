/* Vacancies, and the steps of a rejoin that follow from them. */
#include "chorad/cluster.h"
#include "test_store.h"

#include <stdlib.h>

static char *url_a[] = {(char[]){"http://a:1"}, NULL};
static char *url_b[] = {(char[]){"http://b:1"}, NULL};
static char *url_c[] = {(char[]){"http://c:1"}, NULL};

static void apply_change(struct cluster *cluster, enum cluster_change_type type,
                         uint64_t id, const char *context)
{
    struct cluster_change change = {type, id, text(context)};

    assert_int_equal(cluster_check(cluster, &change, 9), 0);
    cluster_apply(cluster, &change);
}

/* A learner has a name if a rejoin adds it, and none if an operator does. */
static void add_at(struct cluster *cluster, uint64_t id, char **urls,
                   bool learner, const char *name)
{
    struct cluster_member member = {.id = id,
                                    .name = (char *)(uintptr_t)name,
                                    .peer_urls = urls,
                                    .is_learner = learner};
    char *json = cluster_member_json(&member);

    apply_change(cluster, learner ? CLUSTER_ADD_LEARNER : CLUSTER_ADD, id,
                 json);
    free(json);
}

static void promote(struct cluster *cluster, uint64_t id)
{
    char *json = cluster_promote_json(id);

    apply_change(cluster, CLUSTER_ADD, id, json);
    free(json);
}

static int step_for(const struct cluster *cluster, uint64_t id, char **urls)
{
    struct cluster_member joiner = {.id = id, .peer_urls = urls};

    return (int)cluster_rejoin_step(cluster, &joiner, 1).step;
}

static struct cluster *reopened(struct fixture *f, struct cluster *cluster)
{
    struct errmsg msg;

    if (cluster != NULL) {
        cluster_close(cluster);
        mark(f);
        reopen_store(f);
    }
    assert_int_equal(cluster_open(f->store, &cluster, &msg), 0);
    return cluster;
}

static struct cluster *three_voters(struct fixture *f)
{
    struct cluster *cluster = reopened(f, NULL);

    add_at(cluster, 1, url_a, false, "a");
    add_at(cluster, 2, url_b, false, "b");
    add_at(cluster, 3, url_c, false, "c");
    return cluster;
}

static void test_every_step_survives_a_restart(void **state)
{
    struct cluster *c = three_voters(*state);

    assert_int_equal(step_for(c, 7, url_b), CLUSTER_REJOIN_REMOVE);
    apply_change(c, CLUSTER_REMOVE, 2, CLUSTER_VACATE);
    c = reopened(*state, c);
    assert_int_equal(step_for(c, 2, url_b), CLUSTER_REJOIN_REFUSE);
    assert_int_equal(step_for(c, 7, url_b), CLUSTER_REJOIN_ADD);
    add_at(c, 7, url_b, true, "b");
    c = reopened(*state, c);
    assert_int_equal(step_for(c, 7, url_b), CLUSTER_REJOIN_PROMOTE);
    assert_int_equal(step_for(c, 8, url_c), CLUSTER_REJOIN_BUSY);
    promote(c, 7);
    c = reopened(*state, c);
    assert_int_equal(step_for(c, 7, url_b), CLUSTER_REJOIN_DONE);
    assert_int_equal(step_for(c, 8, url_c), CLUSTER_REJOIN_REMOVE);
    cluster_close(c);
}

static void test_operator_removal_is_final(void **state)
{
    struct cluster *c = three_voters(*state);

    apply_change(c, CLUSTER_REMOVE, 3, "");
    apply_change(c, CLUSTER_REMOVE, 2, CLUSTER_VACATE);
    add_at(c, 7, url_b, true, "b");
    apply_change(c, CLUSTER_REMOVE, 7, "");
    c = reopened(*state, c);
    assert_int_equal(step_for(c, 8, url_b), CLUSTER_REJOIN_REFUSE);
    assert_int_equal(step_for(c, 8, url_c), CLUSTER_REJOIN_REFUSE);
    assert_int_equal(cluster_seat_at(c, url_b, false), CLUSTER_SEAT_NONE);
    cluster_close(c);
}

static void test_voter_lost_twice_becomes_voter(void **state)
{
    struct cluster *c = three_voters(*state);

    apply_change(c, CLUSTER_REMOVE, 2, CLUSTER_VACATE);
    add_at(c, 7, url_b, true, "b");
    assert_int_equal(cluster_seat_at(c, url_b, false), CLUSTER_SEAT_USED);
    assert_int_equal(step_for(c, 8, url_b), CLUSTER_REJOIN_REMOVE);
    apply_change(c, CLUSTER_REMOVE, 7, CLUSTER_VACATE);
    add_at(c, 8, url_b, true, "b");
    assert_int_equal(step_for(c, 8, url_b), CLUSTER_REJOIN_PROMOTE);
    cluster_close(c);
}

static void test_operator_learner_stays_learner(void **state)
{
    struct cluster *c = three_voters(*state);

    apply_change(c, CLUSTER_REMOVE, 2, CLUSTER_VACATE);
    add_at(c, 7, url_b, true, "");
    assert_int_equal(cluster_seat_at(c, url_b, false), CLUSTER_SEAT_UNUSED);
    assert_int_equal(step_for(c, 7, url_b), CLUSTER_REJOIN_DONE);
    /* A voter is not removed while there is no room for its successor. */
    assert_int_equal(step_for(c, 9, url_c), CLUSTER_REJOIN_FULL);
    apply_change(c, CLUSTER_REMOVE, 7, CLUSTER_VACATE);
    add_at(c, 8, url_b, true, "b");
    assert_int_equal(step_for(c, 8, url_b), CLUSTER_REJOIN_DONE);
    cluster_close(c);
}

static void test_unpublished_voter_is_used_if_host_has_data(void **state)
{
    struct cluster *c = three_voters(*state);

    apply_change(c, CLUSTER_REMOVE, 2, CLUSTER_VACATE);
    add_at(c, 7, url_b, true, "b");
    promote(c, 7);
    assert_int_equal(cluster_seat_at(c, url_b, true), CLUSTER_SEAT_USED);
    assert_int_equal(cluster_seat_at(c, url_b, false), CLUSTER_SEAT_UNUSED);
    /* Old data must not displace a voter that an operator has added. */
    apply_change(c, CLUSTER_REMOVE, 7, "");
    add_at(c, 8, url_b, false, "");
    assert_int_equal(cluster_seat_at(c, url_b, true), CLUSTER_SEAT_UNUSED);
    cluster_close(c);
}

/* Lookups accept any spelling, but applying an entry compares the text. */
static void test_other_spelling(void **state)
{
    char *upper_b[] = {(char[]){"http://B.:1"}, NULL};
    struct cluster *c = three_voters(*state);

    assert_int_equal(cluster_find_at(c, upper_b)->id, 2);
    add_at(c, 4, upper_b, false, "");
    assert_int_equal(cluster_find_at(c, upper_b)->id, 4);
    assert_int_equal(cluster_find_at(c, url_b)->id, 2);
    apply_change(c, CLUSTER_REMOVE, 2, CLUSTER_VACATE);
    apply_change(c, CLUSTER_REMOVE, 4, "");
    assert_int_equal(step_for(c, 7, upper_b), CLUSTER_REJOIN_ADD);
    cluster_close(c);
}

#define WITH_STORE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_STORE(test_every_step_survives_a_restart),
        WITH_STORE(test_operator_removal_is_final),
        WITH_STORE(test_other_spelling),
        WITH_STORE(test_voter_lost_twice_becomes_voter),
        WITH_STORE(test_operator_learner_stays_learner),
        WITH_STORE(test_unpublished_voter_is_used_if_host_has_data),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
