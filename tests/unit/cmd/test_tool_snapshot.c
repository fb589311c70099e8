/* The tools on a snapshot's file: status and restore. */
#include "cmd/dispatch/internal.h"
#include "cmd/offline.h"
#include "tool_fixture.h"

#include "chorad/base/file.h"
#include "chorad/cluster.h"

#include <stdio.h>
#include <unistd.h>

#define MEMBER_FLAGS                                                           \
    "--name m1 --initial-cluster-token t "                                     \
    "--initial-cluster m1=http://127.0.0.1:1,m2=http://127.0.0.1:2 "           \
    "--initial-advertise-peer-urls http://127.0.0.1:1 "

static void status_says_what_is_in_it(void **state)
{
    struct tool_fixture *f = *state;
    unsigned hash;
    char *simple;
    char want[100];

    tool_member(f, "m");
    tool_image(f, "m", "image", true);
    tool_image(f, "m", "bare", false);
    simple = mem_strdup(tool_must(f, "snapshot status %/image"));
    assert_int_equal(sscanf(simple, "%x, 6, 2, ", &hash), 1);
    assert_null(strstr(f->err, "no checksum"));
    /* The checksum behind it isn't part of it. */
    assert_string_equal(tool_must(f, "snapshot status %/bare"), simple);
    assert_non_null(strstr(f->err, "no checksum"));
    free(simple);
    (void)snprintf(want, sizeof(want),
                   "{\"hash\":%u,\"revision\":6,\"totalKey\":2,", hash);
    assert_memory_equal(tool_must(f, "-w json snapshot status %/image"), want,
                        strlen(want));
    (void)snprintf(want, sizeof(want),
                   "\"Hash\" : %u\n\"Revision\" : 6\n\"Keys\" : 2\n", hash);
    assert_memory_equal(tool_must(f, "snapshot status -w fields %/image"), want,
                        strlen(want));
}

static void flip_byte(const struct tool_fixture *f, const char *name, size_t at)
{
    char *path = tool_path(f, name);
    struct buf file = {0};

    assert_int_equal(file_read(path, SIZE_MAX, &file, NULL), 0);
    file.data[at < file.len ? at : file.len - 1] ^= 1;
    assert_int_equal(file_write_atomic(path, file.data, file.len, 0600, NULL),
                     0);
    buf_close(&file);
    free(path);
}

static void what_is_damaged_is_refused(void **state)
{
    struct tool_fixture *f = *state;

    tool_member(f, "m");
    tool_image(f, "m", "image", true);
    flip_byte(f, "image", SIZE_MAX);
    assert_int_equal(tool_run(f, "snapshot status %/image"), EXIT_FAILED);
    assert_non_null(strstr(f->err, "SHA-256 checksum mismatch"));
    assert_int_equal(
        tool_run(f, "snapshot restore " MEMBER_FLAGS "--data-dir %/r %/image"),
        EXIT_FAILED);
    assert_non_null(strstr(f->err, "SHA-256 checksum mismatch"));
    assert_int_equal(tool_run(f, "snapshot status %"), EXIT_FAILED);
    assert_non_null(strstr(f->err, "not a regular file"));
    assert_int_equal(tool_run(f, "snapshot status %/none"), EXIT_FAILED);
    assert_int_equal(tool_run(f, "hashkv %/none"), EXIT_FAILED);
}

/* ---- restore --------------------------------------------------------- */

static void assert_log(const char *dir, uint64_t ids[2])
{
    struct wal_contents log;

    assert_int_equal(wal_read(dir, NULL, &log, NULL), 0);
    assert_int_equal(log.metadata.node_id, ids[0]);
    assert_int_equal(log.metadata.cluster_id, cluster_id(ids, 2));
    assert_int_equal(log.snapshot.index, 2);
    assert_int_equal(log.snapshot.conf_state.voters.count, 2);
    wal_contents_close(&log);
}

static void restore_makes_a_new_member(void **state)
{
    const char *const urls[2][2] = {{"http://127.0.0.1:1"},
                                    {"http://127.0.0.1:2"}};
    uint64_t ids[2] = {cluster_member_id(urls[0], "t"),
                       cluster_member_id(urls[1], "t")};
    struct tool_fixture *f = *state;
    char want[200];
    char *wal = tool_path(f, "r/member/wal");

    tool_member(f, "m");
    tool_image(f, "m", "image", true);
    (void)snprintf(want, sizeof(want),
                   "restored %s/image: start chorad --name m1 with --data-dir "
                   "%s/r\n",
                   f->root, f->root);
    assert_string_equal(
        tool_must(f, "snapshot restore " MEMBER_FLAGS "--data-dir %/r %/image"),
        want);
    assert_log(wal, ids);
    free(wal);
    (void)snprintf(want, sizeof(want), "%u, 6, -1\n", f->hash.hash);
    assert_string_equal(tool_must(f, "hashkv %/r"), want);
    assert_string_equal(tool_must(f, "check --data-dir %/r"),
                        "store: 5 records of 2 keys up to revision 6, entry 2\n"
                        "WAL: 1 segments, entries 1 to 2, committed up to 2\n"
                        "nothing is damaged\n");
    assert_int_equal(
        tool_run(f, "snapshot restore " MEMBER_FLAGS "--data-dir %/r %/image"),
        EXIT_FAILED);
    assert_non_null(strstr(f->err, "not empty: it contains member"));
}

static void a_log_elsewhere_is_made_there(void **state)
{
    struct tool_fixture *f = *state;

    tool_member(f, "m");
    tool_image(f, "m", "bare", false);
    assert_int_equal(tool_run(f, "snapshot restore " MEMBER_FLAGS
                                 "--wal-dir %/w --data-dir %/r %/bare"),
                     EXIT_FAILED);
    assert_non_null(strstr(f->err, "snapshot missing hash but"));
    (void)tool_must(f, "snapshot restore --skip-hash-check " MEMBER_FLAGS
                       "--wal-dir %/w --data-dir %/r %/bare");
    assert_non_null(strstr(tool_must(f, "check --data-dir %/r --wal-dir %/w"),
                           "nothing is damaged"));
    /* The log that is there is somebody's. */
    assert_int_equal(tool_run(f,
                              "snapshot restore --skip-hash-check " MEMBER_FLAGS
                              "--wal-dir %/w --data-dir %/s %/bare"),
                     EXIT_FAILED);
    assert_non_null(strstr(f->err, "/w\" exists"));
}

#define RESTORE_WITH_WAL_DIR                                                   \
    "snapshot restore " MEMBER_FLAGS "--wal-dir %/w --data-dir %/r %/image"

static void write_below_root(const struct tool_fixture *f, const char *name,
                             const char *text)
{
    char *path = tool_path(f, name);
    char *slash = strrchr(path, '/');

    *slash = '\0';
    assert_int_equal(file_make_dirs(path, NULL), 0);
    *slash = '/';
    assert_int_equal(file_write_atomic(path, text, strlen(text), 0600, NULL),
                     0);
    free(path);
}

static void only_its_own_leftovers_leave_the_wal_dir(void **state)
{
    struct tool_fixture *f = *state;
    char *wal = tool_path(f, "w");
    char *identity = tool_path(f, "w/identity");

    tool_member(f, "m");
    tool_image(f, "m", "image", true);
    write_below_root(f, "w/identity", "of the old member");
    assert_int_equal(tool_run(f, RESTORE_WITH_WAL_DIR), EXIT_FAILED);
    assert_non_null(strstr(f->err, "contents away"));
    assert_true(file_exists(identity));
    /* An interrupted restore wrote it. */
    write_below_root(f, "r/member.tmp/wal-dir", wal);
    assert_non_null(strstr(tool_must(f, RESTORE_WITH_WAL_DIR), "--wal-dir"));
    assert_false(file_exists(identity));
    /* A member has been created since the interruption. */
    write_below_root(f, "r/member.tmp/wal-dir", wal);
    assert_int_equal(tool_run(f, RESTORE_WITH_WAL_DIR), EXIT_FAILED);
    (void)tool_must(f, "check --data-dir %/r --wal-dir %/w");
    free(identity);
    free(wal);
}

static void revisions_can_be_bumped(void **state)
{
    struct tool_fixture *f = *state;

    tool_member(f, "m");
    tool_image(f, "m", "image", true);
    assert_int_equal(
        tool_run(f, "snapshot restore --bump-revision 10 " MEMBER_FLAGS
                    "--data-dir %/r %/image"),
        EXIT_BAD_USAGE);
    (void)tool_must(
        f, "snapshot restore --bump-revision 10 --mark-compacted " MEMBER_FLAGS
           "--data-dir %/r %/image");
    assert_non_null(strstr(tool_must(f, "check --data-dir %/r"),
                           "6 records of 2 keys up to revision 16, entry 2\n"));
    assert_int_equal(
        tool_run(f, "snapshot restore --mark-compacted "
                    "--bump-revision 9223372036854775807 " MEMBER_FLAGS
                    "--data-dir %/s %/image"),
        EXIT_FAILED);
    assert_non_null(strstr(f->err, "revision 6 would overflow"));
}

static void settings_are_checked_as_a_members(void **state)
{
    struct tool_fixture *f = *state;

    tool_member(f, "m");
    tool_image(f, "m", "image", true);
    assert_int_equal(tool_run(f,
                              "snapshot restore --name other --initial-cluster "
                              "a=http://127.0.0.1:1 --data-dir %/r "
                              "%/image"),
                     EXIT_FAILED);
    assert_non_null(strstr(f->err, "couldn't find local name \"other\""));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, tool_setup, tool_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(status_says_what_is_in_it),
        TEST(what_is_damaged_is_refused),
        TEST(restore_makes_a_new_member),
        TEST(a_log_elsewhere_is_made_there),
        TEST(only_its_own_leftovers_leave_the_wal_dir),
        TEST(revisions_can_be_bumped),
        TEST(settings_are_checked_as_a_members),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
