/* Checks which member must follow a restore, and which members are separate clusters. */
#include "node/other_clusters/compare.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define RESTORED_MS 100000
#define RESTORE_AGE_MS 5000
#define CLUSTER_ID 0xc1
#define CALLER_ID 2

static const struct compare_facts unstarted = {.names_caller = true,
                                               .unstarted_id = CALLER_ID,
                                               .now_ms = RESTORED_MS +
                                                         RESTORE_AGE_MS};

static struct member_view restored_view(uint64_t restored_ms, uint64_t origin)
{
    return (struct member_view){
        .identity = {.origin = origin, .restored_ms = restored_ms},
        .cluster_id = CLUSTER_ID,
        .term = 1,
        .idle_ms = 1,
        .follows_restores = true};
}

/* A member with data, which has a leader if `idle_ms` is 0. */
static struct member_view old_view(uint64_t history, uint64_t idle_ms)
{
    return (struct member_view){.identity = {.origin = 1, .history = history},
                                .member_id = CALLER_ID,
                                .cluster_id = CLUSTER_ID,
                                .term = 2,
                                .idle_ms = idle_ms,
                                .has_leader = idle_ms == 0,
                                .follows_restores = true};
}

static enum comparison compare(struct member_view own,
                               struct member_view caller,
                               struct compare_facts facts)
{
    return compare_members(&own, &caller, &facts);
}

static void only_data_from_before_the_restore_is_given_up(void **state)
{
    struct member_view own = restored_view(RESTORED_MS, 7);

    (void)state;
    assert_int_equal(compare(own, old_view(3, RESTORE_AGE_MS + 1), unstarted),
                     COMPARE_RESTORED);
    assert_int_equal(compare(own, old_view(3, RESTORE_AGE_MS), unstarted),
                     COMPARE_TOO_CLOSE);
    assert_int_equal(compare(own,
                             old_view(3, RESTORE_AGE_MS - COMPARE_TIMEOUT_MS),
                             unstarted),
                     COMPARE_OUTDATED);
    assert_int_equal(compare(own, old_view(3, 0), unstarted), COMPARE_OUTDATED);
}

static void a_request_that_has_waited_abandons_no_restore(void **state)
{
    struct compare_facts facts = unstarted;

    (void)state;
    facts.longest_pause_ms = 1;
    assert_int_equal(compare(restored_view(RESTORED_MS, 7),
                             old_view(3, RESTORE_AGE_MS - COMPARE_TIMEOUT_MS),
                             facts),
                     COMPARE_TOO_CLOSE);
}

static void a_clock_that_was_set_back_costs_no_data(void **state)
{
    struct member_view own = restored_view(unstarted.now_ms + 1, 7);
    struct member_view empty = {
        .idle_ms = 1, .has_empty_log = true, .follows_restores = true};

    (void)state;
    assert_int_not_equal(compare(own, old_view(3, UINT64_MAX), unstarted),
                         COMPARE_RESTORED);
    assert_int_equal(compare(own, empty, unstarted), COMPARE_RESTORED);
    assert_int_equal(compare_age_ms(2, 1), 0);
}

static void a_member_is_asked_to_join_once(void **state)
{
    struct member_view own = restored_view(RESTORED_MS, 7);
    struct member_view joiner = {.member_id = CALLER_ID,
                                 .cluster_id = CLUSTER_ID,
                                 .idle_ms = UINT64_MAX,
                                 .has_empty_log = true,
                                 .follows_restores = true};
    struct compare_facts started = unstarted;

    (void)state;
    assert_int_equal(compare(own, joiner, unstarted), COMPARE_IDLE);
    joiner.identity.origin = 7;
    joiner.has_empty_log = false;
    assert_int_equal(compare(own, joiner, unstarted), COMPARE_IDLE);
    started.unstarted_id = 0;
    assert_int_equal(compare(own, old_view(3, UINT64_MAX), started),
                     COMPARE_IDLE);
}

static void only_the_leader_admits_a_member_that_has_lost_its_data(void **state)
{
    struct member_view own = restored_view(RESTORED_MS, 7);
    struct member_view empty = {
        .idle_ms = UINT64_MAX, .has_empty_log = true, .follows_restores = true};
    struct compare_facts facts = unstarted;

    (void)state;
    own.term = 2;
    assert_int_equal(compare(own, empty, facts), COMPARE_TOO_EARLY);
    assert_int_equal(compare(own, old_view(3, UINT64_MAX), facts),
                     COMPARE_RESTORED);
    empty.pending_id = CALLER_ID;
    assert_int_equal(compare(own, empty, facts), COMPARE_RESTORED);
    empty.pending_id = CALLER_ID + 1;
    own.idle_ms = 0;
    own.has_leader = true;
    assert_int_equal(compare(own, empty, facts), COMPARE_TOO_EARLY);
    facts.is_leader = true;
    assert_int_equal(compare(own, empty, facts), COMPARE_RESTORED);
}

static void a_member_without_auto_rejoin_keeps_its_data(void **state)
{
    struct member_view caller = old_view(3, UINT64_MAX);

    (void)state;
    caller.follows_restores = false;
    assert_int_equal(compare(restored_view(RESTORED_MS, 7), caller, unstarted),
                     COMPARE_IDLE);
}

static void exactly_one_of_two_restores_wins(void **state)
{
    (void)state;
    for (uint64_t later_ms = RESTORED_MS; later_ms <= RESTORED_MS + 1;
         later_ms++) {
        struct member_view first = restored_view(RESTORED_MS, 7);
        struct member_view second = restored_view(later_ms, 8);

        assert_int_equal(compare(second, first, unstarted), COMPARE_RESTORED);
        assert_int_equal(compare(first, second, unstarted), COMPARE_IDLE);
    }
}

static void a_restored_member_first_asks_whether_it_is_outdated(void **state)
{
    struct member_view restored = restored_view(RESTORED_MS, 7);
    struct compare_facts facts = unstarted;

    (void)state;
    facts.awaits_peers = true;
    assert_int_equal(compare(restored, old_view(3, UINT64_MAX), facts),
                     COMPARE_TOO_EARLY);
    restored.idle_ms = RESTORE_AGE_MS;
    assert_int_equal(compare(old_view(3, RESTORE_AGE_MS - 1), restored, facts),
                     COMPARE_CALLER_OUTDATED);
    assert_int_equal(compare(old_view(3, RESTORE_AGE_MS), restored, facts),
                     COMPARE_IDLE);
}

static void a_joiner_does_not_abandon_the_restore(void **state)
{
    struct member_view joiner = restored_view(RESTORED_MS, 7);

    (void)state;
    joiner.idle_ms = UINT64_MAX;
    joiner.has_empty_log = true;
    assert_int_equal(
        compare(old_view(3, RESTORE_AGE_MS + 1), joiner, unstarted),
        COMPARE_IDLE);
}

static void an_abandoned_restore_admits_no_member(void **state)
{
    (void)state;
    assert_int_equal(compare(restored_view(IDENTITY_RESTORE_ABANDONED, 7),
                             old_view(3, UINT64_MAX), unstarted),
                     COMPARE_IDLE);
}

static void a_restore_that_has_served_is_not_abandoned(void **state)
{
    struct member_view own = restored_view(RESTORED_MS, 7);

    (void)state;
    own.term = 2;
    own.identity.history = 9;
    own.idle_ms = 0;
    own.has_leader = true;
    assert_int_equal(compare(own, old_view(3, 1), unstarted),
                     COMPARE_UNREMARKABLE);
    assert_int_equal(compare(own, old_view(3, 0), unstarted), COMPARE_SEPARATE);
}

static void separate_clusters_have_two_leaders_and_name_each_other(void **state)
{
    const struct compare_facts named = {.names_caller = true};
    struct member_view other_id = old_view(3, 0);

    (void)state;
    other_id.cluster_id++;
    assert_int_equal(compare(old_view(3, 0), other_id, named),
                     COMPARE_SEPARATE);
    assert_int_equal(compare(old_view(3, 0), old_view(4, 0), named),
                     COMPARE_SEPARATE);
    assert_int_equal(compare(old_view(3, 0), old_view(3, 0), named),
                     COMPARE_UNREMARKABLE);
    assert_int_equal(compare(old_view(3, 0), old_view(4, 1), named),
                     COMPARE_UNREMARKABLE);
    assert_int_equal(
        compare(old_view(3, 0), other_id, (struct compare_facts){0}),
        COMPARE_UNREMARKABLE);
}

static void a_description_keeps_all_64_bits(void **state)
{
    struct member_view sent = restored_view(RESTORED_MS, UINT64_MAX);
    struct member_view received;
    char *text;

    (void)state;
    sent.member_id = sent.cluster_id = sent.term = sent.idle_ms =
        UINT64_MAX - 1;
    text = member_view_format(&sent, (const char *const[]){"http://a:1", NULL});
    assert_int_equal(member_view_parse(bytes_of_string(text), &received), 0);
    assert_int_equal(received.identity.origin, UINT64_MAX);
    assert_int_equal(received.identity.restored_ms, RESTORED_MS);
    assert_int_equal(received.member_id, UINT64_MAX - 1);
    assert_int_equal(received.cluster_id, UINT64_MAX - 1);
    assert_int_equal(received.term, UINT64_MAX - 1);
    assert_int_equal(received.idle_ms, UINT64_MAX - 1);
    assert_true(received.follows_restores);
    assert_int_equal(member_view_parse(bytes_of_string("{}"), &received),
                     ERR_INVALID);
    free(text);
}

static void a_restore_refuses_keys_of_an_unknown_origin(void **state)
{
    const struct identity restored = {.origin = 7, .restored_ms = RESTORED_MS};
    struct identity peer = {.revision = 2};
    uint64_t member;

    (void)state;
    assert_int_equal(identity_compare(&restored, &peer, &member),
                     IDENTITY_OTHER_ORIGIN);
    assert_int_equal(identity_compare(&peer, &restored, &member),
                     IDENTITY_OTHER_ORIGIN);
    peer.revision = 1;
    assert_int_equal(identity_compare(&restored, &peer, &member),
                     IDENTITY_SAME);
    assert_true(identity_adopt_history(&peer, &restored));
    assert_int_equal(peer.restored_ms, RESTORED_MS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_data_from_before_the_restore_is_given_up),
        cmocka_unit_test(a_request_that_has_waited_abandons_no_restore),
        cmocka_unit_test(a_clock_that_was_set_back_costs_no_data),
        cmocka_unit_test(a_member_is_asked_to_join_once),
        cmocka_unit_test(
            only_the_leader_admits_a_member_that_has_lost_its_data),
        cmocka_unit_test(a_member_without_auto_rejoin_keeps_its_data),
        cmocka_unit_test(exactly_one_of_two_restores_wins),
        cmocka_unit_test(a_restored_member_first_asks_whether_it_is_outdated),
        cmocka_unit_test(a_joiner_does_not_abandon_the_restore),
        cmocka_unit_test(an_abandoned_restore_admits_no_member),
        cmocka_unit_test(a_restore_that_has_served_is_not_abandoned),
        cmocka_unit_test(
            separate_clusters_have_two_leaders_and_name_each_other),
        cmocka_unit_test(a_description_keeps_all_64_bits),
        cmocka_unit_test(a_restore_refuses_keys_of_an_unknown_origin),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
