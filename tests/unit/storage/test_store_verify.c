/* A sound file passes; each flipped bit is found, or what can be read is the
 * same as before. STORE_FLIPS tries more of them. */
#include "test_bbolt.h"
#include "test_store.h"

#include "chorad/base/be.h"
#include "storage/store/internal.h"
#include "testing.h"

#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <sys/stat.h>

#define FLIPS ((unsigned)test_size(200, 40))

static char *data_path(const struct fixture *f)
{
    return mem_printf("%s/data.mdb", f->dir);
}

/* Branches, overflow pages, deleted records and so free pages. */
static void fill(struct fixture *f, unsigned n)
{
    uint8_t value[9000];
    char key[40];

    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < n; i++) {
            size_t len = i % 37 == 0 ? sizeof(value) - round * 4000 : i % 200;

            memset(value, (int)(i + round), sizeof(value));
            snprintf(key, sizeof(key), "%08u-with-some-length", i);
            store_put(f->store, STORE_KEY, text(key), bytes_of(value, len));
            if (i % 5 == round)
                store_delete(f->store, STORE_KEY, text(key));
        }
        put_text(f, STORE_META, "version", "3.7.0");
        put_text(f, STORE_LEASE, "lease", "a lease");
        mark_flush(f);
    }
}

struct problems {
    unsigned n;
    char first[512];
};

static int note_problem(void *arg, const char *what)
{
    struct problems *p = arg;

    if (p->n++ == 0)
        snprintf(p->first, sizeof(p->first), "%s", what);
    return 0;
}

static int verify(const struct fixture *f, struct problems *p,
                  struct errmsg *msg)
{
    struct store_verify config = {
        .records = true, .damaged = note_problem, .arg = p};

    *p = (struct problems){0};
    return store_verify(f->dir, &config, msg);
}

static void sound_files_pass(void **state)
{
    struct fixture *f = *state;
    struct problems p;
    struct errmsg msg = {""};

    close_store(f);
    if (verify(f, &p, &msg) != 0 || p.n > 0)
        fail_msg("empty: %s%s", msg.text, p.first);
    open_store(f);
    for (unsigned i = 0; i < 6; i++) {
        fill(f, 50 + i * 300);
        if (i == 3)
            assert_int_equal(store_defrag(f->store, NULL), 0);
        close_store(f);
        if (verify(f, &p, &msg) != 0 || p.n > 0)
            fail_msg("round %u: %s%s", i, msg.text, p.first);
        open_store(f);
    }
}

static void all_damaged_records_are_named(void **state)
{
    struct fixture *f = *state;
    struct problems p;
    struct errmsg msg = {""};
    uint8_t rev[17] = {0, 0, 0, 0, 0, 0, 0, 9, '_'};

    store_put(f->store, STORE_KEY, bytes_of(rev, 17), text("to be damaged"));
    put_text(f, STORE_AUTH_USERS, "root", "to be damaged");
    put_text(f, STORE_AUTH_USERS, "user", "sound");
    mark_flush(f);
    close_store(f);
    patch_file(f, "to be damaged", "to be dam`ged");
    assert_int_equal(verify(f, &p, &msg), 0);
    assert_int_equal(p.n, 2);
    assert_non_null(strstr(p.first, "authUsers, root"));
    assert_non_null(strstr(p.first, "page "));
    open_store(f);
}

/* Returns the root page that the newer or the older meta page has for the main database. */
static uint8_t *main_root(const struct buf *file, size_t page_bytes, bool newer)
{
    const uint8_t *second = file->data + page_bytes;
    bool second_is_newer =
        le_get_u64(second + 144) > le_get_u64(file->data + 144);
    const uint8_t *meta = second_is_newer == newer ? second : file->data;

    return file->data + le_get_u64(meta + 128) * page_bytes;
}

/* The lease bucket gets as many records as the main database has. Its leaf then replaces
 * the main database's, as it can in a copy that spans commits. */
static void reuse_main_root(struct fixture *f, bool newer)
{
    char *path = data_path(f);
    struct buf file = {0};
    size_t page_bytes;
    size_t lease_at;

    for (int i = 0; i <= STORE_BUCKETS; i++)
        put_text(f, STORE_LEASE, (char[]){(char)('a' + i), 0}, "a lease");
    mark_flush(f);
    mark_flush(f);
    close_store(f);
    assert_int_equal(file_read(path, SIZE_MAX, &file, NULL), 0);
    page_bytes = le_get_u32(file.data + 40);
    lease_at = (size_t)((uint8_t *)memmem(file.data, file.len, "a lease", 7) -
                        file.data);
    memcpy(main_root(&file, page_bytes, newer) + 8,
           file.data + lease_at / page_bytes * page_bytes + 8, page_bytes - 8);
    assert_int_equal(file_write_atomic(path, file.data, file.len, 0600, NULL),
                     0);
    buf_close(&file);
    free(path);
}

static void another_leaf_is_no_empty_store(void **state)
{
    struct problems p;
    struct errmsg msg = {""};

    reuse_main_root(*state, true);
    assert_int_equal(verify(*state, &p, &msg), ERR_CORRUPT);
    assert_non_null(strstr(msg.text, "not the list of buckets"));
}

static void an_overwritten_older_state_is_noticed(void **state)
{
    struct fixture *f = *state;
    bool spans = false;
    const struct store_verify config = {.spans_commits = &spans};

    fill(f, 300);
    assert_int_equal(store_verify(f->dir, &config, NULL), 0);
    assert_false(spans);
    reuse_main_root(f, false);
    assert_int_equal(store_verify(f->dir, &config, NULL), 0);
    assert_true(spans);
}

static void an_empty_freelist_value_is_refused(void **state)
{
    struct fixture *f = *state;
    char *path = data_path(f);
    struct buf file = {0};
    struct problems p;
    struct errmsg msg = {""};
    size_t page_bytes;
    const uint8_t *meta;
    uint8_t *root;

    fill(f, 50);
    close_store(f);
    assert_int_equal(file_read(path, SIZE_MAX, &file, NULL), 0);
    page_bytes = le_get_u32(file.data + 40);
    meta = file.data;
    if (le_get_u64(meta + page_bytes + 144) > le_get_u64(meta + 144))
        meta += page_bytes;
    root = file.data + le_get_u64(meta + 80) * page_bytes;
    /* The first node of the freelist's only leaf starts with its value's size. */
    memset(root + (le_get_u32(root + 16) & 0xffff), 0, 4);
    assert_int_equal(file_write_atomic(path, file.data, file.len, 0600, NULL),
                     0);
    assert_int_equal(verify(f, &p, &msg), ERR_CORRUPT);
    assert_non_null(strstr(msg.text, "invalid freelist entry"));
    buf_close(&file);
    free(path);
}

static void a_short_file_is_refused(void **state)
{
    struct fixture *f = *state;
    char *path = data_path(f);
    struct problems p;
    struct errmsg msg = {""};
    struct stat st;

    fill(f, 500);
    close_store(f);
    assert_int_equal(stat(path, &st), 0);
    for (off_t len = 1; len < st.st_size; len += 4096 + 100) {
        assert_int_equal(truncate(path, len), 0);
        assert_int_equal(truncate(path, len), 0);
        if (verify(f, &p, &msg) == 0)
            assert_true(len > st.st_size - 3 * 4096);
    }
    assert_int_equal(truncate(path, 0), 0);
    open_store(f);
    free(path);
}

static void what_isnt_there_is_said(void **state)
{
    struct fixture *f = *state;
    struct problems p;
    struct errmsg msg = {""};
    char *path = data_path(f);

    close_store(f);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(verify(f, &p, &msg), ERR_NOTFOUND);
    open_store(f);
    free(path);
}

static void the_lock_is_kept(void **state)
{
    struct fixture *f = *state;
    int fd;

    assert_int_equal(store_lock(f->dir, &fd, NULL), ERR_BUSY);
    close_store(f);
    assert_int_equal(store_lock(f->dir, &fd, NULL), 0);
    assert_int_equal(store_open(&f->config, &f->store, NULL), ERR_BUSY);
    close(fd);
    open_store(f);
}

/* ---- flipped bits -------------------------------------------------------- */

static int list_all(struct store *store, struct listing *l)
{
    int err = 0;

    for (int b = 0; b < STORE_BUCKETS && err == 0; b++) {
        list(l, true, text(store_bucket_name(b)), text(""));
        err = store_load(store, b, list_record, l);
    }
    return err;
}

/* Half of them where pages and nodes have their heads. */
static size_t pick_bit(struct prng *prng, size_t len)
{
    size_t at = (size_t)prng_below(prng, len);

    if (prng_below(prng, 2) == 0)
        at = at / 4096 * 4096 + (size_t)prng_below(prng, 160);
    if (at >= len)
        at = len - 1;
    return at * 8 + (size_t)prng_below(prng, 8);
}

static void write_file(const char *path, const struct buf *file)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    assert_true(fd >= 0);
    assert_int_equal(file_write_all(fd, file->data, file->len, NULL), 0);
    close(fd);
}

static int64_t no_step(void *arg, struct store_txn *txn)
{
    (void)arg;
    (void)txn;
    return -1;
}

static void post(void *arg, int err)
{
    (void)err;
    assert_int_equal(sem_post(arg), 0);
}

/* Jobs wait for a check that comes later. */
static void await_check(struct store *store)
{
    sem_t ended;

    assert_int_equal(sem_init(&ended, 0, 0), 0);
    atomic_store(&store->check_unthrottled, true);
    store_job(store, no_step, post, &ended);
    while (sem_wait(&ended) != 0) {
    }
    sem_destroy(&ended);
}

/* Opened all the same, it is refused or gives what was there. */
static void assert_never_served(struct fixture *f, const struct listing *sound,
                                bool found, const char *where)
{
    struct listing now = {{0}};
    struct store *store;

    atomic_store(&f->failed, 0);
    if (store_open(&f->config, &store, NULL) != 0)
        return;
    if (list_all(store, &now) == 0) {
        await_check(store);
        if (now.buf.len != sound->buf.len ||
            memcmp(now.buf.data, sound->buf.data, now.buf.len) != 0)
            fail_msg("%s: other records are served", where);
        if (f->config.check_later && found && atomic_load(&f->failed) == 0)
            fail_msg("%s: not found later", where);
    } else if (!found) {
        fail_msg("%s: found by reading, not by looking", where);
    }
    store_close(store);
    buf_close(&now.buf);
}

static void find_flipped_bits(struct fixture *f)
{
    unsigned flips = getenv("STORE_FLIPS") != NULL
                         ? (unsigned)atoi(getenv("STORE_FLIPS"))
                         : FLIPS;
    uint64_t seed = test_seed();
    struct prng prng = {seed + f->config.check_later};
    char *path = data_path(f);
    struct listing sound = {{0}};
    struct buf file = {0};
    struct problems p;
    unsigned found = 0;

    fill(f, 700);
    assert_int_equal(list_all(f->store, &sound), 0);
    close_store(f);
    f->config.no_sync = true;
    assert_int_equal(file_read(path, SIZE_MAX, &file, NULL), 0);
    for (unsigned i = 0; i < flips; i++) {
        size_t bit = pick_bit(&prng, file.len);
        char where[96];
        bool bad;

        snprintf(where, sizeof(where), "seed %llu, byte %zu, bit %zu",
                 (unsigned long long)seed, bit / 8, bit % 8);
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        write_file(path, &file);
        bad = verify(f, &p, NULL) != 0 || p.n > 0;
        found += bad;
        assert_never_served(f, &sound, bad, where);
        file.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_true(found > flips / 50);
    write_file(path, &file);
    buf_close(&file);
    buf_close(&sound.buf);
    free(path);
    f->config.no_sync = false;
    open_store(f);
}

/* By them LMDB would look for the buckets in another order, and find none. */
static void flags_of_the_directory_are_checked(void **state)
{
    struct fixture *f = *state;
    char *path = data_path(f);
    struct buf file = {0};
    struct problems p;
    unsigned found = 0;

    fill(f, 50);
    close_store(f);
    assert_int_equal(file_read(path, SIZE_MAX, &file, NULL), 0);
    /* The main database's 16 flags, then the free list's 8. */
    for (unsigned bit = 0; bit < 24; bit++) {
        uint8_t flag = (uint8_t)(1u << bit % 8);
        size_t at = bit < 16 ? 92 + bit / 8 : 44;

        for (unsigned meta = 0; meta < 2; meta++) {
            file.data[meta * 4096 + at] ^= flag;
            write_file(path, &file);
            found += verify(f, &p, NULL) != 0;
            file.data[meta * 4096 + at] ^= flag;
        }
    }
    /* Of the two metas the newer one counts. */
    assert_int_equal(found, 24);
    write_file(path, &file);
    buf_close(&file);
    free(path);
    open_store(f);
}

static void flipped_bits_are_found(void **state)
{
    find_flipped_bits(*state);
}

/* Where a start leaves most pages for later, readers come before it to some. */
static void flipped_bits_are_found_later(void **state)
{
    struct fixture *f = *state;

    f->config.check_later = 1;
    find_flipped_bits(f);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        TEST(sound_files_pass),
        TEST(all_damaged_records_are_named),
        TEST(a_short_file_is_refused),
        TEST(what_isnt_there_is_said),
        TEST(the_lock_is_kept),
        TEST(flags_of_the_directory_are_checked),
        TEST(flipped_bits_are_found),
        TEST(flipped_bits_are_found_later),
        TEST(another_leaf_is_no_empty_store),
        TEST(an_overwritten_older_state_is_noticed),
        TEST(an_empty_freelist_value_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
