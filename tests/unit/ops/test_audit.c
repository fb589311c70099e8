/* Tests the audit log's keys, lines, files and searches, and the merge of their results. */
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"
#include "chorad/logrotate.h"
#include "ops/audit/internal.h"
#include "rpc.pb-c.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct fixture {
    char dir[32];
    struct audit *audit;
    struct arena arena;
};

static int open_fixture(void **state)
{
    struct fixture *f = mem_zalloc(sizeof(*f));

    *state = f;
    strcpy(f->dir, "/tmp/chorad-audit-XXXXXX");
    if (mkdtemp(f->dir) == NULL)
        return -1;
    log_set_level(LOG_ERROR);
    return audit_open(&(struct audit_config){f->dir, 8 << 20, 1, 1, 0, 1,
                                             f->dir, f->dir, false},
                      &f->audit, NULL);
}

static int close_fixture(void **state)
{
    struct fixture *f = *state;
    int err;

    audit_close(f->audit);
    err = file_remove_tree(f->dir, NULL);
    arena_close(&f->arena);
    free(f);
    return err;
}

static Chorad__AuditRecord *record_of(struct arena *arena, int64_t revision,
                                      Chorad__AuditKey__Op op, struct bytes key)
{
    Chorad__AuditRecord *record = arena_alloc(arena, sizeof(*record));
    struct audit_keys keys = {.arena = arena};

    chorad__audit_record__init(record);
    record->revision = revision;
    record->method = audit_text("Txn");
    audit_keys_add(&keys, op, key, bytes_of("", 0), 1);
    audit_keys_finish(&keys, record);
    return record;
}

static void write_change(struct fixture *f, int64_t revision,
                         Chorad__AuditKey__Op op, struct bytes key)
{
    audit_write(f->audit, record_of(&f->arena, revision, op, key));
}

static const Chorad__AuditMember *search_log(struct fixture *f,
                                             const Chorad__AuditQuery *query)
{
    struct audit_search *search = audit_search_start(f->audit, query, 0);
    const Chorad__AuditMember *found;
    const struct buf *result;

    assert_non_null(search);
    while ((result = audit_search_result(f->audit, search)) == NULL)
        (void)usleep(200);
    found = (void *)codec_unpack(&chorad__audit_member__descriptor, &f->arena,
                                 bytes_of(result->data, result->len));
    audit_search_end(f->audit, search);
    assert_string_equal(found->error, "");
    assert_int_equal(found->damaged_lines, 0);
    return found;
}

/* The bytes include parts of characters, and those that a line escapes. */
static struct bytes random_key(struct arena *arena, struct prng *prng)
{
    static const uint8_t alphabet[] = {0,    'a',  'b',  '"',
                                       '\\', 0xc3, 0xa4, 0xff};
    size_t len = 1 + prng_below(prng, 3);
    uint8_t *key = arena_alloc(arena, len);

    for (size_t i = 0; i < len; i++)
        key[i] = alphabet[prng_below(prng, sizeof(alphabet))];
    return bytes_of(key, len);
}

static bool is_in_query(struct bytes key, const Chorad__AuditQuery *query)
{
    struct bytes end = codec_bytes(query->range_end);
    int order = bytes_cmp(key, codec_bytes(query->key));

    if (end.len == 0)
        return order == 0;
    return order >= 0 &&
           (bytes_cmp(end, bytes_of("", 1)) == 0 || bytes_cmp(key, end) < 0);
}

static void test_search_finds_exactly_the_keys_in_the_range(void **state)
{
    struct fixture *f = *state;
    struct prng prng = {1};
    struct bytes keys[200];

    for (size_t i = 0; i < 200; i++) {
        keys[i] = random_key(&f->arena, &prng);
        write_change(f, (int64_t)i + 2, AUDIT_OP_PUT, keys[i]);
    }
    for (int round = 0; round < 300; round++) {
        Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
        size_t expected = 0;

        query.limit = AUDIT_LIMIT_MAX;
        query.key = audit_binary(random_key(&f->arena, &prng));
        if (round % 3 == 1)
            query.range_end = audit_binary(random_key(&f->arena, &prng));
        if (round % 3 == 2) {
            query.range_end = query.key;
            query.range_end.data =
                arena_dup(&f->arena, query.key.data, query.key.len);
            query.range_end.data[query.key.len - 1]++;
        }
        for (size_t i = 0; i < 200; i++)
            expected += is_in_query(keys[i], &query);
        assert_int_equal(search_log(f, &query)->n_records, expected);
    }
}

static void test_ranges_cover_the_keys_that_are_not_listed(void **state)
{
    struct fixture *f = *state;
    struct audit_keys keys = {.arena = &f->arena};
    Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
    struct bytes added[400];
    struct prng prng = {2};

    for (size_t i = 0; i < 400; i++) {
        uint8_t *longer = arena_alloc(&f->arena, 2000);

        added[i] = random_key(&f->arena, &prng);
        memset(longer, added[i].data[0], 2000);
        if (i % 50 == 0)
            added[i] = bytes_of(longer, 2000);
        audit_keys_add(&keys, AUDIT_OP_DELETE, added[i], bytes_of("", 0), 1);
    }
    assert_in_range(keys.n, 100, 129);
    for (size_t i = 0; i < 400; i++) {
        bool is_covered = false;

        query.key = audit_binary(added[i]);
        for (size_t j = 0; j < keys.n; j++)
            is_covered |= audit_key_matches(keys.items[j], &query);
        assert_true(is_covered);
    }
}

static size_t count_put_backups(const struct fixture *f)
{
    char *path = mem_printf("%s/puts.log", f->dir);
    struct log_backup *backups;
    size_t n;

    assert_int_equal(log_backups_list(path, false, &backups, &n), 0);
    log_backups_free(backups, n);
    free(path);
    return n;
}

static void test_puts_yield_disk_space_before_deletes(void **state)
{
    struct fixture *f = *state;
    Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
    const Chorad__AuditMember *found;
    char key[1000];

    memset(key, 'k', sizeof(key));
    for (int64_t revision = 2; revision < 6000; revision++)
        write_change(f, revision, AUDIT_OP_PUT, bytes_of(key, sizeof(key)));
    query.from_revision = 6000;
    (void)search_log(f, &query);
    assert_int_equal(count_put_backups(f), 1);

    audit_set_reserve(f->audit, UINT64_MAX / 2, 0);
    write_change(f, 6000, AUDIT_OP_PUT, bytes_of_string("a"));
    write_change(f, 6001, AUDIT_OP_DELETE, bytes_of_string("a"));
    found = search_log(f, &query);
    assert_int_equal(count_put_backups(f), 0);
    assert_int_equal(found->n_records, 1);
    assert_int_equal(found->records[0]->revision, 6001);
    assert_int_equal(found->n_gaps, 1);
    assert_int_equal(found->gaps[0]->count, 1);
}

static void test_summary_bounds_many_different_refusals(void **state)
{
    struct refusal_summary summary = {0};
    struct buf lines = {0};
    uint64_t requests = 0;
    struct fixture *f = *state;

    for (int i = 0; i < 5000; i++) {
        Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;
        char user[16];

        (void)snprintf(user, sizeof(user), "user%d", i % 100);
        record.user = user;
        requests += summary_admits(&summary, &record, 1);
    }
    assert_int_equal(requests, 10 * (SUMMARY_SIGNATURES + 1));
    assert_false(summary_is_due(&summary, NS_PER_S));
    assert_true(summary_is_due(&summary, 11 * NS_PER_S));
    summary_flush(&summary, 1000, &lines);
    for (size_t at = 0, len; at < lines.len; at += len + 1) {
        len =
            (size_t)((uint8_t *)memchr(lines.data + at, '\n', lines.len - at) -
                     lines.data) -
            at;
        requests +=
            audit_parse(bytes_of(lines.data + at, len), &f->arena)->count;
    }
    assert_int_equal(requests, 5000);
    buf_close(&lines);
}

/* A source with puts at these revisions, newest first. 0 ends the list. */
static Chorad__AuditMember *source_of(struct arena *arena, uint64_t time_ms,
                                      const int64_t *revisions, int64_t omitted)
{
    Chorad__AuditMember *source = arena_alloc(arena, sizeof(*source));

    chorad__audit_member__init(source);
    source->records = (void *)arena_alloc(arena, 16 * sizeof(void *));
    for (; *revisions != 0; revisions++) {
        source->records[source->n_records] =
            record_of(arena, *revisions, AUDIT_OP_PUT, bytes_of_string("a"));
        source->records[source->n_records++]->time = time_ms;
    }
    source->n_coverage = 1;
    source->coverage = (void *)arena_alloc(arena, sizeof(void *));
    source->coverage[0] = arena_zalloc(arena, sizeof(Chorad__AuditCoverage));
    source->coverage[0]->has_more = omitted != 0;
    source->coverage[0]->omitted_revision = omitted;
    return source;
}

/* Revision 4 is left out, and must not look as if it had no record. 7 really has none. The
 * store shows that 8 has not changed the key, so its record is of another timeline. 10 is newer than the store. */
static void test_merge_tells_missing_from_omitted_records(void **state)
{
    struct arena *arena = &((struct fixture *)*state)->arena;
    const Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
    Chorad__AuditResponse out = CHORAD__AUDIT_RESPONSE__INIT;
    Chorad__AuditMember *members[] = {
        source_of(arena, 1, (int64_t[]){10, 9, 5, 0}, 4),
        source_of(arena, 1, (int64_t[]){8, 6, 3, 0}, 0)};
    const int64_t expected[] = {8, 5, 6, 7, 9, 10};

    out.members = members;
    out.n_members = 2;
    out.revision = 9;
    audit_merge(&query,
                source_of(arena, 0, (int64_t[]){9, 7, 6, 5, 4, 3, 0}, 0), &out,
                arena);
    assert_int_equal(out.n_records, 6);
    for (size_t i = 0; i < 6; i++) {
        assert_int_equal(out.records[i]->other_timeline, i == 0);
        assert_int_equal(out.records[i]->revision, expected[i]);
        assert_int_equal(out.records[i]->time == 0, expected[i] == 7);
    }
    assert_int_equal(out.next_until_revision, 4);
}

/* Two runs had an etcd leader, and so no timeline. A restore lies between them. */
static void test_directory_stands_in_for_the_timeline(void **state)
{
    static const char *const newest_first[] = {
        "\"revision\":3,\"timeline\":\"7\"}",
        "\"after_revision\":2,\"event\":\"start\",\"timeline\":\"7\"}",
        "\"revision\":2,\"directory\":\"b\"}",
        "\"revision\":2,\"directory\":\"a\"}"};
    const Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;
    struct audit_matcher matcher;

    (void)state;
    audit_matcher_init(&matcher, &query, 7, 0xb, 1);
    for (size_t i = 0; i < 4; i++) {
        char *line = mem_printf("{\"time\":\"2027-01-01T00:00:00.000Z\",%s",
                                newest_first[i]);

        assert_true(
            audit_matcher_take(&matcher, AUDIT_PUTS, bytes_of_string(line)));
        free(line);
    }
    assert_int_equal(matcher.result.n_records, 3);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(matcher.result.records[i]->other_timeline, i == 2);
    audit_matcher_close(&matcher);
}

static void test_description_has_no_secret(void **state)
{
    struct arena *arena = &((struct fixture *)*state)->arena;

    assert_string_equal(
        codec_describe(&etcdserverpb__put_request__descriptor,
                       bytes_of_string("\x0a\x02k\n\x12\x02pw\x18\x1f"), arena),
        "key:\"k\\x0a\" value_size:2 lease:0x1f");
    assert_string_equal(
        codec_describe(&etcdserverpb__auth_user_add_request__descriptor,
                       bytes_of_string("\x0a\x01u\x12\x02pw\x22\x02pw"), arena),
        "name:\"u\"");
}

#define AUDIT_TEST(name)                                                       \
    cmocka_unit_test_setup_teardown(name, open_fixture, close_fixture)

int main(void)
{
    const struct CMUnitTest tests[] = {
        AUDIT_TEST(test_search_finds_exactly_the_keys_in_the_range),
        AUDIT_TEST(test_ranges_cover_the_keys_that_are_not_listed),
        AUDIT_TEST(test_puts_yield_disk_space_before_deletes),
        AUDIT_TEST(test_summary_bounds_many_different_refusals),
        AUDIT_TEST(test_merge_tells_missing_from_omitted_records),
        AUDIT_TEST(test_directory_stands_in_for_the_timeline),
        AUDIT_TEST(test_description_has_no_secret),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
