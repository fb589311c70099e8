/* File operations on unusual file systems, mounted in a private mount namespace. */
#include "chorad/base/file.h"
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static char root[] = "/tmp/test_file_systems.XXXXXX";
static bool has_namespace;

static int enter_namespace(void **state)
{
    (void)state;
    if (mkdtemp(root) == NULL)
        return -1;
    has_namespace = unshare(CLONE_NEWNS) == 0 &&
                    mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
                    mount("none", root, "tmpfs", 0, "size=1m") == 0;
    return chdir(root);
}

static int leave_namespace(void **state)
{
    (void)state;
    if (has_namespace)
        (void)umount2(root, MNT_DETACH);
    return rmdir(root);
}

static void mount_or_skip(const char *type, const char *path,
                          const char *options)
{
    if (has_namespace && file_make_dirs(path, NULL) == 0 &&
        mount("none", path, type, 0, options) == 0)
        return;
    print_message("skipped: mounting %s is not permitted here\n", type);
    skip();
}

static void make_file(const char *path)
{
    assert_int_equal(file_write_atomic(path, "x", 1, 0600, NULL), 0);
}

static void test_remove_on_overlay(void **state)
{
    struct stat dir;
    struct stat file;

    (void)state;
    mount_or_skip("tmpfs", "lower", "");
    mount_or_skip("tmpfs", "upper", "");
    assert_int_equal(file_make_dirs("lower/tree", NULL), 0);
    make_file("lower/tree/old");
    assert_int_equal(file_make_dirs("upper/data", NULL), 0);
    assert_int_equal(file_make_dirs("upper/work", NULL), 0);
    mount_or_skip(
        "overlay", "merged",
        "lowerdir=lower,upperdir=upper/data,workdir=upper/work,xino=off");
    assert_int_equal(file_make_dirs("merged/tree/sub", NULL), 0);
    make_file("merged/tree/sub/new");
    assert_int_equal(stat("merged/tree", &dir), 0);
    assert_int_equal(stat("merged/tree/sub/new", &file), 0);
    assert_int_not_equal(dir.st_dev, file.st_dev);

    assert_int_equal(file_remove_tree("merged/tree", NULL), 0);
    assert_false(file_exists("merged/tree"));
}

static void test_remove_keeps_mounted_file_system(void **state)
{
    struct errmsg msg;

    (void)state;
    mount_or_skip("tmpfs", "tree/backups", "");
    make_file("tree/backups/precious");
    assert_true(file_remove_tree("tree", &msg) < 0);
    assert_non_null(strstr(msg.text, "tree/backups"));
    assert_true(file_exists("tree/backups/precious"));
}

static uint64_t free_bytes_in(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    uint64_t bytes = file_free_bytes(fd);

    assert_int_equal(close(fd), 0);
    return bytes;
}

static void test_free_bytes(void **state)
{
    (void)state;
    mount_or_skip("tmpfs", "small", "size=64k");
    assert_int_equal(free_bytes_in("small"), 64 << 10);
    mount_or_skip("tmpfs", "unlimited", "size=0");
    assert_true(free_bytes_in("unlimited") == UINT64_MAX);
    mount_or_skip("ramfs", "ram", "");
    assert_true(free_bytes_in("ram") == UINT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_remove_on_overlay),
        cmocka_unit_test(test_remove_keeps_mounted_file_system),
        cmocka_unit_test(test_free_bytes),
    };

    return cmocka_run_group_tests(tests, enter_namespace, leave_namespace);
}
