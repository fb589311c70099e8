/* Tests the counts of paged lists at past revisions, and how many keys they scan. */
#include "test_mvcc.h"

#define KEYS 6000
#define PAGE 10
#define KEY_LEN 5

struct pager {
    int64_t rev;
    struct bytes end;
    int64_t remaining;
    bool overlaps; /* a page starts at the previous page's last key */
    char start[KEY_LEN + 1];
    size_t start_len;
    int elsewhere; /* pages that other members serve after each one here */
};

/* Returns a revision that has the keys "00000" to "05999". The next one lacks the
 * last 1,000. A newer write has been flushed, so both need a scan for a count. */
static int64_t write_history(struct kv *kv)
{
    char key[16];

    mvcc_txn_begin(kv->mvcc);
    for (int i = 0; i < KEYS; i++) {
        snprintf(key, sizeof(key), "%05d", i);
        mvcc_txn_put(kv->mvcc, text(key), text("value"), 0);
    }
    mvcc_txn_end(kv->mvcc);
    mvcc_txn_begin(kv->mvcc);
    assert_int_equal(mvcc_txn_delete(kv->mvcc, text("05"), text("06")), 1000);
    mvcc_txn_end(kv->mvcc);
    mvcc_txn_begin(kv->mvcc);
    mvcc_txn_put(kv->mvcc, text("03000 is followed by a new key"), text(""), 0);
    mvcc_txn_end(kv->mvcc);
    kv_mark(kv);
    kv_flush(kv);
    return mvcc_revision(kv->mvcc) - 2;
}

static int keep_last_key(void *arg, const struct mvcc_kv *kv)
{
    assert_int_equal(kv->key.len, KEY_LEN);
    memcpy(arg, kv->key.data, KEY_LEN);
    return 0;
}

static void read_page(struct kv *kv, struct pager *pager)
{
    struct mvcc_range range = {.key = bytes_of(pager->start, pager->start_len),
                               .end = pager->end,
                               .rev = pager->rev,
                               .limit = PAGE,
                               .want = MVCC_KEYS};
    struct mvcc_range_result result;
    char last[KEY_LEN];

    assert_int_equal(
        mvcc_range(kv->reader, &range, keep_last_key, last, &result), 0);
    assert_int_equal(result.count, pager->remaining);
    memcpy(pager->start, last, KEY_LEN);
    pager->start_len = KEY_LEN + !pager->overlaps;
    pager->remaining -= PAGE - pager->overlaps;
    if (pager->elsewhere == 0)
        return;
    pager->remaining -= pager->elsewhere * PAGE;
    snprintf(pager->start, sizeof(pager->start), "%05u",
             (unsigned)(KEYS - pager->remaining) % 100000);
    pager->start_len = KEY_LEN;
}

/* The lists pass the same keys, but differ in their revision or their end. */
static void interleaved_lists_scan_each_key_about_twice(void **state)
{
    struct kv *kv = *state;
    int64_t rev = write_history(kv);
    struct pager pagers[] = {
        {rev, bytes_of("", 1), KEYS},
        {rev, bytes_of("", 1), KEYS},
        {rev + 1, bytes_of("", 1), KEYS - 1000},
        {rev, text("04"), 4000},
        {rev, text("1"), KEYS, .overlaps = true},
    };
    int64_t n = sizeof(pagers) / sizeof(pagers[0]);
    struct mvcc_budget budget = {.keys = 3 * n * KEYS, .bytes = INT64_MAX};

    mvcc_reader_bound(kv->reader, &budget);
    for (int page = 0; page < KEYS; page++)
        for (int64_t i = 0; i < n; i++)
            if (pagers[i].remaining > 0)
                read_page(kv, &pagers[i]);
    mvcc_reader_bound(kv->reader, NULL);
}

static void pages_at_other_members_are_scanned_once(void **state)
{
    struct kv *kv = *state;
    int64_t rev = write_history(kv);
    struct pager pagers[] = {
        {rev, bytes_of("", 1), KEYS, .elsewhere = 2},
        {rev, bytes_of("", 1), KEYS, .elsewhere = 4},
        {rev, text("1"), KEYS, .elsewhere = 1},
    };
    int64_t n = sizeof(pagers) / sizeof(pagers[0]);
    struct mvcc_budget budget = {.keys = 3 * n * KEYS, .bytes = INT64_MAX};

    mvcc_reader_bound(kv->reader, &budget);
    for (int page = 0; page < KEYS; page++)
        for (int64_t i = 0; i < n; i++)
            if (pagers[i].remaining > 0)
                read_page(kv, &pagers[i]);
    mvcc_reader_bound(kv->reader, NULL);
}

/* More pages than PAGE_COUNTS_MAX are read between two pages of the slow list. */
static void long_lists_do_not_displace_a_slow_one(void **state)
{
    struct kv *kv = *state;
    int64_t rev = write_history(kv);
    struct pager slow = {rev, text("1"), KEYS};
    struct mvcc_budget budget = {.keys = 2 * PAGE, .bytes = INT64_MAX};

    read_page(kv, &slow);
    for (int list = 0; list < 2; list++)
        for (struct pager fast = {rev, text("2"), KEYS}; fast.remaining > 0;)
            read_page(kv, &fast);
    mvcc_reader_bound(kv->reader, &budget);
    read_page(kv, &slow);
    mvcc_reader_bound(kv->reader, NULL);
}

/* The ranges start anywhere: at keys, between them, and after their own end. */
static void counts_are_exact_in_any_order_of_pages(void **state)
{
    struct kv *kv = *state;
    int64_t rev = write_history(kv);
    char last[KEY_LEN];
    char start[16];

    for (int i = 0; i < 3000; i++) {
        int first = i * 2477 % KEYS;
        int is_between = i % 3 == 0;
        int end = i % 5 == 0 ? 4000 : KEYS - i % 2 * 1000;
        struct mvcc_range range = {.end = text(i % 5 == 0 ? "04" : "1"),
                                   .rev = rev + i % 2,
                                   .limit = i % 7 * PAGE,
                                   .want = i % 11 ? MVCC_KEYS : MVCC_COUNT};
        struct mvcc_range_result result;

        snprintf(start, sizeof(start), "%05d%s", first, is_between ? "x" : "");
        range.key = text(start);
        first += is_between;
        assert_int_equal(
            mvcc_range(kv->reader, &range, keep_last_key, last, &result), 0);
        assert_int_equal(result.count, first < end ? end - first : 0);
    }
}

static void an_incomplete_count_is_not_reused(void **state)
{
    struct kv *kv = *state;
    struct mvcc_range range = {.key = text("0"),
                               .end = text("1"),
                               .rev = write_history(kv),
                               .limit = PAGE,
                               .want = MVCC_KEYS};
    struct pager next = {range.rev, range.end, KEYS - PAGE,
                         .start_len = KEY_LEN + 1};
    struct mvcc_budget budget = {.keys = KEYS / 2, .bytes = INT64_MAX};
    struct mvcc_range_result result;

    mvcc_reader_bound(kv->reader, &budget);
    assert_int_equal(
        mvcc_range(kv->reader, &range, keep_last_key, next.start, &result),
        ERR_TOOBIG);
    mvcc_reader_bound(kv->reader, NULL);
    range.enough = KEYS / 2;
    assert_int_equal(
        mvcc_range(kv->reader, &range, keep_last_key, next.start, &result), 0);
    read_page(kv, &next);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        KV_TEST(interleaved_lists_scan_each_key_about_twice),
        KV_TEST(pages_at_other_members_are_scanned_once),
        KV_TEST(long_lists_do_not_displace_a_slow_one),
        KV_TEST(counts_are_exact_in_any_order_of_pages),
        KV_TEST(an_incomplete_count_is_not_reused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
