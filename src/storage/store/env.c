/* Opens and closes one LMDB file, measures it, and translates LMDB's errors. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Each reading thread has its own reader, which occupies a slot in LMDB's
 * reader table while it is open. LMDB's default is 126 slots. */
#define MAX_READERS 512
/* LMDB's table has 64 bytes for each reader, after a header of at most 256. */
#define LOCK_FILE_BYTES (256 + MAX_READERS * 64)
#define META_PAGES 2
#define RAISE_LIMIT "raise the address-space limit (ulimit -v, LimitAS=)"
/* A disk with less free space than this counts as full. */
#define FULL_BYTES (256 << 10)
/* LMDB's overhead per page and per record, in bytes. */
#define PAGE_HEADER 16
#define NODE_HEADER 8
#define NODE_POINTER 2

static const char high_water_key[] = "chorad.high_water";
static const char stamps_key[] = "chorad.stamps";

int store_err(struct errmsg *msg, int mdb_err, const char *what)
{
    int err;

    switch (mdb_err) {
    case 0:
        return 0;
    case MDB_NOTFOUND:
        err = ERR_NOTFOUND;
        break;
    /* Callers handle exhausted address space like a full disk. */
    case MDB_MAP_FULL:
        return err_set(
            msg, ERR_NOSPC,
            "%s: the memory map is full and cannot grow; " RAISE_LIMIT, what);
    case MDB_BAD_VALSIZE:
        err = ERR_INVALID;
        break;
    case MDB_READERS_FULL:
        err = ERR_BUSY;
        break;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
    case MDB_VERSION_MISMATCH:
    case MDB_INCOMPATIBLE:
    case MDB_BAD_TXN:
        err = ERR_CORRUPT;
        break;
    default:
        if (mdb_err > 0)
            return err_errno(msg, mdb_err, "%s", what);
        err = ERR_IO;
        break;
    }
    return err_set(msg, err, "%s: %s", what, mdb_strerror(mdb_err));
}

static uint64_t file_length(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

static bool is_missing_or_empty(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 ? st.st_size == 0 : errno == ENOENT;
}

/* Extends the file to the length that its meta page implies, because reading
 * the map beyond the end of the file raises SIGBUS. A shorter file is not
 * necessarily damaged: free pages at its end may never have been written. */
static int extend_file(struct store_env *env, const char *path, uint64_t length,
                       struct errmsg *msg)
{
    MDB_envinfo info;
    MDB_stat stat;
    uint64_t needed;
    int err = mdb_env_info(env->mdb, &info);

    if (err == 0)
        err = mdb_env_stat(env->mdb, &stat);
    if (err != 0)
        return store_err(msg, err, path);
    env->page_size = stat.ms_psize;
    needed = (info.me_last_pgno + 1) * (uint64_t)stat.ms_psize;
    if (length == 0 || length >= needed)
        return 0;
    /* LMDB never uses pages beyond its map, so the last page number is
     * wrong. */
    if (needed > info.me_mapsize)
        return err_set(msg, ERR_CORRUPT, "%s: the file header is damaged",
                       path);
    if (truncate(path, (off_t)needed) != 0)
        return err_errno(msg, errno, "%s", path);
    return 0;
}

/* A file that was shorter than its live pages is certainly damaged. A longer
 * one can also lack live pages; store_verify detects that. */
static int check_not_cut(uint64_t length, uint64_t in_use, const char *path,
                         struct errmsg *msg)
{
    if (length >= in_use)
        return 0;
    return err_set(msg, ERR_CORRUPT,
                   "%s: the file is truncated: it has %llu bytes, "
                   "but at least %llu are in use",
                   path, (unsigned long long)length,
                   (unsigned long long)in_use);
}

static int add_pages(MDB_txn *txn, MDB_dbi dbi, uint64_t *pages)
{
    MDB_stat stat;
    int err = mdb_stat(txn, dbi, &stat);

    if (err == 0)
        *pages +=
            stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages;
    return err;
}

/* Opens the buckets, and creates the missing ones. *in_use excludes the new
 * buckets, whose pages may be beyond the end of the file. */
static int open_or_make(struct store_env *env, MDB_txn *txn, uint64_t *in_use)
{
    bool missing[STORE_BUCKETS] = {false};
    uint64_t pages = META_PAGES;
    int err = mdb_dbi_open(txn, NULL, 0, &env->main);

    if (err == 0)
        err = add_pages(txn, env->main, &pages);
    for (int i = 0; i < STORE_BUCKETS && err == 0; i++) {
        err = mdb_dbi_open(txn, store_bucket_name(i), 0, &env->dbi[i]);
        missing[i] = err == MDB_NOTFOUND;
        err = missing[i] ? 0 : err;
        if (err == 0 && !missing[i])
            err = add_pages(txn, env->dbi[i], &pages);
    }
    *in_use = pages * env->page_size;
    for (int i = 0; i < STORE_BUCKETS && err == 0; i++)
        if (missing[i])
            err = mdb_dbi_open(txn, store_bucket_name(i), MDB_CREATE,
                               &env->dbi[i]);
    return err;
}

static int open_buckets(struct store_env *env, const char *path,
                        uint64_t length, struct errmsg *msg)
{
    MDB_txn *txn;
    uint64_t in_use;
    int err = mdb_txn_begin(env->mdb, NULL, 0, &txn);

    if (err != 0)
        return store_err(msg, err, path);
    err = store_err(msg, open_or_make(env, txn, &in_use), path);
    if (err == 0 && length != 0)
        err = check_not_cut(length, in_use, path, msg);
    if (err < 0) {
        mdb_txn_abort(txn);
        return err;
    }
    err = mdb_txn_commit(txn);
    if (err == EIO && store_env_disk_full(env))
        err = ENOSPC;
    return store_err(msg, err, path);
}

/* Logs a failed LMDB assertion like a failed CHECK, and aborts. LMDB itself
 * would only print it to stderr before aborting. */
_Noreturn static void on_assert(MDB_env *mdb, const char *text)
{
    (void)mdb;
    check_failed(text, "liblmdb", 0);
}

static int configure_env(MDB_env *mdb, uint64_t map_bytes)
{
    int err = mdb_env_set_mapsize(mdb, map_bytes);

    if (err == 0)
        err = mdb_env_set_maxdbs(mdb, STORE_BUCKETS);
    if (err == 0)
        err = mdb_env_set_maxreaders(mdb, MAX_READERS);
    if (err == 0)
        err = mdb_env_set_assert(mdb, on_assert);
    return err;
}

/* LMDB creates its lock file sparse and writes to it through a memory map. On a full
 * disk that raises SIGBUS instead of returning an error. */
static int allocate_lock_file(const char *path, struct errmsg *msg)
{
    char *lock = mem_printf("%s" STORE_LOCK_SUFFIX, path);
    int fd = open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    int errnum = fd < 0 ? errno : posix_fallocate(fd, 0, LOCK_FILE_BYTES);
    /* EOPNOTSUPP is tolerated: musl, unlike glibc, does not emulate
     * posix_fallocate on a file system that lacks it, such as NFS 3. */
    int err = errnum == 0 || errnum == EOPNOTSUPP
                  ? 0
                  : err_errno(msg, errnum, "allocate %s", lock);

    if (fd >= 0)
        (void)close(fd);
    free(lock);
    return err;
}

static int open_lmdb(struct store_env *env, const char *path,
                     const struct env_config *config, struct errmsg *msg)
{
    /* MDB_NOTLS ties a reader slot to its transaction instead of its thread.
     * store_swap_env needs this to end the transactions of other threads. */
    unsigned flags = MDB_NOSUBDIR | MDB_NOTLS;
    uint64_t length = file_length(path);
    uint64_t map_bytes = store_map_size(length, config->map_bytes, 0);
    int err;

    if (map_bytes == 0)
        return err_set(
            msg, ERR_NOMEM,
            "%s: not enough address space for the memory map; " RAISE_LIMIT,
            path);
    err = allocate_lock_file(path, msg);
    if (err == 0 && is_missing_or_empty(path))
        err = store_create_lmdb_file(path,
                                     config->page_bytes != 0
                                         ? config->page_bytes
                                         : store_default_page_bytes(),
                                     msg);
    if (err < 0)
        return err;
    if (config->no_sync)
        flags |= MDB_NOSYNC;
    err = configure_env(env->mdb, map_bytes);
    if (err == 0)
        err = mdb_env_open(env->mdb, path, flags, 0600);
    return store_err(msg, err, path);
}

int store_env_open(const char *path, const struct env_config *config,
                   struct store_env **out, struct errmsg *msg)
{
    uint64_t length = file_length(path);
    struct store_env *env;
    int err = store_check_lmdb_version(msg);

    if (err < 0)
        return err;
    env = mem_zalloc(sizeof(*env));
    err = mdb_env_create(&env->mdb);
    if (err != 0) {
        free(env);
        return store_err(msg, err, path);
    }
    atomic_init(&env->refs, 1);
    CHECK(sem_init(&env->unused, 0, 0) == 0);
    err = open_lmdb(env, path, config, msg);
    if (err == 0)
        err = extend_file(env, path, length, msg);
    if (err == 0)
        err = open_buckets(env, path, length, msg);
    if (err == 0) {
        *out = env;
        return 0;
    }
    /* Restore the length. After extend_file, a truncated file would otherwise
     * pass check_not_cut at the next open. */
    if (file_length(path) > length)
        (void)!truncate(path, (off_t)length);
    store_env_unref(env);
    return err;
}

void store_env_unref(struct store_env *env)
{
    if (atomic_fetch_sub(&env->refs, 1) != 1)
        return;
    /* A file that a defragmentation has replaced is closed by its own thread
     * (retire.c), because closing is slow and this thread may be serving
     * clients. */
    if (env->retired)
        CHECK(sem_post(&env->unused) == 0);
    else
        store_env_close(env);
}

void store_env_close(struct store_env *env)
{
    store_map_close(env);
    mdb_env_close(env->mdb);
    CHECK(sem_destroy(&env->unused) == 0);
    free(env);
}

int store_env_occupied(const struct store_env *env, MDB_txn *txn,
                       uint64_t *bytes)
{
    uint64_t pages = META_PAGES;
    int err = add_pages(txn, env->main, &pages);

    for (int i = 0; i < STORE_BUCKETS && err == 0; i++)
        err = add_pages(txn, env->dbi[i], &pages);
    *bytes = pages * env->page_size;
    return err;
}

int store_env_count(const struct store_env *env, size_t counts[STORE_BUCKETS])
{
    MDB_txn *txn;
    MDB_stat stat;
    int err = mdb_txn_begin(env->mdb, NULL, MDB_RDONLY, &txn);

    if (err != 0)
        return err;
    for (int i = 0; i < STORE_BUCKETS && err == 0; i++) {
        err = mdb_stat(txn, env->dbi[i], &stat);
        counts[i] = stat.ms_entries;
    }
    mdb_txn_abort(txn);
    return err;
}

/* Reads numbers from a record of LMDB's unnamed database, or zeros if there is
 * no such record. The record belongs to no bucket, so its CRC covers only the
 * numbers. */
static int get_numbers(const struct store_env *env, MDB_txn *txn,
                       const char *name, uint64_t *numbers, size_t n)
{
    MDB_val key = {strlen(name), (void *)name};
    MDB_val value;
    int err = mdb_get(txn, env->main, &key, &value);

    memset(numbers, 0, n * sizeof(*numbers));
    if (err == MDB_NOTFOUND)
        return 0;
    if (err != 0)
        return err;
    if (value.mv_size != n * 8 + STORE_CRC_LEN ||
        crc32c(0, value.mv_data, n * 8) !=
            le_get_u32((const uint8_t *)value.mv_data + n * 8))
        return MDB_CORRUPTED;
    for (size_t i = 0; i < n; i++)
        numbers[i] = le_get_u64((const uint8_t *)value.mv_data + i * 8);
    return 0;
}

static int put_numbers(const struct store_env *env, MDB_txn *txn,
                       const char *name, const uint64_t *numbers, size_t n)
{
    uint8_t record[STORE_STAMPS * 8 + STORE_CRC_LEN];
    MDB_val key = {strlen(name), (void *)name};
    MDB_val value = {n * 8 + STORE_CRC_LEN, record};

    for (size_t i = 0; i < n; i++)
        le_put_u64(record + i * 8, numbers[i]);
    le_put_u32(record + n * 8, crc32c(0, record, n * 8));
    return mdb_put(txn, env->main, &key, &value, 0);
}

int store_env_get_high_water(const struct store_env *env, MDB_txn *txn,
                             uint64_t *bytes)
{
    return get_numbers(env, txn, high_water_key, bytes, 1);
}

int store_env_put_high_water(const struct store_env *env, MDB_txn *txn,
                             uint64_t bytes)
{
    return put_numbers(env, txn, high_water_key, &bytes, 1);
}

int store_env_get_stamps(const struct store_env *env, MDB_txn *txn,
                         uint64_t stamps[STORE_STAMPS])
{
    return get_numbers(env, txn, stamps_key, stamps, STORE_STAMPS);
}

int store_env_put_stamps(const struct store_env *env, MDB_txn *txn,
                         const uint64_t stamps[STORE_STAMPS])
{
    return put_numbers(env, txn, stamps_key, stamps, STORE_STAMPS);
}

uint64_t store_env_file_size(const struct store_env *env)
{
    struct stat st;
    int fd;

    CHECK(mdb_env_get_fd(env->mdb, &fd) == 0);
    return fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
}

bool store_env_disk_full(const struct store_env *env)
{
    int fd;

    CHECK(mdb_env_get_fd(env->mdb, &fd) == 0);
    return file_free_bytes(fd) < FULL_BYTES;
}

uint64_t store_env_estimate(unsigned page_size, size_t key_len,
                            size_t value_len)
{
    /* A leaf must have space for at least two records. A larger value is stored
     * in overflow pages, and the leaf holds the number of the first one. */
    size_t node = NODE_HEADER + key_len + value_len + STORE_CRC_LEN;
    size_t node_max = (page_size - PAGE_HEADER) / 2 - NODE_POINTER;
    size_t overflow = 0;

    if (node > node_max) {
        overflow = PAGE_HEADER + value_len + STORE_CRC_LEN + page_size - 1;
        overflow -= overflow % page_size;
        node = NODE_HEADER + key_len + sizeof(uint64_t);
    }
    return overflow + ((node + 1) & ~(size_t)1) + NODE_POINTER;
}
