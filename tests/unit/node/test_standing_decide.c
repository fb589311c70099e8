/* Checks the rules of standing_decide on every combination of facts. */
#include "node/standing/vote_and_serve.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define FACT_COUNT 14
#define COMBINATIONS (1u << FACT_COUNT)

static struct standing_facts facts_from_bits(unsigned bits)
{
    struct standing_facts f = {0};
    bool is_refused;
    bool *fields[FACT_COUNT] = {&f.awaits_founders, &f.awaits_admission,
                                &f.awaits_own_url,  &f.wal_unchecked,
                                &f.loss_suspected,  &f.lost_entries,
                                &f.diverged,        &f.is_removed,
                                &f.is_copy,         &f.refused_as_replaced,
                                &f.has_no_history,  &f.founded_alone,
                                &f.awaits_peers,    &is_refused};

    for (unsigned i = 0; i < FACT_COUNT; i++)
        *fields[i] = bits >> i & 1;
    f.data_refusal = is_refused ? "damaged" : NULL;
    return f;
}

static bool exchanges(struct standing_facts facts, enum raft_message_type type)
{
    return standing_allows(standing_decide(&facts).messages, type);
}

static bool is_waiting(struct standing_facts f)
{
    return f.awaits_founders || f.awaits_admission || f.awaits_own_url;
}

static void only_the_registered_member_acknowledges(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        struct standing_facts f = facts_from_bits(bits);
        bool hears = !is_waiting(f) && !f.is_copy && !f.lost_entries;

        assert_int_equal(exchanges(f, RAFT_MSG_APP), hears);
        assert_int_equal(exchanges(f, RAFT_MSG_HEARTBEAT), hears);
        assert_int_equal(exchanges(f, RAFT_MSG_APP_RESP),
                         hears && !f.is_removed);
        assert_int_equal(exchanges(f, RAFT_MSG_HEARTBEAT_RESP),
                         hears && !f.is_removed);
    }
}

static void a_vote_also_needs_a_complete_wal(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        struct standing_facts f = facts_from_bits(bits);
        bool votes = exchanges(f, RAFT_MSG_APP_RESP) && !f.wal_unchecked &&
                     !f.loss_suspected && !f.awaits_peers;

        assert_int_equal(exchanges(f, RAFT_MSG_VOTE), votes);
        assert_int_equal(exchanges(f, RAFT_MSG_PRE_VOTE), votes);
        assert_int_equal(exchanges(f, RAFT_MSG_TIMEOUT_NOW), votes);
    }
}

static void a_refusal_names_the_gravest_cause(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        struct standing_facts f = facts_from_bits(bits);
        struct standing_verdict verdict = standing_decide(&f);
        const char *cause = f.is_removed     ? "removed"
                            : f.is_copy      ? "a copy"
                            : f.lost_entries ? "lost entries"
                                             : NULL;

        assert_int_equal(verdict.is_excluded, cause != NULL);
        if (cause != NULL)
            assert_non_null(strstr(verdict.refusal, cause));
        else
            assert_ptr_equal(verdict.refusal, f.data_refusal);
    }
}

static void a_member_with_its_own_history_is_not_replaced(void **state)
{
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        struct standing_facts f = facts_from_bits(bits);
        enum standing_id id = standing_decide(&f).id;

        if (f.is_removed)
            assert_int_equal(id, STANDING_ID_REMOVED);
        else if (f.diverged)
            assert_int_equal(id, STANDING_ID_DIVERGED);
        else if (!f.has_no_history && !f.founded_alone)
            assert_int_equal(id, STANDING_ID_VALID);
        else
            assert_int_equal(id, f.refused_as_replaced ? STANDING_ID_REPLACED
                                                       : STANDING_ID_VALID);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_registered_member_acknowledges),
        cmocka_unit_test(a_vote_also_needs_a_complete_wal),
        cmocka_unit_test(a_refusal_names_the_gravest_cause),
        cmocka_unit_test(a_member_with_its_own_history_is_not_replaced),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
