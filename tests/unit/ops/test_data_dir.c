/* Tests the paths in a data directory, and the move of its data before a restore. */
#include "chorad/data_dir.h"

#include "chorad/base/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void wal_dir_overrides_the_default(void **state)
{
    (void)state;
    assert_string_equal(data_wal_path("d", NULL).text, "d/member/wal");
    assert_string_equal(data_wal_path("d", "").text, "d/member/wal");
    assert_string_equal(data_wal_path("d", "/w").text, "/w");
}

/* Every prefix of these paths names the root directory. */
static void truncated_path_names_no_file(void **state)
{
    char slashes[PATH_MAX + 100] = "";

    (void)state;
    memset(slashes, '/', sizeof(slashes) - 1);
    assert_int_equal(access(data_path(slashes, DATA_STORE).text, F_OK), -1);
    assert_int_equal(errno, ENAMETOOLONG);
    assert_int_equal(access(data_wal_path("d", slashes).text, F_OK), -1);
    assert_int_equal(errno, ENAMETOOLONG);
}

static int enter_temp_dir(void **state)
{
    *state = strdup("/tmp/chorad-data-dir-XXXXXX");
    return mkdtemp(*state) == NULL ? -1 : chdir(*state);
}

static int remove_temp_dir(void **state)
{
    int err = file_remove_tree(*state, NULL);

    free(*state);
    return err;
}

static void put_file(const char *dir, const char *name, const char *text)
{
    assert_int_equal(file_make_dirs(dir, NULL), 0);
    assert_int_equal(file_write_atomic(data_path(dir, name).text, text,
                                       strlen(text), 0600, NULL),
                     0);
}

static void etcd_data_moves_aside(void **state)
{
    const struct data_old_move move = {"d", "w", DATA_MOVER_SERVER, NULL};
    struct data_old_name name;
    struct data_path old;

    (void)state;
    put_file("d/" DATA_SNAP, "db", "");
    put_file("d", DATA_REJOIN_PENDING, "");
    put_file("d/" DATA_AUDIT, "log", "");
    put_file("w", "0-0.wal", "");
    assert_int_equal(data_old_move_aside(&move, &name, NULL), 0);
    old = data_path("d", name.text);
    assert_true(file_exists(data_path(old.text, DATA_ETCD_DB).text));
    assert_true(file_exists(data_path(old.text, DATA_REJOIN_PENDING).text));
    assert_true(file_exists(data_path(old.text, DATA_WAL "/0-0.wal").text));
    assert_true(file_exists("d/" DATA_AUDIT "/log"));
    assert_false(file_exists("d/" DATA_MEMBER));
    assert_false(file_exists("w/0-0.wal"));
    assert_int_equal(data_layout_check("d", "w", NULL), 0);
}

#define OLD "d/" DATA_OLD_PREFIX "20260101T000000Z"

static void startup_finishes_only_the_servers_move(void **state)
{
    (void)state;
    put_file(OLD "/" DATA_STORE, "data.mdb", "");
    put_file("w", "0-0.wal", "");
    put_file(OLD, DATA_NAME_INCOMPLETE, "restore\n");
    assert_int_equal(data_old_finish_server_move("d", "w", NULL), 0);
    assert_int_equal(data_layout_check("d", "w", NULL), ERR_BUSY);
    assert_true(file_exists("w/0-0.wal"));

    put_file(OLD, DATA_NAME_INCOMPLETE, "server\n");
    assert_int_equal(data_old_finish_server_move("d", "w", NULL), 0);
    assert_int_equal(data_layout_check("d", "w", NULL), 0);
    assert_false(file_exists("w/0-0.wal"));
    assert_true(file_exists(OLD "/" DATA_WAL "/0-0.wal"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wal_dir_overrides_the_default),
        cmocka_unit_test(truncated_path_names_no_file),
        cmocka_unit_test_setup_teardown(etcd_data_moves_aside, enter_temp_dir,
                                        remove_temp_dir),
        cmocka_unit_test_setup_teardown(startup_finishes_only_the_servers_move,
                                        enter_temp_dir, remove_temp_dir),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
