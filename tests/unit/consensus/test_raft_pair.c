/* Tests orders of messages and syncs between two voters, as seen by the first. */
#include "chorad/raft.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Completes all appends. */
static void drain_updates(struct raft *raft)
{
    struct raft_update update;

    while (raft_has_update(raft)) {
        raft_update(raft, &update);
        if (update.committed_count > 0)
            raft_applied(raft,
                         update.committed[update.committed_count - 1].index);
        if (update.append != NULL)
            raft_append_done(raft, update.append);
    }
}

static void follower_responds(struct raft *raft, enum raft_message_type type)
{
    struct raft_message response = {
        .type = type, .from = 2, .to = 1, .term = 1};

    drain_updates(raft);
    response.index = raft_last_index(raft);
    assert_int_equal(raft_step(raft, &response), 0);
}

static void assert_announces(const struct raft_update *update, uint64_t commit)
{
    assert_true(update->message_count > 0);
    for (size_t i = 0; i < update->message_count; i++)
        assert_int_equal(update->messages[i].commit, commit);
}

static struct raft *new_first_voter(bool pre_vote)
{
    struct raft_conf_state conf = {0};
    struct raft_config config;
    struct errmsg msg;
    struct raft *raft;

    raft_config_init(&config);
    config.id = 1;
    config.async_storage = true;
    config.pre_vote = pre_vote;
    raft_ids_add(&conf.voters, 1);
    raft_ids_add(&conf.voters, 2);
    assert_int_equal(raft_new(&raft, &config,
                              &(struct raft_init){.conf_state = &conf}, &msg),
                     0);
    raft_conf_state_close(&conf);
    return raft;
}

static void a_pre_vote_counts_for_one_term_only(void **state)
{
    struct raft *raft = new_first_voter(true);
    struct raft_status status;

    (void)state;
    for (int timeouts = 0; timeouts < 2; timeouts++) {
        raft_campaign(raft);
        follower_responds(raft, RAFT_MSG_PRE_VOTE_RESP);
        drain_updates(raft);
    }
    follower_responds(raft, RAFT_MSG_VOTE_RESP);
    raft_status(raft, &status);
    assert_int_equal(status.role, RAFT_LEADER);
    raft_free(raft);
}

static void a_removal_is_announced_after_the_sync(void **state)
{
    struct raft_conf_change removal = {
        .v1 = true,
        .change_count = 1,
        .changes[0] = {RAFT_CONF_REMOVE_NODE, 2}};
    struct raft *raft = new_first_voter(false);
    struct raft_update update;

    (void)state;
    raft_campaign(raft);
    follower_responds(raft, RAFT_MSG_VOTE_RESP);
    follower_responds(raft, RAFT_MSG_APP_RESP);
    assert_int_equal(raft_propose_conf_change(raft, &removal), 0);
    follower_responds(raft, RAFT_MSG_APP_RESP);

    raft_tick(raft); /* A heartbeat carries a commit index too. */
    raft_update(raft, &update);
    assert_int_equal(update.append->hard_state.commit, 2);
    assert_announces(&update, 1);
    raft_append_done(raft, update.append);
    raft_update(raft, &update);
    assert_announces(&update, 2);
    raft_free(raft);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pre_vote_counts_for_one_term_only),
        cmocka_unit_test(a_removal_is_announced_after_the_sync),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
