/* The store refuses an LMDB whose file format it cannot verify. No distribution ships
 * one yet, so two of the library's functions are wrapped here to act like it. */
#include "test_store.h"

#include <dlfcn.h>
#include <lmdb.h>

#define META_VERSION_OFFSET 20

static int reported_patch = MDB_VERSION_PATCH;
static bool writes_format_2;

char *mdb_version(int *major, int *minor, int *patch)
{
    static char name[] = "LMDB";

    *major = 0;
    *minor = 9;
    *patch = reported_patch;
    return name;
}

int mdb_env_open(MDB_env *env, const char *path, unsigned flags,
                 mdb_mode_t mode)
{
    int (*real)(MDB_env *, const char *, unsigned, mdb_mode_t);
    int err;
    int fd;

    *(void **)&real = dlsym(RTLD_NEXT, "mdb_env_open");
    err = real(env, path, flags, mode);
    if (err == 0 && writes_format_2) {
        assert_int_equal(mdb_env_get_fd(env, &fd), 0);
        assert_int_equal(pwrite(fd, "\2", 1, META_VERSION_OFFSET), 1);
    }
    return err;
}

static void assert_refused(struct fixture *f, int err, const char *reason)
{
    struct errmsg msg = {{0}};
    struct store *store;

    assert_int_equal(store_open(&f->config, &store, &msg), err);
    assert_non_null(strstr(msg.text, reason));
}

static void test_newer_library(void **state)
{
    struct fixture *f = *state;

    put_text(f, STORE_LEASE, "key", "value");
    mark_flush(f);
    close_store(f);
    reported_patch = 90;
    assert_refused(f, ERR_UNSUPPORTED, "LMDB 0.9.90 is not supported");
    reported_patch = MDB_VERSION_PATCH;
    open_store(f);
    assert_value(f, STORE_LEASE, "key", "value");
}

static void test_library_writes_another_format(void **state)
{
    struct fixture *f = *state;

    close_store(f);
    assert_int_equal(file_remove_tree(f->dir, NULL), 0);
    writes_format_2 = true;
    assert_refused(f, ERR_UNSUPPORTED, "this build of LMDB is not supported");
    writes_format_2 = false;
    open_store(f);
}

static void test_file_in_another_format(void **state)
{
    struct fixture *f = *state;

    close_store(f);
    patch_file(f, "\xde\xc0\xef\xbe\x01", "\xde\xc0\xef\xbe\x02");
    assert_refused(f, ERR_CORRUPT, "another version of LMDB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_newer_library, setup, teardown),
        cmocka_unit_test_setup_teardown(test_library_writes_another_format,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(test_file_in_another_format, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
