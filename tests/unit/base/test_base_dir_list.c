/* Checks that a directory is listed completely and in order, or not at all. */
#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "failing_readdir.h"
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
/* After the standard headers that it needs. */
#include <cmocka.h>

static char root[64];

static const char *below_root(const char *name)
{
    static char path[128];

    (void)snprintf(path, sizeof(path), "%s/%s", root, name);
    return path;
}

static int setup(void **state)
{
    (void)state;
    strcpy(root, "/tmp/chorad-dir-list-XXXXXX");
    assert_non_null(mkdtemp(root));
    assert_int_equal(mkfifo(below_root("pipe"), 0600), 0);
    assert_int_equal(file_write_atomic(below_root(".file"), "", 0, 0600, NULL),
                     0);
    assert_int_equal(symlink("dir", below_root("link")), 0);
    return mkdir(below_root("dir"), 0700);
}

static int teardown(void **state)
{
    (void)state;
    readdir_heal();
    return file_remove_tree(root, NULL);
}

static void assert_root_and_close(struct dir_list *list)
{
    static const struct dir_entry expected[] = {
        {(char *)".file", DIR_ENTRY_FILE},
        {(char *)"dir", DIR_ENTRY_DIRECTORY},
        {(char *)"link", DIR_ENTRY_UNKNOWN},
        {(char *)"pipe", DIR_ENTRY_SPECIAL},
    };

    assert_int_equal(list->count, 4);
    assert_int_equal(list->errnum, 0);
    for (size_t i = 0; i < list->count; i++) {
        assert_string_equal(list->entries[i].name, expected[i].name);
        if (list->entries[i].type != DIR_ENTRY_UNKNOWN)
            assert_int_equal(list->entries[i].type, expected[i].type);
    }
    dir_list_close(list);
}

static void entries_are_sorted_and_typed(void **state)
{
    struct dir_list list;

    (void)state;
    /* An errno from an earlier call is no read error. */
    errno = EIO;
    assert_int_equal(dir_list_read(&list, root, NULL), 0);
    assert_root_and_close(&list);
    assert_int_equal(dir_list_read(&list, below_root("dir"), NULL), 0);
    assert_int_equal(list.count, 0);
    dir_list_close(&list);
}

static void a_descriptor_can_be_listed_twice(void **state)
{
    int fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dir_list list;

    (void)state;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(dir_list_read_fd(&list, fd, root, NULL), 0);
        assert_root_and_close(&list);
    }
    assert_int_equal(close(fd), 0);
    assert_int_equal(dir_list_read_fd(&list, -1, root, NULL), ERR_IO);
    assert_int_equal(list.errnum, EBADF);
}

static void only_a_missing_directory_can_count_as_empty(void **state)
{
    struct dir_list list;
    struct errmsg msg;

    (void)state;
    assert_int_equal(dir_list_read(&list, below_root("none"), &msg),
                     ERR_NOTFOUND);
    assert_non_null(strstr(msg.text, below_root("none")));
    assert_int_equal(dir_list_read_if_exists(&list, below_root("none"), NULL),
                     0);
    assert_int_equal(list.count, 0);
    assert_int_equal(dir_list_read_if_exists(&list, below_root(".file"), NULL),
                     ERR_IO);
    assert_int_equal(list.errnum, ENOTDIR);
}

static void a_read_error_at_any_entry_lists_nothing(void **state)
{
    struct dir_list list;
    struct errmsg msg;

    (void)state;
    /* The seventh call would report the end, after four names and the two dots. */
    for (int entries = 0; entries <= 6; entries++) {
        readdir_fail_after(root, entries);
        assert_int_equal(dir_list_read(&list, root, &msg), ERR_IO);
        assert_int_equal(list.count, 0);
        assert_int_equal(list.errnum, EIO);
        assert_non_null(strstr(msg.text, root));
        assert_non_null(strstr(msg.text, "Input/output error; check the"));
        assert_int_equal(dir_list_read_if_exists(&list, root, NULL), ERR_IO);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(entries_are_sorted_and_typed, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_descriptor_can_be_listed_twice, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            only_a_missing_directory_can_count_as_empty, setup, teardown),
        cmocka_unit_test_setup_teardown(a_read_error_at_any_entry_lists_nothing,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
