/* Tests how much of the audit log a search reads, and what it reports if it stops early. */
#include "chorad/base/file.h"
#include "chorad/codec.h"
#include "ops/audit/internal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>

/* The puts have the revisions 2 to LAST, one each second, and fill about 20 chunks. */
#define LAST 10000
#define TIMELINE 7
#define START_MS UINT64_C(1700000000000)
#define TIME_OF(revision) (START_MS + 1000 * (uint64_t)(revision))

struct fixture {
    char dir[32];
    struct audit_files files;
    struct arena arena;
    uint64_t deadline_ns;
    uint64_t read_bytes; /* by the last search */
};

static void append_put(struct buf *lines, int64_t revision, uint64_t time_ms)
{
    static char padding[900];
    char name[16];
    Chorad__AuditKey key = CHORAD__AUDIT_KEY__INIT;
    Chorad__AuditKey *keys[] = {&key};
    Chorad__AuditRecord record = CHORAD__AUDIT_RECORD__INIT;

    memset(padding, 'u', sizeof(padding) - 1);
    (void)snprintf(name, sizeof(name), "/%d", (int)revision);
    key.key = audit_binary(bytes_of_string(name));
    record.time = time_ms;
    record.revision = revision;
    record.timeline = TIMELINE;
    record.user = padding;
    record.keys = keys;
    record.n_keys = 1;
    audit_format(lines, &record);
    buf_append(lines, "\n", 1);
}

static void write_puts(struct fixture *f, struct buf *lines)
{
    audit_files_append(&f->files, AUDIT_PUTS,
                       bytes_of(lines->data, lines->len));
    buf_close(lines);
}

static int open_fixture(void **state)
{
    struct fixture *f = mem_zalloc(sizeof(*f));
    struct buf lines = {0};

    *state = f;
    strcpy(f->dir, "/tmp/chorad-audit-XXXXXX");
    if (mkdtemp(f->dir) == NULL)
        return -1;
    f->deadline_ns = UINT64_MAX;
    audit_files_init(&f->files, &(struct audit_config){.dir = f->dir,
                                                       .max_bytes = 64 << 20,
                                                       .data_dir = f->dir,
                                                       .wal_dir = f->dir});
    for (int64_t revision = 2; revision <= LAST; revision++)
        append_put(&lines, revision, TIME_OF(revision));
    write_puts(f, &lines);
    return 0;
}

static int close_fixture(void **state)
{
    struct fixture *f = *state;
    int err = file_remove_tree(f->dir, NULL);

    audit_files_close(&f->files);
    arena_close(&f->arena);
    free(f);
    return err;
}

static bool always_continue(void *arg)
{
    (void)arg;
    return true;
}

static uint64_t bytes_read_so_far(void)
{
    FILE *io = fopen("/proc/self/io", "re");
    char line[64];

    assert_non_null(io);
    assert_non_null(fgets(line, sizeof(line), io));
    (void)fclose(io);
    return strtoull(line + strlen("rchar:"), NULL, 10);
}

static Chorad__AuditMember *scan_for(struct fixture *f,
                                     const Chorad__AuditQuery *query)
{
    const struct audit_scan scan = {&f->files,      query,           TIMELINE,
                                    f->deadline_ns, always_continue, NULL};
    uint64_t before = bytes_read_so_far();
    Chorad__AuditMember *found;
    struct buf out = {0};

    audit_scan_run(&scan, &out);
    f->read_bytes = bytes_read_so_far() - before;
    found = (void *)codec_unpack(&chorad__audit_member__descriptor, &f->arena,
                                 bytes_of(out.data, out.len));
    buf_close(&out);
    assert_int_equal(found->damaged_lines, 0);
    return found;
}

static Chorad__AuditQuery query_for(const char *key)
{
    Chorad__AuditQuery query = CHORAD__AUDIT_QUERY__INIT;

    query.key = audit_binary(bytes_of_string(key));
    return query;
}

static void test_search_ends_with_its_period(void **state)
{
    struct fixture *f = *state;
    Chorad__AuditQuery query = query_for("/9900");
    const Chorad__AuditMember *found = scan_for(f, &query);

    assert_in_range(f->read_bytes, 9 << 20, 11 << 20);
    assert_int_equal(found->coverage[AUDIT_PUTS]->begins_revision, 2);
    query.since = TIME_OF(9900);
    found = scan_for(f, &query);
    assert_int_equal(found->n_records, 1);
    assert_int_equal(found->revision_before, 9899);
    assert_in_range(f->read_bytes, 1, 1 << 20);
    query.since = 0;
    query.from_revision = 9900;
    assert_int_equal(scan_for(f, &query)->n_records, 1);
    assert_in_range(f->read_bytes, 1, 1 << 20);
}

static void test_search_skips_only_stored_revisions(void **state)
{
    struct fixture *f = *state;
    Chorad__AuditQuery query = query_for("/500");

    query.stored_after = 500;
    query.stored_until = LAST;
    assert_int_equal(scan_for(f, &query)->n_records, 1);
    assert_in_range(f->read_bytes, 1, 3 << 20);
    query.key = query_for("/5001").key;
    query.stored_until = 5000;
    assert_int_equal(scan_for(f, &query)->n_records, 1);
}

static void test_search_that_runs_out_of_time_can_be_continued(void **state)
{
    struct fixture *f = *state;
    Chorad__AuditQuery query = query_for("/9999");
    const Chorad__AuditMember *found;
    char next[16];

    f->deadline_ns = 0;
    found = scan_for(f, &query);
    assert_int_equal(found->n_records, 1);
    assert_non_null(strstr(found->error, "ran out of time"));
    assert_in_range(found->unread_revision, 9000, 9900);
    assert_int_equal(found->unread_time, TIME_OF(found->unread_revision));

    f->deadline_ns = UINT64_MAX;
    for (int64_t revision = 2; revision < LAST; revision += 487) {
        (void)snprintf(next, sizeof(next), "/%d", (int)revision);
        query = query_for(next);
        query.from_revision = query.until_revision = revision;
        assert_int_equal(scan_for(f, &query)->n_records, 1);
        assert_in_range(f->read_bytes, 1, 2 << 20);
    }
}

/* Revision 9910 is well within the period, so a member that dates it earlier has a wrong clock. */
static void test_times_that_contradict_the_revisions(void **state)
{
    struct fixture *f = *state;
    const Chorad__AuditMember stored = CHORAD__AUDIT_MEMBER__INIT;
    Chorad__AuditMember slow = CHORAD__AUDIT_MEMBER__INIT;
    Chorad__AuditResponse out = CHORAD__AUDIT_RESPONSE__INIT;
    Chorad__AuditQuery query = query_for("/none");
    Chorad__AuditMember *members[2] = {&slow};

    query.since = TIME_OF(9900);
    out.members = members;
    out.n_members = 2;
    for (slow.revision_before = 9909; slow.revision_before <= 9910;
         slow.revision_before++) {
        members[1] = scan_for(f, &query);
        audit_merge(&query, &stored, &out, &f->arena);
        assert_int_equal(out.has_wrong_times, slow.revision_before == 9910);
        assert_int_equal(out.revision_before, 9909);
    }
}

#define SCAN_TEST(name)                                                        \
    cmocka_unit_test_setup_teardown(name, open_fixture, close_fixture)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCAN_TEST(test_search_ends_with_its_period),
        SCAN_TEST(test_search_skips_only_stored_revisions),
        SCAN_TEST(test_search_that_runs_out_of_time_can_be_continued),
        SCAN_TEST(test_times_that_contradict_the_revisions),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
