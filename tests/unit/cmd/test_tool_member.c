/* The tools on a member's directory: check, hashkv, defrag, export. */
#include "cmd/dispatch/internal.h"
#include "cmd/offline.h"
#include "tool_fixture.h"

#include "chorad/base/be.h"
#include "chorad/base/file.h"
#include "chorad/store.h"

#include <stdio.h>

static struct store *open_kv(struct tool_fixture *f)
{
    char *dir = tool_path(f, "m/member/kv");
    struct store_config config = {.dir = dir};
    struct store *store = NULL;

    assert_int_equal(store_open(&config, &store, NULL), 0);
    free(dir);
    return store;
}

static void close_kv(struct store *store, uint64_t index, uint64_t term)
{
    store_mark(store, index, term);
    assert_int_equal(store_flush_wait(store), 0);
    store_close(store);
}

static struct bytes str(const char *s)
{
    return bytes_of(s, strlen(s));
}

/* ---- check ----------------------------------------------------------- */

static void a_sound_member_is_sound(void **state)
{
    struct tool_fixture *f = *state;

    tool_member(f, "m");
    assert_string_equal(tool_must(f, "check --data-dir %/m"),
                        "store: 5 records of 2 keys up to revision 6, entry 7\n"
                        "WAL: 1 segments, entries 1 to 7, committed up to 7\n"
                        "nothing is damaged\n");
    assert_string_equal(
        tool_must(f, "--write-out=json check --progress --data-dir=%/m"),
        "{\"sound\":true,\"damages\":0,\"problems\":[],\"records\":5,"
        "\"keys\":2,\"revision\":6,\"segments\":1,\"firstEntry\":1,"
        "\"lastEntry\":7,\"commit\":7,\"applied\":7}\n");
}

static void assert_found(struct tool_fixture *f, const char *what)
{
    assert_int_equal(tool_run(f, "check --data-dir %/m"), EXIT_DAMAGED);
    if (strstr(f->out, what) == NULL)
        fail_msg("not \"%s\" but: %s", what, f->out);
}

/* Each record is what it is by its checksum, and wrong beside the others. */
static void records_that_contradict_each_other_are_found(void **state)
{
    struct tool_fixture *f = *state;
    uint8_t rev[17] = {0};
    struct store *store;

    tool_member(f, "m");
    store = open_kv(f);
    rev[8] = '_';
    be_put_u64(rev, 9);
    /* A KeyValue of "a" with create_revision 2, mod_revision 9, version 4: the
     * third is missing. */
    store_put(store, STORE_KEY, bytes_of(rev, sizeof(rev)),
              str("\x0a\x01"
                  "a\x10\x02\x18\x09\x20\x04"));
    be_put_u64(rev, 10);
    /* The same of revision 9 with version 5. */
    store_put(store, STORE_KEY, bytes_of(rev, sizeof(rev)),
              str("\x0a\x01"
                  "a\x10\x02\x18\x09\x20\x05"));
    be_put_u64(rev, 11);
    store_put(store, STORE_KEY, bytes_of(rev, sizeof(rev)), str("\xff"));
    store_delete(store, STORE_LEASE, bytes_of("\0\0\0\0\0\0\0\7", 8));
    store_put(store, STORE_AUTH_USERS, str("root"), str("\x0a\x03you"));
    close_kv(store, TOOL_ENTRIES, TOOL_TERM);
    assert_found(f, "{9 0}: the version or create_revision does not follow");
    assert_non_null(
        strstr(f->out, "{10 0}: the record has a different mod_revision"));
    assert_non_null(
        strstr(f->out, "{11 0}: the record is not a valid KeyValue"));
    assert_non_null(strstr(f->out, "attached to a lease that does not exist"));
    assert_non_null(
        strstr(f->out, "bucket authUsers, root: the record is malformed"));
    assert_non_null(strstr(f->out, "problem(s) found: restore the member"));
}

static void a_tombstone_without_a_key_is_found(void **state)
{
    struct tool_fixture *f = *state;
    uint8_t rev[18] = {0};
    struct store *store;

    tool_member(f, "m");
    store = open_kv(f);
    be_put_u64(rev, 9);
    rev[8] = '_';
    rev[17] = 't';
    store_put(store, STORE_KEY, bytes_of(rev, sizeof(rev)),
              str("\x0a\x01"
                  "b"));
    close_kv(store, TOOL_ENTRIES, TOOL_TERM);
    assert_found(f, "{9 0}: the tombstone deletes a key");
}

static void a_store_that_is_ahead_of_its_log_is_found(void **state)
{
    struct tool_fixture *f = *state;

    tool_member(f, "m");
    close_kv(open_kv(f), TOOL_ENTRIES + 2, TOOL_TERM);
    assert_found(f,
                 "the store ends at entry 9, but the WAL has entries 1 to 7");
    assert_int_equal(tool_run(f, "export --data-dir %/m --to %/etcd"),
                     EXIT_FAILED);
    assert_non_null(strstr(f->err, "ends at entry 9, but the WAL has"));
}

static void terms_have_to_agree(void **state)
{
    struct tool_fixture *f = *state;

    tool_member(f, "m");
    close_kv(open_kv(f), TOOL_ENTRIES, 3);
    assert_found(f, "entry 7 has term 2 in the WAL, but term 3 in the store");
    assert_int_equal(tool_run(f, "export --data-dir %/m --to %/etcd"),
                     EXIT_FAILED);
    assert_non_null(strstr(f->err, "but term 3 in the store"));
}

static void a_log_that_is_gone_is_found(void **state)
{
    struct tool_fixture *f = *state;
    char *wal;

    tool_member(f, "m");
    wal = tool_path(f, "m/member/wal");
    assert_int_equal(file_remove_tree(wal, NULL), 0);
    free(wal);
    assert_found(f, "first check again with --wal-dir");
    assert_non_null(strstr(f->out, "WAL: 0 segments"));
}

static void a_damaged_page_is_found(void **state)
{
    struct tool_fixture *f = *state;
    char *path;
    struct buf file = {0};

    tool_member(f, "m");
    path = tool_path(f, "m/member/kv/data.mdb");
    assert_int_equal(file_read(path, SIZE_MAX, &file, NULL), 0);
    for (size_t i = 0; i + 11 < file.len; i++)
        if (memcmp(file.data + i, "leased", 6) == 0)
            file.data[i] ^= 1;
    assert_int_equal(file_write_atomic(path, file.data, file.len, 0600, NULL),
                     0);
    buf_close(&file);
    free(path);
    assert_found(f, "damaged: ");
}

/* ---- where there is nothing to look at ------------------------------- */

static void a_directory_has_to_be_a_members(void **state)
{
    struct tool_fixture *f = *state;
    char *etcd = tool_path(f, "e/member/snap/db");
    struct store *store;

    assert_int_equal(tool_run(f, "check"), EXIT_FAILED);
    assert_string_equal(f->err, "Error: --data-dir is required\n");
    assert_int_equal(tool_run(f, "defrag --data-dir %/none"), EXIT_FAILED);
    assert_non_null(strstr(f->err, "no member data in "));
    assert_int_equal(file_make_dirs(etcd, NULL), 0);
    assert_int_equal(tool_run(f, "check --data-dir %/e"), EXIT_FAILED);
    assert_non_null(strstr(f->err, "/e is an etcd data directory"));
    free(etcd);

    tool_member(f, "m");
    store = open_kv(f);
    assert_int_equal(tool_run(f, "check --data-dir %/m"), EXIT_FAILED);
    assert_non_null(strstr(f->err, "is in use by a running member"));
    assert_int_equal(tool_run(f, "export --data-dir %/m --to %/x"),
                     EXIT_FAILED);
    assert_non_null(strstr(f->err, "stop it first"));
    store_close(store);
}

/* ---- the others ------------------------------------------------------ */

static void hashkv_is_the_members_own(void **state)
{
    struct tool_fixture *f = *state;
    char want[100];

    tool_member(f, "m");
    (void)snprintf(want, sizeof(want), "%u, 6, -1\n", f->hash.hash);
    assert_string_equal(tool_must(f, "hashkv %/m"), want);
    (void)snprintf(want, sizeof(want),
                   "{\"hash\":%u,\"hashRevision\":6,\"compactRevision\":-1}\n",
                   f->hash.hash);
    assert_string_equal(tool_must(f, "hashkv -w json --rev 6 %/m"), want);
    (void)tool_must(f, "hashkv --rev 3 %/m");
    assert_non_null(strstr(f->out, ", 3, -1\n"));
    assert_int_equal(tool_run(f, "hashkv --rev 100 %/m"), EXIT_FAILED);
    assert_non_null(strstr(f->err, "future revision"));
    assert_int_equal(tool_run(f, "hashkv --rev 9223372036854775808 %/m"),
                     EXIT_FAILED);
    assert_int_equal(tool_run(f, "hashkv %/none"), EXIT_FAILED);
}

static void defrag_changes_nothing(void **state)
{
    struct tool_fixture *f = *state;
    char want[100];

    tool_member(f, "m");
    assert_non_null(
        strstr(tool_must(f, "defrag --data-dir %/m"), "/m/member/kv: "));
    (void)snprintf(want, sizeof(want), "%u, 6, -1\n", f->hash.hash);
    assert_string_equal(tool_must(f, "hashkv %/m"), want);
    assert_non_null(
        strstr(tool_must(f, "check --data-dir %/m"), "nothing is damaged"));
}

/* etcd's database and a log that goes with it. */
static void export_has_all_of_it(void **state)
{
    struct tool_fixture *f = *state;
    char want[200];
    struct wal_contents log;
    char *wal;

    /* What the store has was committed, whether the log says so or not. */
    f->commit = TOOL_ENTRIES - 2;
    tool_member(f, "m");
    (void)snprintf(
        want, sizeof(want),
        "exported member 77 of cluster c1: start etcd 3.7 with --data-dir "
        "%s/etcd\n",
        f->root);
    assert_string_equal(tool_must(f, "export --data-dir %/m --to %/etcd"),
                        want);
    wal = tool_path(f, "etcd/member/wal");
    assert_int_equal(wal_read(wal, NULL, &log, NULL), 0);
    assert_int_equal(log.metadata.node_id, TOOL_MEMBER_ID);
    assert_int_equal(log.metadata.cluster_id, TOOL_CLUSTER_ID);
    assert_int_equal(log.snapshot.index, TOOL_ENTRIES);
    assert_true(raft_ids_has(&log.snapshot.conf_state.voters, TOOL_MEMBER_ID));
    assert_int_equal(log.hard_state.commit, TOOL_ENTRIES);
    wal_contents_close(&log);
    assert_int_equal(wal_read_whole(wal, NULL, &log, &(size_t){0}, NULL), 0);
    assert_int_equal(log.entry_count, TOOL_ENTRIES);
    wal_contents_close(&log);
    free(wal);
    (void)snprintf(want, sizeof(want), "%u, 6, -1\n", f->hash.hash);
    assert_string_equal(tool_must(f, "hashkv %/etcd/member/snap/db"), want);

    assert_int_equal(tool_run(f, "export --data-dir %/m --to %/etcd"),
                     EXIT_FAILED);
    assert_non_null(strstr(f->err, "not empty: it contains member"));
    assert_int_equal(tool_run(f, "export --data-dir %/m"), EXIT_FAILED);
    assert_string_equal(f->err, "Error: --to is required\n");
}

static void a_refused_export_removes_nothing(void **state)
{
    struct tool_fixture *f = *state;
    char *other = tool_path(f, "etcd/member.tmp/other");

    tool_member(f, "m");
    (void)tool_must(f, "export --data-dir %/m --to %/etcd");
    assert_int_equal(file_make_dirs(other, NULL), 0);
    assert_int_equal(tool_run(f, "export --data-dir %/m --to %/etcd"),
                     EXIT_FAILED);
    assert_true(file_exists(other));
    free(other);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, tool_setup, tool_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_sound_member_is_sound),
        TEST(records_that_contradict_each_other_are_found),
        TEST(a_tombstone_without_a_key_is_found),
        TEST(a_store_that_is_ahead_of_its_log_is_found),
        TEST(terms_have_to_agree),
        TEST(a_log_that_is_gone_is_found),
        TEST(a_damaged_page_is_found),
        TEST(a_directory_has_to_be_a_members),
        TEST(hashkv_is_the_members_own),
        TEST(defrag_changes_nothing),
        TEST(export_has_all_of_it),
        TEST(a_refused_export_removes_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
