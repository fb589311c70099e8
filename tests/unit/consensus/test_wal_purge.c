/* Checks when a segment can be released, and that a purge keeps up with the writer. */
#include "chorad/base/log.h"
#include "consensus/wal/internal.h"
#include "wal_fixture.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
/* After the standard ones it needs. */
#include <cmocka.h>

static int setup(void **state)
{
    struct wal_fixture *f = mem_alloc(sizeof(*f));

    wal_fixture_init(f, 8192);
    wal_fixture_create(f);
    for (uint64_t i = 1; i <= 40; i++)
        wal_fixture_append(f, 3, i, i, 1000, i);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    wal_fixture_close(*state);
    free(*state);
    return 0;
}

static void next_release_follows_the_segments(void **state)
{
    struct wal_fixture *f = *state;
    struct wal_name *names;
    size_t count = wal_fixture_list(f, &names);

    assert_int_equal(wal_next_release(f->wal, 0), UINT64_MAX);
    assert_int_equal(wal_next_release(f->wal, count), UINT64_MAX);
    for (size_t i = 1; i < count; i++) {
        assert_int_equal(wal_next_release(f->wal, count - 1), names[i].index);
        wal_release(f->wal, names[i].index);
    }
    assert_int_equal(wal_next_release(f->wal, 1), UINT64_MAX);
    free(names);
}

static void release_all(void *arg, uint64_t index)
{
    (void)index;
    wal_release(arg, UINT64_MAX);
}

static void release_during_a_purge_hurries_it(void **state)
{
    struct wal_fixture *f = *state;

    wal_release(f->wal, wal_next_release(f->wal, 1));
    assert_int_equal(wal_purge(f->wal, 1, NULL), 0);
    wal_release(f->wal, 0);
    assert_false(f->wal->purge_is_late);

    wal_release(f->wal, wal_next_release(f->wal, 1));
    wal_observe(f->wal, (struct wal_observer){NULL, release_all, f->wal});
    assert_int_equal(wal_purge(f->wal, 1, NULL), 0);
    assert_true(f->wal->purge_is_late);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(next_release_follows_the_segments),
        TEST(release_during_a_purge_hurries_it),
    };
    log_set_level(LOG_ERROR);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
