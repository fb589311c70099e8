/* Tests which members wait for a compaction while their store is almost full. */
#include "node/engine/internal.h"
#include "node/quota/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define QUOTA_BYTES 1000

/* The linker replaces the store and the clock with these functions. */
#define WRAP(type, name, ...)                                                  \
    type __wrap_##name(__VA_ARGS__);                                           \
    type __wrap_##name(__VA_ARGS__)

static int64_t compacted_rev = 10;

WRAP(int64_t, mvcc_compacted, const struct mvcc *mvcc)
{
    (void)mvcc;
    return compacted_rev;
}

WRAP(bool, mvcc_is_compacting, const struct mvcc *mvcc)
{
    (void)mvcc;
    return true;
}

WRAP(void, mvcc_expedite_compactions, struct mvcc *mvcc,
     void (*done)(void *arg, int err), void *arg)
{
    (void)mvcc;
    (void)done;
    (void)arg;
}

WRAP(struct store_size, store_size, const struct store *store)
{
    (void)store;
    return (struct store_size){.occupied = QUOTA_BYTES - 10};
}

WRAP(uint64_t, store_pending_bytes, const struct store *store)
{
    (void)store;
    return 0;
}

WRAP(uint64_t, clock_mono_ns, void)
{
    return 0;
}

static struct domain domain = {.quota_bytes = QUOTA_BYTES};
static struct quota quota;

static int begin_compaction(void **state)
{
    (void)state;
    quota = (struct quota){.domain = &domain};
    return 0;
}

static bool waits(struct engine *engine)
{
    quota.engine = engine;
    return !quota_may_apply(&quota, &(struct raft_entry){.term = 2, .len = 9});
}

static void only_a_member_that_catches_up_waits(void **state)
{
    static struct engine engine = {
        .role = RAFT_FOLLOWER, .leader = 2, .term = 3};

    (void)state;
    assert_true(waits(&engine));
    engine.status.stage = NODE_SERVING;
    assert_false(waits(&engine));

    engine.status.availability = NODE_BEHIND;
    assert_true(waits(&engine));
    engine.status.availability = NODE_AVAILABLE;
    engine.freshness.gaps++;
    assert_true(waits(&engine));
    engine.freshness.closed++;
    assert_false(waits(&engine));
    compacted_rev++;
    assert_true(waits(&engine));
}

static void without_a_leader_only_piled_up_compactions_count(void **state)
{
    static struct engine engine = {.role = RAFT_FOLLOWER, .term = 3};

    (void)state;
    engine.status.stage = NODE_SERVING;
    engine.freshness.gaps++;
    assert_false(waits(&engine));
    compacted_rev++;
    assert_true(waits(&engine));
}

static void a_leader_waits_only_in_its_backlog(void **state)
{
    static struct engine engine = {.role = RAFT_LEADER, .leader = 1, .term = 3};

    (void)state;
    assert_false(waits(&engine));
    compacted_rev++;
    assert_true(waits(&engine));
    engine.term = 2;
    assert_false(waits(&engine));

    /* The cluster waits with it, so the limit applies before it serves. */
    engine.term = 3;
    engine.apply_waits = true;
    engine.flags.heartbeat_ms = 5000;
    quota_count_wait(&quota);
    assert_false(waits(&engine));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(only_a_member_that_catches_up_waits,
                               begin_compaction),
        cmocka_unit_test_setup(without_a_leader_only_piled_up_compactions_count,
                               begin_compaction),
        cmocka_unit_test_setup(a_leader_waits_only_in_its_backlog,
                               begin_compaction),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
