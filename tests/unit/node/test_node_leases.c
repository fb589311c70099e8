/* Leases asked about at a leader that hasn't applied all that is committed:
 * what it doesn't know yet may have been granted. */
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "node/engine/internal.h"
#include "node/leases.h"
#include "test_store.h"

#define LEASE 7

struct leader {
    struct fixture *f;
    struct engine engine;
    struct domain domain;
    struct leases leases;
    struct node_renewal renewal;
    struct node_kept kept[2];
    struct node_lease_query query;
    struct arena arena;
    int renewals;
    int queries;
    uint64_t granted_ns;
};

static void renewed(struct node_renewal *renewal)
{
    container_of(renewal, struct leader, renewal)->renewals++;
}

static void looked(struct node_lease_query *query)
{
    container_of(query, struct leader, query)->queries++;
}

/* Leads, has applied 4 of 5 committed entries; the fifth grants the lease. */
static int set_up(void **state)
{
    struct leader *l = mem_zalloc(sizeof(*l));
    struct errmsg msg;

    void *f = NULL;

    assert_int_equal(setup(&f), 0);
    l->f = f;
    assert_int_equal(lessor_open(l->f->store, 1, &l->domain.lessor, &msg), 0);
    queue_init(&l->engine.reads.queue);
    queue_init(&l->engine.proposals.queue);
    static struct auditor no_log;

    l->leases = (struct leases){
        .engine = &l->engine, .domain = &l->domain, .auditor = &no_log};
    leases_open(&l->leases);
    l->engine.role = RAFT_LEADER;
    l->engine.term = 1;
    l->engine.flags.heartbeat_ms = 100;
    l->engine.flags.election_ms = 1000;
    l->engine.freshness.last_tick_ns = clock_mono_ns();
    l->engine.applied = 4;
    atomic_store(&l->engine.status.commit, 5);
    lessor_promote(l->domain.lessor, clock_mono_ns(), 0);
    l->kept[0].id = LEASE;
    l->kept[1].id = LEASE + 1;
    l->renewal =
        (struct node_renewal){.kept = l->kept, .n = 2, .done = renewed};
    l->query = (struct node_lease_query){
        .id = LEASE, .arena = &l->arena, .done = looked};
    *state = l;
    return 0;
}

static int tear_down(void **state)
{
    struct leader *l = *state;
    void *f = l->f;

    lessor_close(l->domain.lessor);
    queue_close(&l->engine.reads.queue);
    queue_close(&l->engine.proposals.queue);
    teardown(&f);
    arena_close(&l->arena);
    free(l);
    return 0;
}

/* A majority has confirmed that it leads, up to the fifth entry. */
static void confirm(struct leader *l)
{
    l->renewal.barrier.awaits = l->query.barrier.awaits = true;
    l->renewal.barrier.index = l->query.barrier.index = 5;
    engine_take_barriers(&l->engine);
}

static void apply_the_grant(struct leader *l)
{
    int64_t granted;

    assert_int_equal(
        lessor_grant(l->domain.lessor, LEASE, 60, clock_mono_ns(), &granted),
        0);
    l->engine.applied = 5;
    engine_take_barriers(&l->engine);
}

static void renews_what_was_granted(void **state)
{
    struct leader *l = *state;

    leases_renew(&l->leases, &l->renewal);
    confirm(l);
    assert_int_equal(l->renewals, 0);
    apply_the_grant(l);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->renewal.err, 0);
    assert_int_equal(l->renewal.renewed, 2);
    assert_int_equal(l->kept[0].ttl_s, 60);
    assert_int_equal(l->kept[1].ttl_s, 0);

    leases_renew(&l->leases, &l->renewal);
    assert_int_equal(l->renewals, 1);
    confirm(l);
    assert_int_equal(l->renewals, 2);
    assert_int_equal(l->renewal.err, 0);
}

static void knows_what_was_granted(void **state)
{
    struct leader *l = *state;

    leases_query(&l->leases, &l->query);
    confirm(l);
    assert_int_equal(l->queries, 0);
    apply_the_grant(l);
    assert_int_equal(l->queries, 1);
    assert_int_equal(l->query.err, 0);
    assert_int_equal(l->query.granted_s, 60);
}

/* Its disk stalls: the caller hears of that, not that there is no lease. */
static void says_that_it_is_behind(void **state)
{
    struct leader *l = *state;

    leases_renew(&l->leases, &l->renewal);
    leases_query(&l->leases, &l->query);
    confirm(l);
    engine_expire_barriers(&l->engine, clock_mono_ns() + UINT64_C(2000000000));
    assert_int_equal(l->renewal.err, ERR_TIMEOUT_APPLIED);
    assert_int_equal(l->query.err, ERR_TIMEOUT_APPLIED);
}

static void is_primary_no_more(void **state)
{
    struct leader *l = *state;

    l->renewal.here_only = true;
    leases_renew(&l->leases, &l->renewal);
    leases_query(&l->leases, &l->query);
    confirm(l);
    l->engine.role = RAFT_FOLLOWER;
    lessor_demote(l->domain.lessor);
    apply_the_grant(l);
    assert_int_equal(l->renewal.err, ERR_NOT_PRIMARY);
    assert_int_equal(l->query.err, ERR_LEADER_CHANGED);
}

/* It has nothing to propose any more. */
static void is_primary_no_more_with_a_checkpoint(void **state)
{
    struct leader *l = *state;

    apply_the_grant(l);
    lessor_checkpoint(l->domain.lessor, LEASE, 5, false, clock_mono_ns());
    l->renewal.here_only = true;
    leases_renew(&l->leases, &l->renewal);
    lessor_demote(l->domain.lessor);
    confirm(l);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->renewal.err, ERR_NOT_PRIMARY);
}

/* One that is older than this run, in which none are made. */
static struct node_request *clears_a_checkpoint(struct leader *l)
{
    struct queue_node *queued;
    struct node_request *request;

    apply_the_grant(l);
    lessor_checkpoint(l->domain.lessor, LEASE, 5, false, clock_mono_ns());
    l->renewal.n = 1;
    leases_renew(&l->leases, &l->renewal);
    confirm(l);
    assert_int_equal(l->renewals, 0);
    queued = queue_take_all(&l->engine.proposals.queue);
    assert_non_null(queued);
    request = container_of(queued, struct node_request, node);
    assert_int_equal(request->kind, REQUEST_LEASE_CHECKPOINT);
    shared_unref(request->entry);
    return request;
}

static void clears_an_old_checkpoint_first(void **state)
{
    struct leader *l = *state;
    struct node_request *request = clears_a_checkpoint(l);

    lessor_checkpoint(l->domain.lessor, LEASE, 0, false, clock_mono_ns());
    request->done(request);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->renewal.err, 0);
    assert_int_equal(l->kept[0].ttl_s, 60);
}

static void says_that_a_checkpoint_is_not_cleared(void **state)
{
    struct leader *l = *state;
    struct node_request *request = clears_a_checkpoint(l);

    request->err = ERR_TIMEOUT;
    request->done(request);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->renewal.err, ERR_TIMEOUT);
    assert_int_equal(l->renewal.renewed, 0);
}

static void demotion_does_not_await_a_lost_clearing(void **state)
{
    struct leader *l = *state;
    struct node_request *request = clears_a_checkpoint(l);

    l->renewal.here_only = true;
    leases_demote(&l->leases);
    assert_int_equal(l->renewal.err, ERR_NOT_PRIMARY);
    request->err = ERR_TIMEOUT;
    request->done(request);
    assert_int_equal(l->renewals, 1);
}

/* A follower's message carries the renewals of many clients. */
static void leaves_a_clearing_for_later(void **state)
{
    struct leader *l = *state;

    apply_the_grant(l);
    lessor_checkpoint(l->domain.lessor, LEASE, 5, false, clock_mono_ns());
    l->renewal.at_once = true;
    leases_renew(&l->leases, &l->renewal);
    confirm(l);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->kept[0].ttl_s, NODE_KEPT_LATER);
}

static void canceled_while_it_waits(void **state)
{
    struct leader *l = *state;

    leases_renew(&l->leases, &l->renewal);
    assert_false(leases_renew_cancel(&l->leases, &l->renewal));
    confirm(l);
    apply_the_grant(l);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->renewal.err, ERR_CANCELED);
}

/* Applied, confirmed as often as it is asked for: two leases, of which the first
 * has expired, but isn't revoked yet. */
static void first_has_expired(struct leader *l)
{
    uint64_t now_ns = clock_mono_ns();
    int64_t granted;

    l->engine.applied = 5;
    assert_int_equal(lessor_grant(l->domain.lessor, LEASE, 10,
                                  now_ns - UINT64_C(11000000000), &granted),
                     0);
    assert_int_equal(
        lessor_grant(l->domain.lessor, LEASE + 1, 60, now_ns, &granted), 0);
    lessor_expire_until(l->domain.lessor, now_ns);
    leases_renew(&l->leases, &l->renewal);
    confirm(l);
}

static void waits_for_an_expired_one(void **state)
{
    struct leader *l = *state;

    first_has_expired(l);
    assert_int_equal(l->renewals, 0);
    assert_int_equal(lessor_revoke(l->domain.lessor, LEASE), 0);
    /* Who leads is asked anew: time has passed. */
    assert_int_equal(l->renewals, 0);
    confirm(l);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->renewal.err, 0);
    assert_int_equal(l->kept[0].ttl_s, 0);
    assert_int_equal(l->kept[1].ttl_s, 60);
}

static void gives_up_waiting_for_an_expired_one(void **state)
{
    struct leader *l = *state;

    first_has_expired(l);
    assert_true(leases_renew_cancel(&l->leases, &l->renewal));
    assert_int_equal(lessor_revoke(l->domain.lessor, LEASE), 0);
    assert_int_equal(l->renewals, 0);
}

static void leaves_an_expired_one_for_later(void **state)
{
    struct leader *l = *state;

    l->renewal.at_once = true;
    first_has_expired(l);
    assert_int_equal(l->renewals, 1);
    assert_int_equal(l->kept[0].ttl_s, NODE_KEPT_LATER);
    assert_int_equal(l->kept[1].ttl_s, 60);
}

/* Applies the revocations that are proposed, and returns their number. */
static size_t apply_revocations(struct leader *l)
{
    struct queue_node *queued = queue_take_all(&l->engine.proposals.queue);
    size_t n = 0;

    for (; queued != NULL; n++) {
        struct node_request *request =
            container_of(queued, struct node_request, node);

        queued = queued->next;
        assert_int_equal(request->kind, REQUEST_LEASE_REVOKE);
        assert_in_range(request->only_term, 1, l->engine.term);
        shared_unref(request->entry);
        request->done(request);
    }
    return n;
}

/* Ticks from `first_ms` to `last_ms` after the grant. Returns the time of the first
 * revocation, or 0. */
static int expiry_ms(struct leader *l, int first_ms, int last_ms, int step_ms)
{
    for (int ms = first_ms; ms <= last_ms; ms += step_ms) {
        leases_check_expiry(&l->leases,
                            l->granted_ns + (uint64_t)ms * NS_PER_MS);
        if (apply_revocations(l) > 0)
            return ms;
    }
    return 0;
}

static void authorize_nothing(void *arg, struct node_request *request)
{
    (void)arg;
    (void)request;
}

static void grant_ten_seconds(struct leader *l, int64_t count)
{
    static const struct engine_hooks hooks = {.authorize = authorize_nothing};
    int64_t granted;

    l->engine.hooks = &hooks;
    l->granted_ns = clock_mono_ns();
    for (int64_t id = 100; id < 100 + count; id++)
        assert_int_equal(
            lessor_grant(l->domain.lessor, id, 10, l->granted_ns, &granted), 0);
}

static void expiry_waits_for_a_large_entry(void **state)
{
    struct leader *l = *state;

    grant_ten_seconds(l, 1);
    l->engine.applying = true;
    assert_int_equal(expiry_ms(l, 0, 30000, 100), 0);
    l->engine.applying = false;
    assert_int_equal(expiry_ms(l, 30100, 60000, 100), 31000);
}

static void expiry_continues_behind_small_entries(void **state)
{
    struct leader *l = *state;

    grant_ten_seconds(l, 1);
    l->engine.applying = true;
    for (int ms = 0; ms <= 10000; ms += 100, l->engine.applied++)
        assert_int_equal(expiry_ms(l, ms, ms, 100), ms == 10000 ? ms : 0);
}

/* Other renewals may be queued behind this one. */
static void expiry_waits_for_a_pending_renewal(void **state)
{
    struct leader *l = *state;

    grant_ten_seconds(l, 1);
    leases_renew(&l->leases, &l->renewal);
    confirm(l);
    assert_int_equal(expiry_ms(l, 0, 30000, 100), 0);
    apply_the_grant(l);
    assert_int_equal(expiry_ms(l, 30100, 60000, 100), 31000);
}

static void expiry_waits_after_a_pause(void **state)
{
    struct leader *l = *state;

    grant_ten_seconds(l, 1);
    assert_int_equal(expiry_ms(l, 0, 5000, 100), 0);
    assert_int_equal(expiry_ms(l, 20000, 60000, 100), 21000);
}

static void repeated_pauses_do_not_stop_expiry(void **state)
{
    struct leader *l = *state;

    grant_ten_seconds(l, 1);
    assert_int_equal(expiry_ms(l, 0, 60000, 500), 15000);
}

static void revocations_follow_each_other_without_a_tick(void **state)
{
    struct leader *l = *state;
    size_t total = 0;

    grant_ten_seconds(l, 5000);
    leases_check_expiry(&l->leases, l->granted_ns + 10 * NS_PER_S);
    assert_int_equal(apply_revocations(l), 256);
    for (size_t n; (n = apply_revocations(l)) > 0;)
        total += n;
    assert_int_equal(total, 5000 - 256);
}

static void slow_commit_enlarges_the_next_batch(void **state)
{
    struct leader *l = *state;

    grant_ten_seconds(l, 5000);
    leases_check_expiry(&l->leases, l->granted_ns + 10 * NS_PER_S);
    l->leases.revoking_ns -= NS_PER_S;
    assert_int_equal(apply_revocations(l), 256);
    assert_int_equal(apply_revocations(l), 4096);
    while (apply_revocations(l) > 0)
        continue;
}

/* The former term's revocations may be lost, and then end only at their timeout. */
static void new_term_does_not_await_old_revocations(void **state)
{
    struct leader *l = *state;

    grant_ten_seconds(l, 300);
    leases_check_expiry(&l->leases, l->granted_ns + 10 * NS_PER_S);
    l->engine.term++;
    leases_check_expiry(&l->leases, l->granted_ns + 10 * NS_PER_S);
    assert_int_equal(apply_revocations(l), 300);
    assert_int_equal(l->leases.revoking, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(renews_what_was_granted),
        TEST(knows_what_was_granted),
        TEST(says_that_it_is_behind),
        TEST(is_primary_no_more),
        TEST(is_primary_no_more_with_a_checkpoint),
        TEST(clears_an_old_checkpoint_first),
        TEST(says_that_a_checkpoint_is_not_cleared),
        TEST(demotion_does_not_await_a_lost_clearing),
        TEST(leaves_a_clearing_for_later),
        TEST(canceled_while_it_waits),
        TEST(waits_for_an_expired_one),
        TEST(gives_up_waiting_for_an_expired_one),
        TEST(leaves_an_expired_one_for_later),
        TEST(expiry_waits_for_a_large_entry),
        TEST(expiry_continues_behind_small_entries),
        TEST(expiry_waits_for_a_pending_renewal),
        TEST(expiry_waits_after_a_pause),
        TEST(repeated_pauses_do_not_stop_expiry),
        TEST(revocations_follow_each_other_without_a_tick),
        TEST(slow_commit_enlarges_the_next_batch),
        TEST(new_term_does_not_await_old_revocations),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
