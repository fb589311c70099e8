/* Tests transactions with very many changes. */
#include "test_mvcc.h"

/* The puts, and the tombstones, each fill more than one large block of the store's
 * queue, and grow the tail beyond the size that it keeps. */
#define KEYS 40000
#define KEY_LEN 400

static struct bytes key_at(char *names, size_t i)
{
    (void)snprintf(names + i * KEY_LEN, KEY_LEN, "k%06zu", i);
    return bytes_of(names + i * KEY_LEN, KEY_LEN);
}

static int count_tombstone(void *arg, const struct mvcc_change *change)
{
    *(int64_t *)arg += change->tombstone;
    return 0;
}

static void assert_deleted(struct kv *kv, int64_t rev, int64_t want)
{
    struct mvcc_range all = {.key = text("k"), .end = text("l")};
    struct mvcc_past past = {.from = rev, .to = rev, .max_revs = 1};
    struct mvcc_range_result result;
    int64_t tombstones = 0;
    int64_t next;

    assert_int_equal(mvcc_range(kv->reader, &all, NULL, NULL, &result), 0);
    assert_int_equal(result.count, 1);
    assert_int_equal(
        mvcc_changes(kv->reader, &past, count_tombstone, &tombstones, &next),
        0);
    assert_int_equal(tombstones, want);
}

static void test_delete_listed_keys(void **state)
{
    struct kv *kv = *state;
    struct bytes *keys = mem_alloc(KEYS * sizeof(*keys));
    char *names = mem_zalloc((size_t)KEYS * KEY_LEN);
    struct mvcc_span span;
    int64_t rev;

    for (size_t i = 0; i < KEYS; i++)
        keys[i] = key_at(names, i);
    /* The first key never exists, the second is deleted early, and the last stays. */
    mvcc_txn_begin(kv->mvcc);
    for (size_t i = 1; i < KEYS; i++)
        mvcc_txn_put(kv->mvcc, keys[i], text("v"), 0);
    mvcc_txn_delete_keys(kv->mvcc, keys + 1, 1);
    mvcc_txn_end(kv->mvcc);
    kv_mark(kv);

    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_delete_keys(kv->mvcc, keys + KEYS / 2, KEYS / 2 - 1);
    mvcc_txn_delete_keys(kv->mvcc, keys, KEYS / 2);
    span = mvcc_txn_span(kv->mvcc);
    assert_int_equal(bytes_cmp(span.first, keys[2]), 0);
    assert_int_equal(bytes_cmp(span.last, keys[KEYS - 2]), 0);
    rev = mvcc_txn_end(kv->mvcc);
    assert_deleted(kv, rev, KEYS - 3);
    kv_mark(kv);
    kv_flush(kv);
    assert_deleted(kv, rev, KEYS - 3);
    free(keys);
    free(names);
}

int main(void)
{
    const struct CMUnitTest tests[] = {KV_TEST(test_delete_listed_keys)};

    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
