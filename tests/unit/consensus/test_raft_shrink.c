/* Tests how a removal that lowers the quorum reaches the disks of the voters. */
#include "chorad/raft.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define REMOVAL_INDEX 2

/* Member 1, and the results of its updates. */
struct voter {
    struct raft *raft;
    uint64_t stored_commit;
    uint64_t sent_commit;
    uint64_t applied;
    bool has_asked_for_votes;
};

static void record_update(struct voter *voter, const struct raft_update *update)
{
    for (size_t i = 0; i < update->message_count; i++) {
        voter->sent_commit = update->messages[i].commit;
        voter->has_asked_for_votes |= update->messages[i].type == RAFT_MSG_VOTE;
    }
    if (update->committed_count > 0) {
        voter->applied = update->committed[update->committed_count - 1].index;
        raft_applied(voter->raft, voter->applied);
    }
    if (update->append != NULL)
        voter->stored_commit = update->append->hard_state.commit;
}

/* Completes all appends. */
static void drain_updates(struct voter *voter)
{
    struct raft_update update;

    while (raft_has_update(voter->raft)) {
        raft_update(voter->raft, &update);
        record_update(voter, &update);
        if (update.append != NULL)
            raft_append_done(voter->raft, update.append);
    }
}

static void receive(struct voter *voter, struct raft_message message)
{
    message.to = 1;
    assert_int_equal(raft_step(voter->raft, &message), 0);
    drain_updates(voter);
}

static struct voter open_voter(uint64_t voters)
{
    struct raft_conf_state conf = {0};
    struct raft_config config;
    struct voter voter = {0};
    struct errmsg msg;

    raft_config_init(&config);
    config.id = 1;
    config.async_storage = true;
    config.pre_vote = false;
    for (uint64_t id = 1; id <= voters; id++)
        raft_ids_add(&conf.voters, id);
    assert_int_equal(raft_new(&voter.raft, &config,
                              &(struct raft_init){.conf_state = &conf}, &msg),
                     0);
    raft_conf_state_close(&conf);
    return voter;
}

static struct raft_conf_change removal_of(uint64_t id)
{
    return (struct raft_conf_change){.v1 = true,
                                     .change_count = 1,
                                     .changes[0] = {RAFT_CONF_REMOVE_NODE, id}};
}

static void majority_responds(struct voter *leader, uint64_t voters,
                              enum raft_message_type type)
{
    drain_updates(leader);
    for (uint64_t id = 2; id <= voters / 2 + 1; id++)
        receive(leader,
                (struct raft_message){.type = type,
                                      .from = id,
                                      .term = 1,
                                      .index = raft_last_index(leader->raft)});
}

static struct voter leader_that_has_committed_removal(uint64_t voters,
                                                      uint64_t id)
{
    struct raft_conf_change removal = removal_of(id);
    struct voter leader = open_voter(voters);

    raft_campaign(leader.raft);
    majority_responds(&leader, voters, RAFT_MSG_VOTE_RESP);
    majority_responds(&leader, voters, RAFT_MSG_APP_RESP);
    assert_int_equal(raft_propose_conf_change(leader.raft, &removal), 0);
    majority_responds(&leader, voters, RAFT_MSG_APP_RESP);
    raft_tick(leader.raft);
    drain_updates(&leader);
    return leader;
}

/* It has the removal and one later entry from member 2. */
static struct voter follower_of_four(uint64_t removed, uint64_t commit)
{
    struct raft_conf_change removal = removal_of(removed);
    struct raft_entry entries[] = {{0}, raft_conf_change_entry(&removal), {0}};
    struct voter follower = open_voter(4);

    for (size_t i = 0; i < 3; i++) {
        entries[i].term = 1;
        entries[i].index = i + 1;
    }
    receive(&follower, (struct raft_message){.type = RAFT_MSG_APP,
                                             .from = 2,
                                             .term = 1,
                                             .entries = entries,
                                             .entry_count = 3,
                                             .commit = commit});
    raft_entry_unref(&entries[1]);
    return follower;
}

/* The removed member's disk may be slow, so the report must not lead to another sync. */
static void assert_waits_for_report(struct voter *voter)
{
    struct raft_update update;

    assert_int_equal(voter->stored_commit, REMOVAL_INDEX - 1);
    assert_int_equal(voter->applied, REMOVAL_INDEX - 1);
    raft_report_removed(voter->raft);
    raft_update(voter->raft, &update);
    record_update(voter, &update);
    assert_int_equal(voter->applied, REMOVAL_INDEX);
    raft_append_close(update.append);
    raft_free(voter->raft);
}

static void a_leader_announces_its_removal_and_waits(void **state)
{
    struct voter leader = leader_that_has_committed_removal(2, 1);

    (void)state;
    assert_int_equal(leader.sent_commit, REMOVAL_INDEX);
    assert_waits_for_report(&leader);
    leader = leader_that_has_committed_removal(4, 1);
    assert_waits_for_report(&leader);
}

/* Its log may be the longest, so that only it can win an election. */
static void a_follower_campaigns_while_it_waits(void **state)
{
    struct voter follower = follower_of_four(1, REMOVAL_INDEX);

    (void)state;
    raft_campaign(follower.raft);
    drain_updates(&follower);
    assert_true(follower.has_asked_for_votes);
    assert_waits_for_report(&follower);
}

static void other_removals_do_not_wait(void **state)
{
    struct voter leaders[] = {leader_that_has_committed_removal(2, 2),
                              leader_that_has_committed_removal(3, 1)};

    (void)state;
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(leaders[i].stored_commit, REMOVAL_INDEX);
        assert_int_equal(leaders[i].applied, REMOVAL_INDEX);
        raft_free(leaders[i].raft);
    }
}

static void receive_pre_vote(struct voter *voter, uint64_t log_term)
{
    receive(voter, (struct raft_message){.type = RAFT_MSG_PRE_VOTE,
                                         .from = 3,
                                         .term = 3,
                                         .index = REMOVAL_INDEX,
                                         .log_term = log_term,
                                         .commit = REMOVAL_INDEX});
}

/* Member 3 knows of the commit, but has the shorter log. Member 1 would need three votes. */
static void a_vote_request_carries_the_commit(void **state)
{
    struct voter follower = follower_of_four(2, REMOVAL_INDEX - 1);

    (void)state;
    raft_forget_leader(follower.raft);
    receive_pre_vote(&follower, 2);
    assert_int_equal(follower.applied, REMOVAL_INDEX - 1);
    receive_pre_vote(&follower, 1);
    assert_int_equal(follower.applied, REMOVAL_INDEX);
    raft_campaign(follower.raft);
    drain_updates(&follower);
    assert_int_equal(follower.sent_commit, REMOVAL_INDEX);
    raft_free(follower.raft);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_announces_its_removal_and_waits),
        cmocka_unit_test(a_follower_campaigns_while_it_waits),
        cmocka_unit_test(other_removals_do_not_wait),
        cmocka_unit_test(a_vote_request_carries_the_commit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
