/* Compares the usage of ranges with a recount of the store's records. */
#include "test_mvcc.h"

/* Enough for three levels of index nodes. */
#define KEYS 9000

static struct mvcc_usage recounted[KEYS];

static struct bytes key_of(char out[32], unsigned i)
{
    /* The lengths differ, because a tombstone's record has its key. */
    return bytes_of(out, (size_t)snprintf(out, 32, "/k/%05u%.*s", i,
                                          (int)(i % 7), "-------"));
}

static int recount_record(void *arg, struct bytes at, struct bytes record)
{
    struct mvcc_fields fields;
    struct mvcc_usage *usage;
    struct mvcc_rev rev;
    char digits[6] = "";
    bool tombstone;

    (void)arg;
    assert_int_equal(mvcc_decode_rev(at, &rev, &tombstone), 0);
    assert_int_equal(mvcc_decode(record, &fields), 0);
    memcpy(digits, fields.key.data + 3, 5);
    usage = &recounted[strtoul(digits, NULL, 10)];
    usage->history_bytes += usage->live_bytes + (tombstone ? record.len : 0);
    usage->live_bytes = tombstone ? 0 : record.len;
    usage->keys = !tombstone;
    return 0;
}

static void assert_usage(struct mvcc_usage got, struct mvcc_usage want)
{
    assert_int_equal(got.keys, want.keys);
    assert_int_equal(got.live_bytes, want.live_bytes);
    assert_int_equal(got.history_bytes, want.history_bytes);
}

static int add_visited(void *sum, struct bytes key, struct mvcc_usage usage)
{
    (void)key;
    mvcc_usage_add(sum, usage);
    return 0;
}

/* The last key before `to` that has records completes the bytes of the range. */
static void check_key_at_bytes(struct kv *kv, unsigned from, unsigned to,
                               uint64_t bytes)
{
    struct buf found = {0};
    char key[32];

    if (bytes == 0)
        return;
    while (mvcc_usage_bytes(recounted[to - 1]) == 0)
        to--;
    assert_true(mvcc_key_at_bytes(kv->mvcc, key_of(key, from), bytes, &found));
    assert_int_equal(
        bytes_cmp(bytes_of(found.data, found.len), key_of(key, to - 1)), 0);
    assert_false(mvcc_key_at_bytes(kv->mvcc, text("/l"), 1, &found));
    buf_close(&found);
}

static void check_ranges(struct kv *kv, struct prng *prng)
{
    kv_flush(kv);
    memset(recounted, 0, sizeof(recounted));
    assert_int_equal(store_load(kv->store, STORE_KEY, recount_record, NULL), 0);
    for (int round = 0; round < 20; round++) {
        unsigned from = round == 0 ? 0 : (unsigned)prng_below(prng, KEYS);
        /* Short ranges end in the leaf or the inner node where they begin. */
        unsigned to = round == 0 ? KEYS
                      : round % 2 == 0
                          ? (unsigned)prng_below(prng, KEYS)
                          : (from + (unsigned)prng_below(prng, 100)) % KEYS;
        char first[32];
        char end[32];
        struct mvcc_range range = {.key = key_of(first, from),
                                   .end = key_of(end, to)};
        struct mvcc_usage visited = {0};
        struct mvcc_usage want = {0};

        for (unsigned i = from; i < to; i++)
            mvcc_usage_add(&want, recounted[i]);
        assert_usage(mvcc_usage(kv->mvcc, range.key, range.end), want);
        assert_usage(mvcc_usage_if_large(kv->mvcc, range.key, range.end,
                                         mvcc_usage_bytes(want)),
                     want);
        assert_int_equal(
            mvcc_visit_usage(kv->reader, &range, add_visited, &visited), 0);
        assert_usage(visited, want);
        check_key_at_bytes(kv, from, to, mvcc_usage_bytes(want));
        if (round == 0)
            assert_usage(mvcc_total_usage(kv->mvcc), want);
    }
}

static void write_randomly(struct kv *kv, struct prng *prng, bool deletes_most)
{
    static const char value[70000];

    for (int n = 0; n < 8000; n++) {
        unsigned i = (unsigned)prng_below(prng, n % 4 == 0 ? 20 : KEYS);
        size_t len = prng_below(prng, n % 500 == 1 ? sizeof(value) : 40);
        char key[32];
        char end[32];

        mvcc_txn_begin(kv->mvcc);
        if (n % 5 != 0 && !deletes_most)
            mvcc_txn_put(kv->mvcc, key_of(key, i), bytes_of(value, len), n % 3);
        else
            mvcc_txn_delete(kv->mvcc, key_of(key, i), key_of(end, i + 2));
        mvcc_txn_end(kv->mvcc);
        kv_mark(kv);
    }
}

static void usage_matches_the_records(void **state)
{
    struct prng prng = {.state = 1};
    struct kv *kv = *state;

    kv->config.checkpoint_dir = kv->dir;
    kv->config.compact_pause_ns = 1;
    kv_reopen(kv);
    for (int round = 0; round < 9; round++) {
        uint64_t bytes = mvcc_usage_bytes(mvcc_total_usage(kv->mvcc));
        uint64_t added = mvcc_added_bytes(kv->mvcc);

        write_randomly(kv, &prng, round == 4);
        check_ranges(kv, &prng);
        assert_int_equal(mvcc_usage_bytes(mvcc_total_usage(kv->mvcc)) - bytes,
                         mvcc_added_bytes(kv->mvcc) - added);
        if (round % 3 == 1)
            assert_int_equal(mvcc_checkpoint(kv->mvcc, NULL), 0);
        assert_int_equal(kv_compact(kv, mvcc_revision(kv->mvcc) -
                                            (int64_t)prng_below(&prng, 1000)),
                         0);
        check_ranges(kv, &prng);
        if (round % 3 != 0) {
            kv_reopen(kv);
            check_ranges(kv, &prng);
        }
    }
}

static void an_older_revision_decides_what_is_live(void **state)
{
    struct kv *kv = *state;
    struct mvcc_range range = {.key = text("a"), .rev = kv_put(kv, "a", "old")};
    struct mvcc_usage then = mvcc_total_usage(kv->mvcc);
    struct mvcc_usage visited = {0};

    kv_delete(kv, "a");
    kv_put(kv, "b", "newer");
    assert_int_equal(
        mvcc_visit_usage(kv->reader, &range, add_visited, &visited), 0);
    then.history_bytes =
        mvcc_usage_bytes(mvcc_total_usage(kv->mvcc)) - then.live_bytes;
    assert_usage(visited, then);
}

/* ---- the size in use ---- */

struct workload {
    const char *name;
    size_t min_bytes;
    size_t max_bytes;
    int small_per_key; /* short values between two keys, which are never overwritten */
};

static void put_bytes(struct kv *kv, unsigned i, size_t len)
{
    static const char value[4200];
    char key[32];

    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_put(kv->mvcc, key_of(key, i), bytes_of(value, len), 0);
    mvcc_txn_end(kv->mvcc);
    kv_mark(kv);
}

/* Writes about 8 MB, so that the store samples its leaves, and overwrites half of it. */
static void write_workload(struct kv *kv, const struct workload *w)
{
    unsigned keys = 8000000 / (unsigned)(w->max_bytes + 200);
    struct prng prng = {.state = 2};

    for (unsigned n = 0; n < keys + keys / 2; n++) {
        put_bytes(kv, n < keys ? n : (unsigned)prng_below(&prng, keys),
                  w->min_bytes +
                      prng_below(&prng, w->max_bytes - w->min_bytes + 1));
        for (int k = 0; k < w->small_per_key; k++)
            put_bytes(kv, keys + n * 4 + (unsigned)k, 60);
    }
    assert_int_equal(kv_compact(kv, mvcc_revision(kv->mvcc)), 0);
}

static void assert_near(const struct workload *w, uint64_t estimate,
                        uint64_t real)
{
    if (estimate < real - real / 25 || estimate > real + real / 25)
        fail_msg("%s: %llu bytes are in use, but a defragmentation leaves %llu",
                 w->name, (unsigned long long)estimate,
                 (unsigned long long)real);
}

static void in_use_is_what_a_defragmentation_leaves(void **state)
{
    static const struct workload workloads[] = {
        {"small values", 100, 100, 0},
        {"three to a page", 1100, 1100, 0},
        {"two to a page", 1400, 1400, 0},
        {"almost half a page, between small ones", 1950, 1950, 2},
        {"any size", 0, 4200, 0},
        {"overflow pages", 4200, 4200, 0},
    };

    for (size_t i = 0; i < sizeof(workloads) / sizeof(workloads[0]); i++) {
        const struct workload *w = &workloads[i];
        uint64_t compacted;
        uint64_t reopened;
        uint64_t left;
        struct kv *kv;

        kv_setup(state);
        kv = *state;
        write_workload(kv, w);
        compacted = store_size(kv->store).in_use;
        kv_reopen(kv);
        reopened = store_size(kv->store).in_use;
        assert_int_equal(store_defrag(kv->store, NULL), 0);
        left = store_size(kv->store).total;
        assert_int_equal(store_size(kv->store).in_use, left);
        assert_near(w, compacted, left);
        assert_near(w, reopened, left);
        /* A store without slack promises no gain. */
        kv_reopen(kv);
        assert_near(w, store_size(kv->store).in_use, left);
        kv_teardown(state);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KV_TEST(usage_matches_the_records),
        KV_TEST(an_older_revision_decides_what_is_live),
        cmocka_unit_test(in_use_is_what_a_defragmentation_leaves),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
