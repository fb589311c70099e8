/* Tests when the leader of two voters announces the commit of the follower's removal. */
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

static void the_leader_syncs_the_commit_first(void **state)
{
    struct raft_conf_change removal = {
        .v1 = true,
        .change_count = 1,
        .changes[0] = {RAFT_CONF_REMOVE_NODE, 2}};
    struct raft_conf_state conf = {0};
    struct raft_config config;
    struct raft_update update;
    struct errmsg msg;
    struct raft *raft;

    (void)state;
    raft_config_init(&config);
    config.id = 1;
    config.async_storage = true;
    config.pre_vote = false;
    raft_ids_add(&conf.voters, 1);
    raft_ids_add(&conf.voters, 2);
    assert_int_equal(raft_new(&raft, &config,
                              &(struct raft_init){.conf_state = &conf}, &msg),
                     0);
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
    raft_conf_state_close(&conf);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_leader_syncs_the_commit_first),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
