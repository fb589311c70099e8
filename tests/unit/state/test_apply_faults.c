/* Checks that an entry with a local error leaves nothing for the store, readers or watchers. */
#include "test_apply.h"

static int read_err;

/* The linker redirects the calls of store_get here. */
int real_store_get(struct store_reader *reader, enum store_bucket bucket,
                   struct bytes key,
                   struct bytes *value) __asm__("__real_store_get");
int failing_store_get(struct store_reader *reader, enum store_bucket bucket,
                      struct bytes key,
                      struct bytes *value) __asm__("__wrap_store_get");

int failing_store_get(struct store_reader *reader, enum store_bucket bucket,
                      struct bytes key, struct bytes *value)
{
    return read_err < 0 ? read_err : real_store_get(reader, bucket, key, value);
}

/* Applies a transaction that puts "new", and then reads "old". */
static struct outcome put_then_read(struct env *env)
{
    Etcdserverpb__PutRequest write = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RequestOp first = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp second = ETCDSERVERPB__REQUEST_OP__INIT;
    Etcdserverpb__RequestOp *ops[] = {&first, &second};
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;

    write.key = data("new");
    write.value = data("2");
    range.key = data("old");
    first.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    first.request_put = &write;
    second.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    second.request_range = &range;
    txn.success = ops;
    txn.n_success = 2;
    return apply_message(env, REQUEST_TXN, &txn);
}

static void check_failed_read(struct env *env, int err)
{
    struct outcome out;
    uint64_t index;
    uint64_t term;

    put(env, "old", "1");
    kv_flush(env->kv);
    read_err = err;
    out = put_then_read(env);
    read_err = 0;
    assert_int_equal(out.fatal, err);
    assert_int_equal(env->changed, 1);
    assert_store(env, "old=1");

    env_close(env);
    kv_reopen(env->kv);
    env_open(env, 0);
    store_consistent_index(env->kv->store, &index, &term);
    assert_int_equal(index, 1);
    assert_store(env, "old=1");
    assert_int_equal(put_then_read(env).err, 0);
    assert_store(env, "new=2,old=1");
}

static void test_io_error(void **state)
{
    check_failed_read(*state, ERR_IO);
}

static void test_no_reader_slot(void **state)
{
    check_failed_read(*state, ERR_BUSY);
}

static void test_no_memory(void **state)
{
    check_failed_read(*state, ERR_NOMEM);
}

/* A revocation uses only the index, so no read can interrupt it. */
static void test_revocation_reads_nothing(void **state)
{
    struct env *env = *state;
    Etcdserverpb__LeaseRevokeRequest revoke =
        ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    struct outcome out;

    revoke.id = 7;
    grant(env, 7);
    put_lease(env, "a", "1", 7);
    put_lease(env, "b", "1", 7);
    kv_flush(env->kv);
    read_err = ERR_IO;
    out = apply_message(env, REQUEST_LEASE_REVOKE, &revoke);
    read_err = 0;
    assert_int_equal(out.err, 0);
    assert_store(env, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ENV_TEST(test_io_error),
        ENV_TEST(test_no_reader_slot),
        ENV_TEST(test_no_memory),
        ENV_TEST(test_revocation_reads_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
