/* Tests a store whose file could not be replaced. */
#include "test_store.h"

#include "storage/store/internal.h"

struct job {
    struct result result; /* first, for set_result */
    struct store *store;
    atomic_bool ran_unchecked;
};

static int64_t note_unchecked(void *arg, struct store_txn *txn)
{
    struct job *job = arg;

    (void)txn;
    atomic_store(&job->ran_unchecked, atomic_load(&job->store->env->unchecked));
    return -1;
}

/* Reopens the store with enough pages to keep the page check busy. */
static void begin_page_check(struct fixture *f)
{
    static const uint8_t value[3000];
    char key[16];

    for (int i = 0; i < 6000; i++) {
        (void)snprintf(key, sizeof(key), "%08d", i);
        store_put(f->store, STORE_KEY, text(key),
                  bytes_of(value, sizeof(value)));
    }
    mark_flush(f);
    f->config.check_later = 1;
    reopen_store(f);
}

/* The replacement has stopped the page check, so some pages stay unverified. */
static void no_job_runs_after_a_failed_rename(void **state)
{
    struct fixture *f = *state;
    char *dir = mem_printf("%s/other", f->dir);
    char *path = mem_printf("%s/" STORE_FILE, dir);
    struct store_config config = {.dir = dir, .no_sync = true, .aside = true};
    struct job job = {.result = RESULT_INIT};
    struct store *other;
    int err;

    assert_int_equal(store_open(&config, &other, NULL), 0);
    store_stop(other);
    assert_int_equal(unlink(path), 0);
    begin_page_check(f);
    err = store_replace(f->store, other, NULL);
    assert_true(err < 0);
    job.store = f->store;
    store_job(f->store, note_unchecked, set_result, &job);
    (void)await(&job.result);
    assert_false(atomic_load(&job.ran_unchecked));
    assert_int_equal(job.result.err, err);
    assert_int_equal(store_defrag(f->store, NULL), err);
    assert_int_equal(atomic_load(&f->failed), err);
    store_close(other);
    free(path);
    free(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(no_job_runs_after_a_failed_rename,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
