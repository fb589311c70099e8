/* A store whose pages are looked at after the start: what waits for that, and
 * what doesn't. */
#include "test_store.h"

#include "storage/store/internal.h"
#include <fcntl.h>

#define RECORDS 6000
/* What has to be met under way may be over before, on a machine that is busy. */
#define TRIES 20

/* Thousands of pages, so that looking at them takes its time. */
static int setup_large(void **state)
{
    static const uint8_t value[3000];
    struct fixture *f;
    char key[16];

    if (setup(state) != 0)
        return -1;
    f = *state;
    f->config.no_sync = true;
    f->config.check_later = 1;
    for (int i = 0; i < RECORDS; i++) {
        snprintf(key, sizeof(key), "%08d", i);
        store_put(f->store, STORE_KEY, text(key),
                  bytes_of(value, sizeof(value)));
    }
    mark_flush(f);
    return 0;
}

struct early_job {
    struct store *store;
    atomic_uint early;
    atomic_uint ended;
};

static int64_t note_early(void *arg, struct store_txn *txn)
{
    struct early_job *job = arg;

    (void)txn;
    if (atomic_load(&job->store->env->unchecked))
        atomic_fetch_add(&job->early, 1);
    return -1;
}

static void note_end(void *arg, int err)
{
    struct early_job *job = arg;

    (void)err;
    atomic_fetch_add(&job->ended, 1);
}

/* A stop ends the looking. What has waited for it must not begin then: a
 * compaction would have LMDB take records off damaged pages. */
static void no_job_runs_when_a_stop_comes_first(void **state)
{
    struct fixture *f = *state;
    struct early_job job = {0};

    for (unsigned i = 0; i < TRIES; i++) {
        reopen_store(f);
        job.store = f->store;
        store_job(f->store, note_early, note_end, &job);
        close_store(f);
        assert_int_equal(atomic_load(&job.ended), i + 1);
        assert_int_equal(atomic_load(&job.early), 0);
    }
    open_store(f);
}

static void write_file(const char *path, const struct buf *file)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    assert_true(fd >= 0);
    assert_int_equal(file_write_all(fd, file->data, file->len, NULL), 0);
    close(fd);
}

/* What a leader has sent takes its place without that, whatever its size. */
static void a_replacement_doesnt_wait(void **state)
{
    struct fixture *f = *state;
    char *dir = mem_printf("%s/other", f->dir);
    char *path = mem_printf("%s/" STORE_FILE, f->dir);
    struct store_config config = {.dir = dir, .no_sync = true, .aside = true};
    struct buf file = {0};
    bool was_early = false;

    close_store(f);
    assert_int_equal(file_read(path, SIZE_MAX, &file, NULL), 0);
    for (unsigned i = 0; i < TRIES && !was_early; i++) {
        struct store *other;

        close_store(f);
        write_file(path, &file);
        assert_int_equal(store_open(&config, &other, NULL), 0);
        store_stop(other);
        open_store(f);
        assert_int_equal(store_replace(f->store, other, NULL), 0);
        store_replaced(f->store, other);
        /* It has the file that was there before. */
        was_early = atomic_load(&other->env->unchecked);
        store_close(other);
        assert_missing(f, STORE_KEY, "00000000");
    }
    assert_true(was_early);
    buf_close(&file);
    free(path);
    free(dir);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup_large, teardown)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(no_job_runs_when_a_stop_comes_first),
        TEST(a_replacement_doesnt_wait),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
