/* Three members and more: what they do for each other. */
#include "node_fixture.h"

#include "chorad/base/clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include <cmocka.h>

static int set_up(void **state)
{
    struct nodes *nodes = mem_zalloc(sizeof(*nodes));

    nodes_open(nodes, 3);
    *state = nodes;
    return 0;
}

static int tear_down(void **state)
{
    nodes_close(*state);
    free(*state);
    return 0;
}

static int64_t revision(const struct test_node *n)
{
    return mvcc_revision(node_mvcc(n->node));
}

static uint64_t id_of(const struct test_node *n)
{
    return node_status(n->node).member_id;
}

static bool are_equal(const struct nodes *nodes, int64_t rev)
{
    for (size_t i = 0; i < NODES_MAX; i++)
        if (nodes->list[i].node != NULL && revision(&nodes->list[i]) != rev)
            return false;
    return true;
}

/* The one that leads just now; waits for it. */
static struct test_node *leader_of(struct nodes *nodes)
{
    nodes_until(nodes, nodes_leader(nodes) != NULL);
    return nodes_leader(nodes);
}

static struct test_node *follower_of(struct nodes *nodes)
{
    nodes_until(nodes, nodes_follower(nodes) != NULL);
    return nodes_follower(nodes);
}

/* ---- any request at any member ---- */

static void a_follower_serves_what_the_leader_decides(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n;
    int64_t ttl_s;
    int64_t before;

    nodes_start_all(nodes);
    n = follower_of(nodes);
    before = revision(leader_of(nodes));
    assert_int_equal(nodes_put(n, "key", "value"), 0);
    assert_int_equal(nodes_barrier(n), 0);
    assert_int_equal(revision(n), before + 1);
    assert_int_equal(nodes_grant(n, 7, 60), 0);
    assert_int_equal(nodes_renew(n, 7, &ttl_s), 0);
    assert_int_equal(ttl_s, 60);
    assert_int_equal(nodes_renew(n, 8, &ttl_s), 0);
    assert_int_equal(ttl_s, 0);
    nodes_until(nodes, are_equal(nodes, before + 1));
}

enum { RENEWALS = 3 };

struct renewed {
    struct node_renewal renewal;
    struct node_kept kept[3];
    unsigned *answered;
};

static void on_renewed(struct node_renewal *renewal)
{
    (*container_of(renewal, struct renewed, renewal)->answered)++;
}

/* All at once: the first goes alone, the others share a message. */
static void renew_leases(struct test_node *n, int64_t first_s, int64_t second_s)
{
    struct renewed list[RENEWALS];
    unsigned answered = 0;

    for (int i = 0; i < RENEWALS; i++) {
        list[i] = (struct renewed){.kept = {{.id = 7}, {.id = 8}, {.id = 9}},
                                   .answered = &answered};
        list[i].renewal = (struct node_renewal){
            .kept = list[i].kept, .n = 3, .done = on_renewed};
        node_renew(n->node, &list[i].renewal);
    }
    nodes_until(n->all, answered == RENEWALS);
    for (int i = 0; i < RENEWALS; i++) {
        assert_int_equal(list[i].renewal.err, 0);
        assert_int_equal(list[i].renewal.renewed, 3);
        assert_int_equal(list[i].kept[0].ttl_s, first_s);
        assert_int_equal(list[i].kept[1].ttl_s, second_s);
        assert_int_equal(list[i].kept[2].ttl_s, 0);
    }
}

static void a_follower_has_many_leases_renewed(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n;

    nodes_start_all(nodes);
    n = follower_of(nodes);
    assert_int_equal(nodes_grant(n, 7, 60), 0);
    assert_int_equal(nodes_grant(n, 8, 100), 0);
    renew_leases(n, 60, 100);
    /* The leader finds one expired, whose end it has to await. */
    lessor_promote(node_lessor(leader_of(nodes)->node),
                   clock_mono_ns() - UINT64_C(61000000000), 0);
    lessor_expire_until(node_lessor(leader_of(nodes)->node), clock_mono_ns());
    renew_leases(n, 0, 100);
}

struct looked_up {
    struct node_lease_query query;
    struct arena arena;
    bool done;
};

static void on_looked_up(struct node_lease_query *query)
{
    container_of(query, struct looked_up, query)->done = true;
}

static void a_follower_asks_the_leader_for_a_leases_keys(void **state)
{
    struct nodes *nodes = *state;
    struct looked_up l = {.query = {.id = 7, .keys = true}};
    struct test_node *n;

    nodes_start_all(nodes);
    n = follower_of(nodes);
    assert_int_equal(nodes_grant(n, 7, 60), 0);
    assert_int_equal(nodes_put_leased(n, "bound", 7), 0);
    l.query.arena = &l.arena;
    l.query.done = on_looked_up;
    node_lease_info(n->node, &l.query);
    nodes_until(nodes, l.done);
    assert_int_equal(l.query.err, 0);
    assert_int_equal(l.query.granted_s, 60);
    assert_int_equal(l.query.key_count, 1);
    assert_memory_equal(l.query.key_list[0].data, "bound", 5);
    arena_close(&l.arena);
}

/* ---- leadership ---- */

static void another_leads_when_the_leader_stops(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *old;
    struct test_node *n;

    nodes_start_all(nodes);
    old = leader_of(nodes);
    assert_int_equal(nodes_put(old, "key", "value"), 0);
    nodes_stop(old);
    n = leader_of(nodes);
    assert_ptr_not_equal(n, old);
    assert_int_equal(nodes_put(n, "key", "value"), 0);
    nodes_start(old);
    nodes_until(nodes, are_equal(nodes, revision(n)));
}

static void leadership_goes_where_it_is_sent(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n;
    struct test_node *to;

    nodes_start_all(nodes);
    n = leader_of(nodes);
    to = follower_of(nodes);
    assert_int_equal(nodes_transfer(to, id_of(n)), ERR_NOT_LEADER);
    assert_int_equal(nodes_transfer(n, id_of(to)), 0);
    nodes_until(nodes, nodes_leader(nodes) == to);
}

/* ---- snapshots ---- */

/* As a leader may have that is an etcd, and was restored from a backup: it
 * counts votes by its members, and leaves the record as it was. */
static void keep_false_record(struct test_node *n)
{
    static const uint64_t nobody = 99;

    cluster_save_conf_state(n->node->domain.cluster, &nobody, 1, NULL, 0);
    assert_int_equal(nodes_put(n, "key", "value"), 0);
}

static void a_member_that_fell_behind_is_sent_all_of_it(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *late = &nodes->list[2];
    struct test_node *n;

    for (size_t i = 0; i < 3; i++) {
        nodes->list[i].config.flags.snapshot_count = 20;
        nodes->list[i].config.flags.catchup_entries = 5;
    }
    nodes_start_all(nodes);
    nodes_stop(late);
    n = leader_of(nodes);
    for (int i = 0; i < 600; i++)
        assert_int_equal(nodes_put(n, "key", "value"), 0);
    nodes_until(nodes, raft_first_index(engine_raft(n->node->engine)) > 300);
    keep_false_record(n);
    nodes_start(late);
    nodes_until(nodes, are_equal(nodes, revision(n)));
    assert_true(late->node->snapshotter.index > 300);
    /* It goes on with it: as a store, and as a log. */
    assert_int_equal(nodes_put(late, "key", "value"), 0);
    nodes_until(nodes, late->node->snapshotter.install == NULL);
    nodes_stop(late);
    nodes_start(late);
    assert_int_equal(engine_voter_count(late->node->engine), 3);
    nodes_until(nodes, late->ready && are_equal(nodes, revision(n)));
}

/* Stops a member and has the others forget what it needs next; the one that
 * leads them. */
static struct test_node *leave_behind(struct nodes *nodes, uint64_t *late)
{
    static char value[4096];
    struct test_node *n;

    memset(value, 'x', sizeof(value) - 1);
    for (size_t i = 0; i < 3; i++) {
        nodes->list[i].config.flags.snapshot_count = 20;
        nodes->list[i].config.flags.catchup_entries = 5;
    }
    nodes_start_all(nodes);
    *late = id_of(&nodes->list[2]);
    nodes_stop(&nodes->list[2]);
    n = leader_of(nodes);
    /* More than goes into a pipe: whoever writes it waits for a reader. */
    for (int i = 0; i < 400; i++)
        assert_int_equal(nodes_put(n, "key", value), 0);
    nodes_until(nodes, raft_first_index(engine_raft(n->node->engine)) > 100);
    return n;
}

static bool awaits_snapshot(const struct test_node *n, uint64_t id)
{
    struct raft_progress_status progress[3];
    size_t count = raft_progress(engine_raft(n->node->engine), progress, 3);

    for (size_t i = 0; i < count && i < 3; i++)
        if (progress[i].id == id)
            return progress[i].state == RAFT_PROGRESS_SNAPSHOT;
    return false;
}

/* As if the member that is down had answered: it is sent a snapshot. */
static void hear_from(const struct test_node *n, uint64_t id)
{
    struct engine *engine = n->node->engine;
    struct raft_message beat = {.type = RAFT_MSG_HEARTBEAT_RESP,
                                .from = id,
                                .to = id_of(n),
                                .term = engine_term(engine)};

    assert_null(engine_receive(engine, &beat));
    engine_pump(engine);
    assert_true(awaits_snapshot(n, id));
}

static void a_snapshot_that_is_begun_keeps_no_leader_from_stopping(void **state)
{
    struct nodes *nodes = *state;
    uint64_t late;
    struct test_node *n = leave_behind(nodes, &late);

    hear_from(n, late);
    assert_non_null(n->node->snapshotter.sends);
    nodes_stop(n);
}

/* The second is asked for while the first, which nobody reads any more, is still
 * being written. */
static void a_snapshot_that_failed_is_made_again(void **state)
{
    struct nodes *nodes = *state;
    uint64_t late;
    struct test_node *n = leave_behind(nodes, &late);

    for (int i = 0; i < 3; i++) {
        hear_from(n, late);
        nodes_until(nodes, !awaits_snapshot(n, late));
    }
}

/* ---- the membership ---- */

static struct test_node *join_learner(struct nodes *nodes,
                                      struct node_change *change)
{
    struct test_node *n = &nodes->list[3];
    char *urls[] = {n->url, NULL};
    struct cluster_member member = {
        .id = 0xabc, .peer_urls = urls, .is_learner = true};

    change->kind = NODE_ADD_MEMBER;
    change->id = member.id;
    change->member = &member;
    assert_int_equal(nodes_change(follower_of(nodes), change), 0);
    assert_int_equal(change->members.n, 4);
    n->joins = change->members;
    change->members = (struct cluster_list){0};
    nodes_start(n);
    nodes_until(nodes, n->ready);
    return n;
}

static void a_learner_joins_is_promoted_and_removed(void **state)
{
    struct nodes *nodes = *state;
    struct node_change change = {.id = 0};
    struct test_node *n;

    nodes_start_all(nodes);
    n = join_learner(nodes, &change);
    assert_true(node_is_learner(n->node));
    /* By a member that doesn't lead: the leader is asked. */
    change = (struct node_change){.kind = NODE_PROMOTE_MEMBER, .id = id_of(n)};
    assert_int_equal(nodes_change(follower_of(nodes), &change), 0);
    cluster_list_close(&change.members);
    nodes_until(nodes, !node_is_learner(n->node));
    change.id = 12345;
    assert_int_equal(nodes_change(follower_of(nodes), &change),
                     ERR_MEMBER_NOT_FOUND);
    change = (struct node_change){.kind = NODE_REMOVE_MEMBER, .id = id_of(n)};
    assert_int_equal(nodes_change(&nodes->list[0], &change), 0);
    assert_int_equal(change.members.n, 3);
    cluster_list_close(&change.members);
    nodes_until(nodes, n->removed == 1);
}

/* Of a cluster of one it isn't the one: that may have elected itself. */
static void a_leader_that_was_removed_reads_nothing_alone(void **state)
{
    struct nodes *nodes = *state;
    struct node_change change = {.kind = NODE_REMOVE_MEMBER};
    struct test_node *leader;
    struct test_node *gone;

    nodes_start_all(nodes);
    leader = leader_of(nodes);
    gone = follower_of(nodes);
    change.id = id_of(gone);
    assert_int_equal(nodes_change(leader, &change), 0);
    cluster_list_close(&change.members);
    nodes_until(nodes, gone->removed == 1);
    change =
        (struct node_change){.kind = NODE_REMOVE_MEMBER, .id = id_of(leader)};
    assert_int_equal(nodes_change(leader, &change), 0);
    cluster_list_close(&change.members);
    nodes_until(nodes, engine_voter_count(leader->node->engine) == 1);
    (void)uv_run(&nodes->loop, UV_RUN_NOWAIT);
    assert_false(node_reads_free(leader->node));
    nodes_until(nodes, leader->removed == 1);
}

static struct raft_entry newest_put(const struct wal_contents *log)
{
    size_t at = log->entry_count;

    while (memmem(log->entries[at - 1].data, log->entries[at - 1].len, "value",
                  5) == NULL)
        assert_true(--at > 0);
    return log->entries[at - 1];
}

/* A write that was acknowledged just before the member died: that it is
 * committed isn't on disk yet. Behind it, this member's removal. */
static void extend_log(const struct test_node *n, uint64_t id)
{
    struct raft_conf_change cc = {.v1 = true,
                                  .change_count = 1,
                                  .changes = {{RAFT_CONF_REMOVE_NODE, id}}};
    struct raft_entry entries[2];
    struct wal_batch batch = {.entries = entries, .entry_count = 2};
    struct wal_contents log;
    struct errmsg msg;
    struct wal *wal;
    char dir[128];

    (void)snprintf(dir, sizeof(dir), "%s/member/wal", n->dir);
    assert_int_equal(wal_open(&wal, dir, NULL, &log, &msg), 0);
    entries[0] = newest_put(&log);
    entries[1] = raft_conf_change_entry(&cc);
    for (size_t i = 0; i < 2; i++) {
        /* As where a power failure has kept them without their state. */
        entries[i].term = log.hard_state.term + 1;
        entries[i].index = log.snapshot.index + log.entry_count + i + 1;
    }
    assert_int_equal(wal_append(wal, &batch, &msg), 0);
    assert_int_equal(wal_close(wal, &msg), 0);
    raft_entry_unref(&entries[1]);
    wal_contents_close(&log);
}

static void start_alone(struct test_node *n)
{
    size_t members;

    for (size_t i = 0; i < NODES_MAX; i++)
        nodes_stop(&n->all->list[i]);
    n->config.flags.force_new_cluster = true;
    nodes_start(n);
    nodes_until(n->all, n->ready);
    (void)cluster_members(node_cluster(n->node), &members);
    assert_int_equal(members, 1);
    assert_int_equal(nodes_put(n, "key", "value"), 0);
}

static void one_is_left_and_goes_on_alone(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n = &nodes->list[0];
    uint64_t id;

    nodes_start_all(nodes);
    id = id_of(n);
    assert_int_equal(nodes_put(n, "key", "value"), 0);
    nodes_stop(n);
    extend_log(n, id);
    start_alone(n);
    assert_int_equal(revision(n), 4);
    nodes_stop(n);
    n->config.flags.force_new_cluster = false;
    nodes_start(n);
    nodes_until(nodes, n->ready);
    assert_int_equal(revision(n), 4);
}

static void a_learner_is_left_and_goes_on_alone(void **state)
{
    struct nodes *nodes = *state;
    struct node_change change = {.id = 0};
    struct test_node *n;

    nodes_start_all(nodes);
    n = join_learner(nodes, &change);
    start_alone(n);
    assert_false(node_is_learner(n->node));
}

/* ---- all members store the same ---- */

static bool has_checked(const struct test_node *n)
{
    return n != NULL && n->node->maintenance.corrupt_due_ns != 0 &&
           n->node->maintenance.compact_checked_rev > 0;
}

static void equal_members_find_nothing_wrong(void **state)
{
    struct nodes *nodes = *state;
    Etcdserverpb__CompactionRequest req =
        ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    struct test_node *n;

    for (size_t i = 0; i < 3; i++) {
        nodes->list[i].config.flags.corrupt_check_ns = 50000000;
        nodes->list[i].config.compact_check_ns = 50000000;
    }
    nodes_start_all(nodes);
    n = leader_of(nodes);
    for (int i = 0; i < 10; i++)
        assert_int_equal(nodes_put(n, "key", "value"), 0);
    req.revision = 5;
    req.physical = true;
    assert_int_equal(nodes_propose(n, REQUEST_COMPACTION, &req.base, NULL), 0);
    nodes_until(nodes, has_checked(nodes_leader(nodes)));
    assert_false(alarms_active(node_alarms(n->node), ALARM_CORRUPT));
}

static void a_member_that_differs_is_found(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n;

    for (size_t i = 0; i < 3; i++)
        nodes->list[i].config.flags.corrupt_check_ns = 50000000;
    nodes_start_all(nodes);
    n = follower_of(nodes);
    /* Behind the log's back. */
    mvcc_txn_begin(node_mvcc(n->node));
    mvcc_txn_put(node_mvcc(n->node), bytes_of("key", 3), bytes_of("x", 1), 0);
    (void)mvcc_txn_end(node_mvcc(n->node));
    store_mark(node_store(n->node), engine_applied(n->node->engine),
               engine_applied_term(n->node->engine));
    nodes_until(nodes, alarms_active(node_alarms(n->node), ALARM_CORRUPT));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_follower_serves_what_the_leader_decides),
        TEST(a_follower_has_many_leases_renewed),
        TEST(a_follower_asks_the_leader_for_a_leases_keys),
        TEST(another_leads_when_the_leader_stops),
        TEST(leadership_goes_where_it_is_sent),
        TEST(a_member_that_fell_behind_is_sent_all_of_it),
        TEST(a_snapshot_that_is_begun_keeps_no_leader_from_stopping),
        TEST(a_snapshot_that_failed_is_made_again),
        TEST(a_learner_joins_is_promoted_and_removed),
        TEST(a_leader_that_was_removed_reads_nothing_alone),
        TEST(one_is_left_and_goes_on_alone),
        TEST(a_learner_is_left_and_goes_on_alone),
        TEST(equal_members_find_nothing_wrong),
        TEST(a_member_that_differs_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
