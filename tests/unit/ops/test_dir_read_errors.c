/* Checks that the code which protects data does not take a directory that cannot be read for
 * an empty one. The WAL's own test has the case of its segments. */
#include "chorad/base/file.h"
#include "chorad/ca_set.h"
#include "chorad/data_dir.h"
#include "chorad/etcd_files.h"
#include "chorad/logrotate.h"
#include "chorad/objstore.h"
#include "failing_readdir.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
/* After the standard headers that it needs. */
#include <cmocka.h>

static char root[64];
static struct errmsg msg;

static int setup(void **state)
{
    (void)state;
    msg.text[0] = '\0';
    strcpy(root, "/tmp/chorad-read-errors-XXXXXX");
    return mkdtemp(root) == NULL ? -1 : chdir(root);
}

static int teardown(void **state)
{
    (void)state;
    readdir_heal();
    return file_remove_tree(root, NULL);
}

static void put_file(const char *dir, const char *name)
{
    assert_int_equal(file_make_dirs(dir, NULL), 0);
    assert_int_equal(
        file_write_atomic(data_path(dir, name).text, "", 0, 0600, NULL), 0);
}

static void assert_read_error(int err)
{
    assert_int_equal(err, ERR_IO);
    assert_non_null(
        strstr(msg.text, "Input/output error; check the file system"));
}

static void an_interrupted_restore_is_not_overlooked(void **state)
{
    (void)state;
    put_file("d/" DATA_OLD_PREFIX "20250101T000000Z", DATA_NAME_INCOMPLETE);
    assert_int_equal(data_layout_check("d", NULL, NULL), ERR_BUSY);
    readdir_fail_after("d", 0);
    assert_read_error(data_layout_check("d", NULL, &msg));
    assert_int_equal(data_old_finish_server_move("d", NULL, NULL), ERR_IO);
}

static void no_part_of_a_directory_is_moved(void **state)
{
    (void)state;
    put_file("w", "0.wal");
    put_file("w", "1.wal");
    readdir_fail_after("w", 3);
    assert_read_error(data_move_entries("w", "to", "*", &msg));
    assert_false(file_exists("to"));
}

static void a_newer_database_is_not_overlooked(void **state)
{
    (void)state;
    put_file("d/" DATA_SNAP, "README");
    assert_int_equal(snap_dir_check_older("d/" DATA_SNAP, NULL, 1, &msg), 0);
    readdir_fail_after("d/" DATA_SNAP, 0);
    assert_read_error(snap_dir_check_older("d/" DATA_SNAP, NULL, 1, &msg));
}

/* Without these files, a member would start from older data, or from none. */
static void snapshots_of_etcd_are_not_overlooked(void **state)
{
    struct wal_position snap;
    bool found;

    (void)state;
    put_file("d/" DATA_SNAP, "0000000000000009.snap.db");
    put_file("d/" DATA_SNAP, "0000000000000002-0000000000000009.snap");
    assert_int_equal(etcd_files_find_received("d", &found, &msg), 0);
    assert_true(found);
    assert_int_equal(etcd_files_find_snap("d/" DATA_SNAP, 10, &snap, &msg), 0);
    assert_int_equal(snap.index, 9);
    readdir_fail_after("d/" DATA_SNAP, 0);
    assert_read_error(etcd_files_find_received("d", &found, &msg));
    assert_read_error(etcd_files_find_snap("d/" DATA_SNAP, 10, &snap, &msg));
}

static bool count_object(void *arg, const struct objstore_entry *entry)
{
    (void)entry;
    ++*(int *)arg;
    return true;
}

static void a_backup_is_not_listed_in_part(void **state)
{
    char *url = mem_printf("file://%s/b", root);
    struct objstore *store;
    int count = 0;

    (void)state;
    put_file("b/history", "1");
    put_file("b/history", "2");
    assert_int_equal(objstore_open(&store, url, NULL, &msg), 0);
    readdir_fail_after("b/history", 3);
    assert_read_error(objstore_list(store, "", "", count_object, &count, &msg));
    assert_int_equal(count, 0);
    objstore_close(store);
    free(url);
}

/* A rotation deletes by position in this list. */
static void rotated_logs_are_not_listed_in_part(void **state)
{
    struct log_backup *backups;
    size_t n;

    (void)state;
    put_file("logs", "a-2006-01-02T03-04-05.000.log");
    put_file("logs", "a-2006-01-02T03-04-06.000.log");
    readdir_fail_after("logs", 3);
    assert_int_equal(log_backups_list("logs/a.log", false, &backups, &n),
                     ERR_IO);
    assert_int_equal(n, 0);
}

static void a_removal_names_the_read_error(void **state)
{
    (void)state;
    put_file("tree", "file");
    readdir_fail_after("tree", 0);
    assert_read_error(file_remove_tree("tree", &msg));
    assert_true(file_exists("tree/file"));

    assert_int_equal(unlink("tree/file"), 0);
    assert_int_equal(file_remove_tree("tree", &msg), 0);
    assert_false(file_exists("tree"));
}

/* A CA in such a directory is still looked up by its hash name. */
static void a_ca_directory_counts_as_unlisted(void **state)
{
    struct ca_set set = {0};

    (void)state;
    put_file("cas", "ca.pem");
    readdir_fail_after("cas", 0);
    ca_set_read_dirs(&set, "cas:missing");
    assert_int_equal(set.unlisted.len, sizeof("cas"));
    assert_string_equal((const char *)set.unlisted.data, "cas");
    ca_set_close(&set);
}

#define DIR_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        DIR_TEST(an_interrupted_restore_is_not_overlooked),
        DIR_TEST(no_part_of_a_directory_is_moved),
        DIR_TEST(a_newer_database_is_not_overlooked),
        DIR_TEST(snapshots_of_etcd_are_not_overlooked),
        DIR_TEST(a_backup_is_not_listed_in_part),
        DIR_TEST(rotated_logs_are_not_listed_in_part),
        DIR_TEST(a_removal_names_the_read_error),
        DIR_TEST(a_ca_directory_counts_as_unlisted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
