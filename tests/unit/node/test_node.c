/* A member alone: what it is asked through chorad/node.h, from its first start
 * to the next ones. */
#include "node/engine/internal.h"
#include "node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* After the standard ones it needs. */
#include "chorad/base/file.h"
#include "chorad/store.h"
#include <cmocka.h>

static int set_up(void **state)
{
    struct nodes *nodes = mem_zalloc(sizeof(*nodes));

    nodes_open(nodes, 1);
    *state = nodes;
    return 0;
}

static int tear_down(void **state)
{
    nodes_close(*state);
    free(*state);
    return 0;
}

static struct test_node *started(void *state)
{
    struct nodes *nodes = state;

    nodes_start_all(nodes);
    return &nodes->list[0];
}

static int64_t revision(const struct test_node *n)
{
    return mvcc_revision(node_mvcc(n->node));
}

static void serves_once_it_has_published_itself(void **state)
{
    struct test_node *n = started(*state);
    struct node_status status = node_status(n->node);
    struct apply_header header = node_header(n->node);
    size_t members;
    const struct cluster_member *self =
        cluster_members(node_cluster(n->node), &members);

    assert_int_equal(n->ready, 1);
    assert_true(status.is_ready && status.is_leader && !status.is_learner);
    assert_int_equal(status.leader, status.member_id);
    assert_int_equal(header.member_id, status.member_id);
    assert_int_equal(header.raft_term, status.raft_term);
    assert_int_equal(members, 1);
    assert_string_equal(self->name, "n0");
    assert_true(node_has_leader(n->node) && node_reads_free(n->node));
}

/* Of a member that is behind nothing is taken, and that is answered at once. */
static void publishes_itself_again_a_tick_later(void **state)
{
    struct test_node *n = started(*state);
    struct queue *queue = &n->node->engine->proposals.queue;
    struct node_request *request;

    /* What it proposes for the cluster's version is through. */
    nodes_until(n->all, cluster_version(node_cluster(n->node)) != NULL &&
                            queue->head == NULL);
    maintenance_publish(&n->node->maintenance);
    request = container_of(queue_take_all(queue), struct node_request, node);
    shared_unref(request->entry);
    request->err = ERR_TOO_MANY_REQUESTS;
    request->done(request);
    assert_null(queue_take_all(queue));
    nodes_until(n->all, n->ready == 2);
}

static void what_it_has_acknowledged_is_there_after_a_restart(void **state)
{
    struct test_node *n = started(*state);
    int64_t before = revision(n);

    for (int i = 0; i < 20; i++)
        assert_int_equal(nodes_put(n, "key", "value"), 0);
    assert_int_equal(nodes_barrier(n), 0);
    assert_int_equal(revision(n), before + 20);
    nodes_stop(n);
    nodes_start(n);
    nodes_until(n->all, n->ready);
    assert_int_equal(revision(n), before + 20);
    assert_int_equal(nodes_put(n, "key", "value"), 0);
    assert_int_equal(revision(n), before + 21);
}

static void records_let_the_log_begin_later(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n = &nodes->list[0];
    uint64_t index;

    n->config.flags.snapshot_count = 10;
    n->config.flags.catchup_entries = 5;
    started(nodes);
    for (int i = 0; i < 400; i++)
        assert_int_equal(nodes_put(n, "key", "value"), 0);
    nodes_until(nodes, n->node->snapshotter.index > 200);
    assert_true(raft_first_index(engine_raft(n->node->engine)) > 1);
    index = n->node->snapshotter.index;
    nodes_stop(n);
    nodes_start(n);
    assert_true(n->node->snapshotter.index >= index);
    assert_true(raft_first_index(engine_raft(n->node->engine)) > index);
    nodes_until(nodes, n->ready);
    assert_int_equal(revision(n), 401);
}

/* Far fewer than there may be by their number. */
static void large_entries_leave_memory_soon(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n = started(nodes);
    char *value = mem_zalloc(1000001);

    memset(value, 'v', 1000000);
    for (int i = 0; i < 40; i++)
        assert_int_equal(nodes_put(n, "key", value), 0);
    nodes_until(nodes, raft_first_index(engine_raft(n->node->engine)) > 20);
    assert_true(engine_last_index(n->node->engine) >
                raft_first_index(engine_raft(n->node->engine)));
    free(value);
}

static void a_compaction_is_answered_when_the_records_are_gone(void **state)
{
    struct test_node *n = started(*state);
    Etcdserverpb__CompactionRequest req =
        ETCDSERVERPB__COMPACTION_REQUEST__INIT;

    for (int i = 0; i < 10; i++)
        assert_int_equal(nodes_put(n, "key", "value"), 0);
    req.revision = 5;
    req.physical = true;
    assert_int_equal(nodes_propose(n, REQUEST_COMPACTION, &req.base, NULL), 0);
    assert_int_equal(nodes_propose(n, REQUEST_COMPACTION, &req.base, NULL),
                     ERR_COMPACTED);
}

static void a_full_store_raises_its_alarm_once(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n = &nodes->list[0];
    uint64_t last;

    n->config.quota_bytes = 1;
    started(nodes);
    assert_false(node_within_quota(n->node, 100));
    assert_true(node_within_quota(n->node, 0));
    (void)nodes_put(n, "key", "value");
    nodes_until(nodes, alarms_active(node_alarms(n->node), ALARM_NOSPACE));
    assert_int_equal(nodes_put(n, "key", "value"), ERR_NO_SPACE);
    /* Nothing is proposed for it. */
    last = engine_last_index(n->node->engine);
    quota_note_exceeded(&n->node->quota, 100);
    assert_int_equal(nodes_put(n, "key", "value"), ERR_NO_SPACE);
    assert_int_equal(engine_last_index(n->node->engine), last + 1);
}

/* ---- leases ---- */

struct looked_up {
    struct node_lease_query query;
    struct arena arena;
    bool done;
};

static void on_looked_up(struct node_lease_query *query)
{
    container_of(query, struct looked_up, query)->done = true;
}

static int look_up(struct test_node *n, struct looked_up *l, int64_t lease)
{
    l->done = false;
    l->query = (struct node_lease_query){
        .id = lease, .keys = true, .arena = &l->arena, .done = on_looked_up};
    node_lease_info(n->node, &l->query);
    nodes_until(n->all, l->done);
    return l->query.err;
}

static void a_lease_is_renewed_looked_at_and_ends_with_its_keys(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n = &nodes->list[0];
    struct looked_up l = {0};
    int64_t ttl_s;
    int64_t before;

    n->config.lease_checkpoint = true;
    started(nodes);
    assert_int_equal(nodes_grant(n, 7, 1), 0);
    assert_int_equal(nodes_put_leased(n, "bound", 7), 0);
    assert_int_equal(nodes_renew(n, 7, &ttl_s), 0);
    assert_int_equal(ttl_s, 1);
    assert_int_equal(nodes_renew(n, 8, &ttl_s), 0);
    assert_int_equal(ttl_s, 0);
    assert_int_equal(look_up(n, &l, 7), 0);
    assert_int_equal(l.query.granted_s, 1);
    assert_int_equal(l.query.key_count, 1);
    assert_memory_equal(l.query.key_list[0].data, "bound", 5);
    assert_int_equal(look_up(n, &l, 8), ERR_LEASE_NOT_FOUND);
    arena_close(&l.arena);

    before = revision(n);
    nodes_until(nodes, revision(n) > before); /* the key goes */
    assert_int_equal(nodes_renew(n, 7, &ttl_s), 0);
    assert_int_equal(ttl_s, 0);
}

/* ---- what one member can't do, and the end ---- */

static void alone_it_hands_leadership_to_nobody(void **state)
{
    struct test_node *n = started(*state);
    uint64_t self = node_status(n->node).member_id;
    struct node_change change = {.kind = NODE_PROMOTE_MEMBER, .id = 99};

    assert_int_equal(nodes_transfer(n, self), 0);
    assert_int_equal(nodes_transfer(n, 99), ERR_BAD_TRANSFEREE);
    assert_int_equal(nodes_change(n, &change), ERR_MEMBER_NOT_FOUND);
    cluster_list_close(&change.members);
}

static void goes_back_a_version_and_forth(void **state)
{
    struct test_node *n = started(*state);

    nodes_until(n->all, cluster_version(node_cluster(n->node)) != NULL);
    assert_int_equal(nodes_downgrade(n, NODE_DOWNGRADE_VALIDATE, "1.0.0"),
                     ERR_DOWNGRADE_TARGET);
    assert_int_equal(nodes_downgrade(n, NODE_DOWNGRADE_VALIDATE, "3.6.0"), 0);
    assert_int_equal(nodes_downgrade(n, NODE_DOWNGRADE_CANCEL, NULL), 0);
    assert_int_equal(nodes_downgrade(n, NODE_DOWNGRADE_ENABLE, "3.6.0"), 0);
    assert_string_equal(cluster_downgrade(node_cluster(n->node)), "3.6.0");
    assert_int_equal(nodes_downgrade(n, NODE_DOWNGRADE_VALIDATE, "3.6.0"),
                     ERR_DOWNGRADE_RUNNING);
    assert_int_equal(nodes_downgrade(n, NODE_DOWNGRADE_CANCEL, NULL), 0);
    assert_null(cluster_downgrade(node_cluster(n->node)));
}

struct last_call {
    struct node_request request;
    int answers;
};

static void on_last(struct node_request *request)
{
    container_of(request, struct last_call, request)->answers++;
}

static void a_stop_answers_what_waits_and_refuses_the_rest(void **state)
{
    struct test_node *n = started(*state);
    struct last_call before = {
        .request = {.kind = REQUEST_PUT, .done = on_last}};
    struct last_call after = before;
    struct node *node = n->node;

    node_propose(node, &before.request);
    node_stop(node);
    assert_int_equal(before.answers, 1);
    assert_int_equal(before.request.err, ERR_STOPPED);
    node_propose(node, &after.request);
    nodes_until(n->all, after.answers == 1);
    assert_int_equal(after.request.err, ERR_STOPPED);
    nodes_stop(n);
}

/* ---- starts that can't be ---- */

static void a_log_that_misses_entries_is_no_start(void **state)
{
    struct test_node *n = started(*state);
    struct errmsg msg = {""};
    char wal[128];

    for (int i = 0; i < 5; i++)
        assert_int_equal(nodes_put(n, "key", "value"), 0);
    nodes_stop(n);
    (void)snprintf(wal, sizeof(wal), "%s/member/wal", n->dir);
    assert_int_equal(file_remove_tree(wal, &msg), 0);
    assert_int_equal(nodes_try_start(n, &msg), ERR_CORRUPT);
    assert_non_null(strstr(msg.text, "but no WAL in"));
    assert_false(file_exists(wal));
}

/* A WAL that lost its tail can end in the entries that a later leader had replaced. */
static void a_log_of_another_term_is_no_start(void **state)
{
    struct test_node *n = started(*state);
    struct errmsg msg = {""};
    char kv[128];
    struct store *store;
    uint64_t index;
    uint64_t term;

    assert_int_equal(nodes_put(n, "key", "value"), 0);
    nodes_stop(n);
    (void)snprintf(kv, sizeof(kv), "%s/member/kv", n->dir);
    assert_int_equal(
        store_open(&(struct store_config){.dir = kv}, &store, &msg), 0);
    store_consistent_index(store, &index, &term);
    store_mark(store, index, term + 1);
    assert_int_equal(store_flush_wait(store), 0);
    store_close(store);
    assert_int_equal(nodes_try_start(n, &msg), ERR_CORRUPT);
    assert_non_null(strstr(msg.text, "in the WAL, but term"));
}

static void a_directory_serves_one_process(void **state)
{
    struct nodes *nodes = *state;
    struct test_node *n = started(nodes);
    struct test_node *twin = &nodes->list[1];
    struct errmsg msg = {""};
    char building[128];

    /* Where it would build a leader's snapshot. */
    (void)snprintf(building, sizeof(building), "%s/member/kv.new", n->dir);
    assert_int_equal(file_make_dirs(building, NULL), 0);
    twin->config.data_dir = n->dir;
    assert_int_equal(nodes_try_start(twin, &msg), ERR_BUSY);
    assert_true(msg.text[0] != '\0');
    assert_true(file_exists(building));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(serves_once_it_has_published_itself),
        TEST(publishes_itself_again_a_tick_later),
        TEST(what_it_has_acknowledged_is_there_after_a_restart),
        TEST(records_let_the_log_begin_later),
        TEST(large_entries_leave_memory_soon),
        TEST(a_compaction_is_answered_when_the_records_are_gone),
        TEST(a_full_store_raises_its_alarm_once),
        TEST(a_lease_is_renewed_looked_at_and_ends_with_its_keys),
        TEST(alone_it_hands_leadership_to_nobody),
        TEST(goes_back_a_version_and_forth),
        TEST(a_stop_answers_what_waits_and_refuses_the_rest),
        TEST(a_log_that_misses_entries_is_no_start),
        TEST(a_log_of_another_term_is_no_start),
        TEST(a_directory_serves_one_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
