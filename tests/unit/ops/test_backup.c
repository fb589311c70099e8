/* Tests the backup format, the catalogue, plans and retention. */
#include "chorad/backup.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <openssl/sha.h>
#include <stdlib.h>

#define HISTORY 0xabc

/* In these tests, entry N creates revision N + 100 at time N * 10. */
static struct backup_object object_of(enum backup_kind kind, uint64_t first,
                                      uint64_t last)
{
    return (struct backup_object){.kind = kind,
                                  .history = HISTORY,
                                  .first = first,
                                  .last = last,
                                  .revision = last + 100,
                                  .time_ms = last * 10};
}

static void add(struct backup_catalog *catalog, struct backup_object object)
{
    assert_int_equal(
        backup_catalog_add(catalog, backup_name_of(&object).text, 1, NULL), 0);
}

/* "B5" is a base with its manifest, "b5" one without. "S1-9" is a segment, "G1-9" a gap
 * and "V5-9" a verification. "m5" is a manifest alone, and "N5-9" a needs-base marker. */
static const struct backup_history *build(struct backup_catalog *catalog,
                                          const char *text)
{
    *catalog = (struct backup_catalog){0};
    while (*text != '\0') {
        char letter = *text;
        char *end;
        uint64_t first = strtoull(text + 1, &end, 10);
        uint64_t last = *end == '-' ? strtoull(end + 1, &end, 10) : first;

        add(catalog, object_of(letter == 'S'   ? BACKUP_SEGMENT
                               : letter == 'G' ? BACKUP_GAP
                               : letter == 'm' ? BACKUP_MANIFEST
                               : letter == 'N' ? BACKUP_NEEDS_BASE
                               : letter == 'V' ? BACKUP_VERIFIED
                                               : BACKUP_BASE,
                               first, last));
        if (letter == 'B')
            add(catalog, object_of(BACKUP_MANIFEST, first, last));
        text = end + strspn(end, " ");
    }
    backup_catalog_finish(catalog);
    return backup_catalog_find(catalog, HISTORY);
}

static void test_names(void **state)
{
    static const char ours[] =
        "0000000000000abc/log/0000000000000001-0000000000000002-"
        "0000000000000066-0000000000000014.v1.log";
    struct backup_object object = object_of(BACKUP_SEGMENT, 1, 2);
    char *foreign[] = {
        mem_printf("nested/%s", ours),
        mem_printf("0000000000000def/%s", ours),
        mem_printf("%s.tmp", ours),
        mem_printf("%s.age", ours),
        mem_printf("0000000000000abc/base/%s", ours + 21),
        mem_printf("0000000000000abc/log/more/x.v2.log"),
    };

    (void)state;
    assert_string_equal(backup_name_of(&object).text, ours);
    assert_int_equal(backup_name_parse(ours, &object), 0);
    for (size_t i = 0; i < sizeof(foreign) / sizeof(foreign[0]); i++) {
        assert_int_equal(backup_name_parse(foreign[i], &object), ERR_NOTFOUND);
        free(foreign[i]);
    }
    assert_int_equal(backup_name_parse("0000000000000abc/log/x.v2.y", &object),
                     ERR_UNSUPPORTED);
}

static void test_every_bit_flip_and_truncation_is_noticed(void **state)
{
    struct backup_envelope in = {object_of(BACKUP_SEGMENT, 1, 2), .term = 3};
    struct raft_entry entry = {.term = 3, .data = (const void *)"x", .len = 1};
    struct backup_object other = object_of(BACKUP_SEGMENT, 2, 2);
    struct backup_envelope out;
    struct buf marks = {0}, entries = {0}, data = {0};

    (void)state;
    backup_put_entry(&entries, &entry);
    backup_put_entry(&entries, &entry);
    in.body = bytes_of(entries.data, entries.len);
    in.plain_size = entries.len;
    SHA256(entries.data, entries.len, in.sha256);
    assert_int_equal(backup_encode(&in, &data, NULL), ERR_INVALID);
    /* The last mark may lie beyond the segment. */
    backup_put_mark(&marks, (struct backup_mark){7, 102, 20});
    in.marks = bytes_of(marks.data, marks.len);
    assert_int_equal(backup_encode(&in, &data, NULL), 0);
    for (size_t bit = 0; bit < data.len * 8; bit++) {
        assert_true(backup_decode(bytes_of(data.data, bit / 8), &in.object,
                                  &out, NULL) < 0);
        data.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(backup_decode(bytes_of(data.data, data.len),
                                       &in.object, &out, NULL),
                         ERR_CORRUPT);
        data.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_int_equal(
        backup_decode(bytes_of(data.data, data.len), &other, &out, NULL),
        ERR_CORRUPT);
    assert_int_equal(
        backup_decode(bytes_of(data.data, data.len), &in.object, &out, NULL),
        0);
    assert_int_equal(backup_check_entries(&out, out.body, NULL), 0);
    out.object.last++;
    assert_int_equal(backup_check_entries(&out, out.body, NULL), ERR_CORRUPT);
    buf_close(&marks);
    buf_close(&entries);
    buf_close(&data);
}

static void test_ranges(void **state)
{
    static const char *const cases[][2] = {
        {"S1-4 B5 S5-9 S10-12", "5-12 "},
        {"B5 S3-9 S7-8 S8-14 B12", "5-14 "},
        {"B5 S6-9 S10-12 B10", "5-12 "},
        {"B5 b8 S6-9", "5-9 "},
        {"B5 S6-9 S11-12", "5-9 missing "},
        {"B5 S6-9 S11-15 B12", "5-9 missing 12-15 "},
        {"B5 S6-9 G10-20", "5-9 recorded "},
        {"B5 S6-9 G10-20 B20 S21-22", "5-9 recorded 20-22 "},
        {"B5 S6-7 G10-20 B20 S21-22", "5-7 missing 20-22 "},
        {"B5 S6-9 G8-12 S10-15", "5-15 "},
        {"B5 S6-9 B12", "5-9 pending 12-12 "},
        {"B5 V5-9 S6-9 S28-33 B30", "5-9 expired 30-33 "},
        {"B5 V5-9 S6-7 S28-33 B30", "5-7 missing 30-33 "},
        {"B5 V5-9 S6-9 S20-27 S28-33 B30", "5-9 missing 30-33 "},
        {"B5 V5-9 S6-9 S15-17 S28-33 B30", "5-9 expired 30-33 "},
        {"B5 V5-9 S6-9 V12-20 S28-33 B30", "5-9 expired 30-33 "},
        {"B5 V5-12 S6-9", "5-9 missing "},
        {"B5 V5-12 S6-9 B12", "5-9 missing 12-12 "},
        {"B5 S6-9 m12", "5-9 missing "},
        {"B5 V5-9 N5-12 S6-9 B12", "5-9 missing 12-12 "},
        {"B5 B8 V8-9 S6-9 S28-33 B30", "5-9 missing 30-33 "},
    };
    static const char *const causes[] = {"", "recorded ", "expired ",
                                         "pending ", "missing "};

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct backup_catalog catalog;
        const struct backup_history *h = build(&catalog, cases[i][0]);
        struct buf text = {0};

        for (const struct backup_range *r = h->ranges;
             r < h->ranges + h->range_count; r++)
            buf_printf(&text, "%d-%d %s", (int)r->from.index, (int)r->to.index,
                       causes[r->gap]);
        buf_append(&text, "", 1);
        assert_string_equal((char *)text.data, cases[i][1]);
        buf_close(&text);
        backup_catalog_close(&catalog);
    }
}

static void test_plans(void **state)
{
    static const struct {
        struct backup_target target;
        int err;
        uint64_t base;
    } cases[] = {
        {{BACKUP_TO_LATEST}, 0, 30},
        {{BACKUP_TO_REVISION, 104}, ERR_NOTFOUND},
        {{BACKUP_TO_REVISION, 105}, 0, 5},
        {{BACKUP_TO_REVISION, 108}, 0, 5},
        {{BACKUP_TO_REVISION, 112}, 0, 8},
        {{BACKUP_TO_REVISION, 130}, 0, 30},
        {{BACKUP_TO_REVISION, 113}, ERR_CORRUPT},
        {{BACKUP_TO_REVISION, 136}, ERR_NOTFOUND},
        {{BACKUP_TO_INDEX, 7}, 0, 5},
        {{BACKUP_TO_TIME, 49}, ERR_NOTFOUND},
        {{BACKUP_TO_TIME, 121}, ERR_CORRUPT},
        {{BACKUP_TO_TIME, 9999}, 0, 30},
    };
    struct backup_catalog catalog;
    const struct backup_history *h = build(&catalog, "B5 B8 S6-12 B30 S31-35");
    const struct backup_chain *chain;

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(backup_plan(h, cases[i].target, &chain, NULL),
                         cases[i].err);
        if (cases[i].err == 0)
            assert_int_equal(chain->base.first, cases[i].base);
    }
    assert_int_equal(backup_raised_revision(&catalog), 2000000000);
    backup_catalog_close(&catalog);
    h = build(&catalog, "B5 S6-9 S11-12");
    assert_int_equal(backup_plan(h, cases[0].target, &chain, NULL),
                     ERR_CORRUPT);
    backup_catalog_close(&catalog);
}

static void test_only_a_pending_gap_advises_waiting(void **state)
{
    static const char *const backups[] = {"B5 S6-12 B30 S31-35",
                                          "B5 S6-12 B30"};
    const struct backup_target target = {BACKUP_TO_REVISION, 113};

    (void)state;
    for (int pending = 0; pending <= 1; pending++) {
        struct backup_catalog catalog;
        const struct backup_chain *chain;
        struct errmsg msg;

        assert_int_equal(backup_plan(build(&catalog, backups[pending]), target,
                                     &chain, &msg),
                         ERR_CORRUPT);
        assert_int_equal(strstr(msg.text, "try again") != NULL, pending);
        backup_catalog_close(&catalog);
    }
}

static void require_expired(const char *objects, uint64_t cutoff_ms,
                            const char *want)
{
    struct backup_catalog catalog;
    struct backup_object *expired;
    size_t count =
        backup_expired(build(&catalog, objects), cutoff_ms, &expired);
    struct buf text = {0};

    for (size_t i = 0; i < count; i++)
        buf_printf(&text, "%c%d ", " bmVSGN"[expired[i].kind],
                   (int)expired[i].first);
    buf_append(&text, "", 1);
    assert_string_equal((char *)text.data, want);
    buf_close(&text);
    free(expired);
    backup_catalog_close(&catalog);
}

static void test_retention(void **state)
{
#define THREE "B5 S6-9 S10-15 B12 S16-19 S20-25 B22 "
    (void)state;
    require_expired(THREE, 119, "");
    require_expired(THREE, 120, "m5 S6 b5 ");
    require_expired(THREE "b30", 9999, "m12 m5 S16 S10 S6 b12 b5 ");
    require_expired(THREE "V5-9 N5-12", 9999, "m12 N5 S16 S10 b12 ");
    require_expired(THREE "V5-12", 9999, "m12 S16 b12 ");
    require_expired(THREE "V5-12 V12-16 V12-22", 9999, "m5 V12 V5 S6 b5 ");
    require_expired("b2 S1-5 B5", 49, "");
    require_expired("b2 S1-5 B5", 50, "S1 b2 ");
    require_expired("b5 S6-9", 9999, "");
}

/* The base at 120 ms replaces the first chain, which expires one retention later. The
 * margin is an eighth of the retention. */
static void test_expiry_margin(void **state)
{
    static const struct {
        uint64_t retention_ms, base_index, now_ms;
        bool is_expiring;
    } cases[] = {
        {800, 5, 819, false},   {800, 5, 820, true},   {1600, 5, 1519, false},
        {1600, 5, 1520, true},  {800, 12, 820, false}, {800, 12, 920, true},
        {800, 22, 9999, false}, {0, 5, 9999, false},   {800, 5, 699, false},
    };
    struct backup_catalog catalog;
    struct backup_history history = *build(&catalog, THREE);

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        history.settings.retention_ms = cases[i].retention_ms;
        if (backup_chain_is_expiring(&history, cases[i].base_index,
                                     cases[i].now_ms) != cases[i].is_expiring)
            fail_msg("case %zu", i);
    }
    backup_catalog_close(&catalog);
}

/* The second pruning must also remove the segment around the base of the first one. */
static void test_pruning_never_shows_damage(void **state)
{
    struct backup_catalog catalog;
    const struct backup_history *h =
        build(&catalog, THREE "V5-12 S26-29 S30-35 B32 S36-39 S40-43 B42");

    (void)state;
    for (uint64_t cutoff_ms = 220; cutoff_ms <= 420;) {
        struct backup_catalog rest = {0};
        struct backup_object *expired;
        size_t count = backup_expired(h, cutoff_ms, &expired);

        for (const struct backup_object *o = h->objects;
             o < h->objects + h->object_count; o++)
            if (count == 0 || strcmp(backup_name_of(o).text,
                                     backup_name_of(expired).text) != 0)
                add(&rest, *o);
        free(expired);
        backup_catalog_close(&catalog);
        catalog = rest;
        backup_catalog_finish(&catalog);
        h = backup_catalog_find(&catalog, HISTORY);
        for (size_t i = 0; i < h->range_count; i++)
            assert_int_not_equal(h->ranges[i].gap, BACKUP_GAP_MISSING);
        cutoff_ms += count == 0 ? 100 : 0;
    }
    assert_int_equal(h->object_count, 8);
    backup_catalog_close(&catalog);
}

static void test_needs_base_markers(void **state)
{
    static const struct {
        const char *objects;
        bool needs_base;
    } cases[] = {{"B5 S6-9 N5-9", true},
                 {"B5 S6-9 N5-9 B8", true},
                 {"B5 S6-9 N5-9 B9", false},
                 {"B5 N5-5", true}};

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct backup_catalog catalog;

        assert_int_equal(build(&catalog, cases[i].objects)->needs_base,
                         cases[i].needs_base);
        backup_catalog_close(&catalog);
    }
}

static void test_a_large_catalog_in_random_order(void **state)
{
    enum { SEGMENTS = 100000, STRIDE = 7919 };
    struct backup_catalog catalog = {0};

    (void)state;
    for (uint64_t i = 0; i < SEGMENTS; i++) {
        uint64_t n = i * STRIDE % SEGMENTS;

        add(&catalog, object_of(BACKUP_SEGMENT, n * 2 + 1, n * 2 + 2));
        if (n % 1000 != 0)
            continue;
        add(&catalog, object_of(BACKUP_BASE, n * 2 + 1, n * 2 + 1));
        add(&catalog, object_of(BACKUP_MANIFEST, n * 2 + 1, n * 2 + 1));
    }
    backup_catalog_finish(&catalog);
    assert_int_equal(catalog.histories[0].chain_count, SEGMENTS / 1000);
    assert_int_equal(catalog.histories[0].range_count, 1);
    assert_int_equal(catalog.histories[0].ranges[0].to.index, 2 * SEGMENTS);
    backup_catalog_close(&catalog);
}

static void test_times(void **state)
{
    static const uint64_t noon_ms = 1769860800000; /* 2026-01-31 */
    static const char *const valid[] = {
        "2026-01-31T11:45:00Z", "2026-01-31t11:45:00.000999z",
        "2026-01-31 13:15:00+01:30", "2026-01-31T06:45:00-05:00", "-15m"};
    static const char *const invalid[] = {"",
                                          "-15",
                                          "2026-01-31",
                                          "2025-02-30T00:00:00Z",
                                          "2026-01-31T12:00:00.001Z",
                                          "2026-01-31T11:45:00Zx"};
    uint64_t ms;

    (void)state;
    for (size_t i = 0; i < sizeof(valid) / sizeof(valid[0]); i++) {
        assert_int_equal(backup_time_parse(valid[i], noon_ms, &ms, NULL), 0);
        assert_string_equal(backup_time_text(ms).text,
                            "2026-01-31T11:45:00.000Z");
    }
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++)
        assert_int_equal(backup_time_parse(invalid[i], noon_ms, &ms, NULL),
                         ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_names),
        cmocka_unit_test(test_every_bit_flip_and_truncation_is_noticed),
        cmocka_unit_test(test_ranges),
        cmocka_unit_test(test_plans),
        cmocka_unit_test(test_only_a_pending_gap_advises_waiting),
        cmocka_unit_test(test_retention),
        cmocka_unit_test(test_expiry_margin),
        cmocka_unit_test(test_pruning_never_shows_damage),
        cmocka_unit_test(test_needs_base_markers),
        cmocka_unit_test(test_a_large_catalog_in_random_order),
        cmocka_unit_test(test_times),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
