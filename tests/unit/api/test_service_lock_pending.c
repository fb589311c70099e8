/* Tests Lock calls that end before the member knows their position in the queue. */
#include "test_service_member.h"

#include "lock.pb-c.h"
#include "services/service_limits.h"
#include "testing.h"

static atomic_bool hold_scan;
static atomic_bool scan_is_held;

/* The linker redirects the calls of mvcc_reader_close and service_limits here. */
void real_close(struct mvcc_reader *reader) __asm__("__real_mvcc_reader_close");
void held_close(struct mvcc_reader *reader) __asm__("__wrap_mvcc_reader_close");
const struct service_limits *real_limits(void) __asm__("__real_service_limits");
const struct service_limits *test_limits(void) __asm__("__wrap_service_limits");

/* A worker closes its reader at the end of a scan. */
void held_close(struct mvcc_reader *reader)
{
    real_close(reader);
    while (hold_scan) {
        scan_is_held = true;
        (void)usleep(1000);
    }
}

static struct service_limits limits;

const struct service_limits *test_limits(void)
{
    return &limits;
}

static void start_lock(struct member *m, struct client_call *c, int64_t lease)
{
    V3lockpb__LockRequest req = V3LOCKPB__LOCK_REQUEST__INIT;

    req.name = bin("l");
    req.lease = lease;
    ask_start(m, c, "v3lockpb.Lock/Lock", &req.base);
}

static void cancel_lock_during_scan(struct member *m, int64_t lease)
{
    struct client_call c;

    scan_is_held = false;
    hold_scan = true;
    start_lock(m, &c, lease);
    test_wait_until(scan_is_held);
    grpc_call_cancel(c.call, NULL);
    unary_finish(&c);
    end(&c);
    /* This put follows the cancellation on the connection. */
    (void)put_key(m, "other", "v", 0);
    hold_scan = false;
}

/* The second call wins no earlier than the canceled one ends, and the put follows any
 * delete that it has proposed. */
static void expect_key_to_stay(struct member *m, int64_t lease)
{
    const Etcdserverpb__RangeResponse *keys = get_range(m, "l/", "l0");
    struct client_call c;
    int64_t created;

    assert_int_equal(keys->count, 1);
    created = keys->kvs[0]->create_revision;
    start_lock(m, &c, lease);
    (void)ask_finish(m, &c, &v3lockpb__lock_response__descriptor);
    (void)put_key(m, "other", "v", 0);
    keys = get_range(m, "l/", "l0");
    assert_int_equal(keys->count, 1);
    assert_int_equal(keys->kvs[0]->create_revision, created);
    revoke_lease(m, lease);
}

static void the_holder_keeps_its_lock(void **state)
{
    struct member *m = *state;
    int64_t lease = grant_lease(m, 100);
    struct client_call c;

    start_lock(m, &c, lease);
    (void)ask_finish(m, &c, &v3lockpb__lock_response__descriptor);
    cancel_lock_during_scan(m, lease);
    expect_key_to_stay(m, lease);
}

/* The client may repeat the call, and would then hold the lock with this key. */
static void a_new_first_key_stays(void **state)
{
    struct member *m = *state;
    int64_t lease = grant_lease(m, 100);

    cancel_lock_during_scan(m, lease);
    expect_key_to_stay(m, lease);
}

static void a_key_behind_the_holder_is_deleted(void **state)
{
    struct member *m = *state;
    int64_t holder = grant_lease(m, 100);
    int64_t lease = grant_lease(m, 100);
    char key[32];

    (void)put_key(m, "l/holder", "", holder);
    cancel_lock_during_scan(m, lease);
    test_wait_until(get_range(m, "l/", "l0")->count == 1);

    /* An earlier call has created the key. */
    (void)snprintf(key, sizeof(key), "l/%llx", (unsigned long long)lease);
    (void)put_key(m, key, "", lease);
    cancel_lock_during_scan(m, lease);
    test_wait_until(get_range(m, "l/", "l0")->count == 1);
    assert_bin(get_range(m, "l/", "l0")->kvs[0]->key, "l/holder");
    revoke_lease(m, holder);
}

/* The client does not know the lease, so it cannot repeat the call. */
static void a_key_with_its_own_lease_is_deleted(void **state)
{
    struct member *m = *state;

    cancel_lock_during_scan(m, 0);
    test_wait_until(get_range(m, "l/", "l0")->count == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_holder_keeps_its_lock),
        cmocka_unit_test(a_key_with_its_own_lease_is_deleted),
        cmocka_unit_test(a_key_behind_the_holder_is_deleted),
        cmocka_unit_test(a_new_first_key_stays),
    };

    /* A worker reads every queue. */
    limits = *real_limits();
    limits.lock_shard_keys = 0;
    return cmocka_run_group_tests(tests, open_member, shut_member);
}
