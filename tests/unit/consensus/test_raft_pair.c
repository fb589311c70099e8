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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pre_vote_counts_for_one_term_only),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
