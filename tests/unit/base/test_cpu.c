/* CPU counts from the affinity mask and from cgroup files as Linux writes them. */
#include "chorad/base/cpu.h"
#include "chorad/base/file.h"
#include "chorad/base/usage.h"
#include <limits.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static int make_root(void **state)
{
    *state = mem_strdup("/tmp/test_cpu.XXXXXX");
    return mkdtemp(*state) == NULL ? -1 : 0;
}

static int remove_root(void **state)
{
    int err = file_remove_tree(*state, NULL);

    free(*state);
    return err;
}

/* Writes a file below the root; "@" in the text stands for the root. */
static void put_file(const char *root, const char *name, const char *text)
{
    char *path = mem_printf("%s/%s", root, name);
    char *slash = strrchr(path, '/');
    struct buf content = {0};

    for (; *text != '\0'; text++)
        buf_append(&content, *text == '@' ? root : text,
                   *text == '@' ? strlen(root) : 1);
    *slash = '\0';
    assert_int_equal(file_make_dirs(path, NULL), 0);
    *slash = '/';
    assert_int_equal(
        file_write_atomic(path, content.data, content.len, 0600, NULL), 0);
    buf_close(&content);
    free(path);
}

static void test_cgroup_v2(void **state)
{
    const char *root = *state;

    assert_int_equal(cpu_quota(root), UINT_MAX);
    put_file(root, "cgroup", "0::/pods/a:b\n");
    put_file(root, "mountinfo",
             "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
             "30 22 0:26 / @/c\\040g rw shared:4 - cgroup2 cgroup2 rw\n");
    put_file(root, "c g/pods/a:b/cpu.max", "max 100000\n");
    assert_int_equal(cpu_quota(root), UINT_MAX);
    put_file(root, "c g/pods/a:b/cpu.max", "250000 100000\n");
    assert_int_equal(cpu_quota(root), 3);
    put_file(root, "c g/pods/cpu.max", "100000 50000\n");
    assert_int_equal(cpu_quota(root), 2);

    /* A container with a cgroup namespace. */
    put_file(root, "cgroup", "0::/\n");
    put_file(root, "c g/cpu.max", "10000 100000\n");
    assert_int_equal(cpu_quota(root), 1);
}

static void test_memory_limit(void **state)
{
    const char *root = *state;

    put_file(root, "cgroup", "5:memory:/old\n0::/a\n");
    put_file(root, "mountinfo",
             "30 22 0:26 / @/v2 rw - cgroup2 cgroup2 rw\n"
             "31 22 0:27 / @/v1 rw - cgroup cgroup rw,memory\n");
    put_file(root, "v2/a/memory.max", "max\n");
    assert_true(usage_memory_limit(root) > 8192);
    put_file(root, "v2/memory.max", "8192\n");
    assert_true(usage_memory_limit(root) == 8192);
    put_file(root, "v1/old/memory.limit_in_bytes", "4096\n");
    assert_true(usage_memory_limit(root) == 4096);
}

static void test_cgroup_v1(void **state)
{
    const char *root = *state;

    put_file(root, "cgroup",
             "5:cpuset:/other\n4:cpu,cpuacct:/docker/ab\n0::/docker/ab\n");
    put_file(root, "mountinfo",
             "31 22 0:27 / @/set rw - cgroup cgroup rw,cpuset\n"
             "32 22 0:28 /docker/a @/set rw - cgroup cgroup rw,cpu,cpuacct\n"
             "33 22 0:28 /docker/ab @/cpu rw - cgroup cgroup rw,cpuacct,cpu\n"
             "34 22 0:29 / @/unified rw - cgroup2 cgroup2 rw\n");
    put_file(root, "set/cpu.cfs_quota_us", "100000\n");
    put_file(root, "set/cpu.cfs_period_us", "100000\n");
    put_file(root, "cpu/cpu.cfs_quota_us", "-1\n");
    put_file(root, "cpu/cpu.cfs_period_us", "100000\n");
    assert_int_equal(cpu_quota(root), UINT_MAX);
    put_file(root, "cpu/cpu.cfs_quota_us", "400000\n");
    assert_int_equal(cpu_quota(root), 4);
}

static void test_malformed_files(void **state)
{
    static const char *const limits[] = {"\n", "5", "5 0\n", "-5 -5\n",
                                         "99999999999999999999999 1\n"};
    const char *root = *state;

    put_file(root, "cgroup", "\n:\n1:cpu\n1:cpu:\n0::/");
    put_file(root, "mountinfo",
             "\n - cgroup2 \n - cgroup cpu\n1 2 3 /\\0 \\ - cgroup2 x\n"
             "30 22 0:26 / @/cg rw - cgroup2 cgroup2 rw");
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        put_file(root, "cg/cpu.max", limits[i]);
        assert_int_equal(cpu_quota(root), UINT_MAX);
    }
}

static void test_affinity(void **state)
{
    unsigned quota = cpu_quota("/proc/self");
    unsigned allowed;
    cpu_set_t all;
    cpu_set_t one;

    (void)state;
    assert_int_equal(sched_getaffinity(0, sizeof(all), &all), 0);
    allowed = (unsigned)CPU_COUNT(&all);
    assert_int_equal(cpu_count(), quota < allowed ? quota : allowed);
    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
    assert_int_equal(cpu_count(), 1);
    assert_int_equal(sched_setaffinity(0, sizeof(all), &all), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_cgroup_v2, make_root, remove_root),
        cmocka_unit_test_setup_teardown(test_cgroup_v1, make_root, remove_root),
        cmocka_unit_test_setup_teardown(test_malformed_files, make_root,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_memory_limit, make_root,
                                        remove_root),
        cmocka_unit_test(test_affinity),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
