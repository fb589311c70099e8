/* Implements "chorad hashkv" for a data directory, a database or a snapshot file. All
 * but a writable data directory are first loaded into a temporary store. */
#include "cmd/hashkv.h"
#include "cmd/offline.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"
#include "chorad/mvcc.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct hashkv_options {
    const char *path; /* the argument */
    uint64_t rev;
    const char *write_out;
    bool progress;
};

/* `snap_dir` is the member/snap of the original store, or NULL. */
static int hash_opened_store(struct store *store, const char *snap_dir,
                             int64_t rev, struct mvcc_hash *out,
                             struct errmsg *msg)
{
    struct mvcc_config config = {.only_reads = true};
    struct mvcc *mvcc;
    uint64_t index;
    uint64_t term;
    int err = mvcc_open(store, &config, NULL, NULL, &mvcc, msg);

    if (err < 0)
        return err;
    store_consistent_index(store, &index, &term);
    (void)snap_dir_warn_if_newer(snap_dir, NULL, index);
    err = mvcc_hash_kv(mvcc, rev, out);
    if (err < 0)
        (void)err_set(msg, err, "%s", err_text(err));
    /* Earlier releases leave an empty store in the place of a lost one. */
    if (snap_dir != NULL && index == 0 && mvcc_revision(mvcc) == 1)
        err = err_set(msg, ERR_NOTFOUND,
                      "the database holds no data; use another member's data "
                      "or a backup");
    /* mvcc_close requires that the flush thread has stopped. */
    store_stop(store);
    mvcc_close(mvcc);
    return err;
}

/* Hashes a data directory, which is given as the argument, not as
 * --data-dir. */
static int hash_dir(const struct hashkv_options *options, struct mvcc_hash *out,
                    struct errmsg *msg)
{
    const struct data_dirs at = {.data_dir = options->path};
    struct place place;
    int err = place_open_existing(&place, &at, msg);

    if (err == 0)
        err = hash_opened_store(place.store,
                                data_path(at.data_dir, DATA_SNAP).text,
                                (int64_t)options->rev, out, msg);
    place_close(&place);
    return err;
}

static int hash_built(const char *dir, const char *snap_dir,
                      const struct hashkv_options *options,
                      struct mvcc_hash *out, struct errmsg *msg)
{
    /* The store is temporary, so it needs no syncs. */
    struct store_config config = {.dir = dir, .no_sync = true};
    struct store *store;
    int err = store_open(&config, &store, msg);

    if (err < 0)
        return err;
    err = hash_opened_store(store, snap_dir, (int64_t)options->rev, out, msg);
    store_close(store);
    return err;
}

static int hash_file(const struct hashkv_options *options, const char *dir,
                     struct mvcc_hash *out, struct errmsg *msg)
{
    struct progress_meter meter;
    struct snapshot_info info;
    struct bbolt_file image;
    int err = bbolt_file_open(&image, options->path, msg);

    if (err == 0) {
        struct snapshot_build build = {image.file, dir, tool_report, &meter};

        tool_progress_meter(&meter, options->progress, "reading");
        err = snapshot_build(&build, &info, msg);
        progress_meter_end(&meter);
    }
    bbolt_file_close(&image);
    return err < 0 ? err : hash_built(dir, NULL, options, out, msg);
}

static int hash_database(const struct hashkv_options *options, const char *dir,
                         struct mvcc_hash *out, struct errmsg *msg)
{
    struct database db;
    int err = database_open(&db, options->path, msg);

    if (err == 0)
        err = database_copy(&db, dir, options->progress, msg);
    if (err == 0)
        err = hash_built(dir, db.snap_dir, options, out, msg);
    database_close(&db);
    return err;
}

/* Builds a temporary store in $TMPDIR or /tmp, because the source may be on a read-only
 * disk. */
static int hash_copy(const struct hashkv_options *options,
                     struct mvcc_hash *out, struct errmsg *msg)
{
    char *dir = NULL;
    int err = tool_make_temp_dir("hashkv", &dir, msg);

    if (err == 0) {
        err = database_is_meant(options->path)
                  ? hash_database(options, dir, out, msg)
                  : hash_file(options, dir, out, msg);
        (void)file_remove_tree(dir, NULL);
    }
    free(dir);
    return err;
}

static int print_hash(const struct mvcc_hash *hash, const char *format)
{
    char number[16];
    char rev[24];
    char compacted[24];

    (void)snprintf(number, sizeof(number), "%u", hash->hash);
    (void)snprintf(rev, sizeof(rev), "%" PRId64, hash->hash_rev);
    (void)snprintf(compacted, sizeof(compacted), "%" PRId64, hash->compact_rev);
    const struct print_field fields[] = {
        {"hash", "hash", "Hash", number, number},
        {"hash revision", "hashRevision", "Hash revision", rev, rev},
        {"compact revision", "compactRevision", "Compact revision", compacted,
         compacted},
    };
    return print_fields(format, fields, sizeof(fields) / sizeof(fields[0]));
}

static int hashkv_run(const struct invocation *call)
{
    struct hashkv_options *options = call->options;
    struct errmsg msg = {""};
    struct mvcc_hash hash = {0};
    int err;

    options->path = call->args[0];
    if (!print_knows(options->write_out))
        return EXIT_BAD_USAGE;
    if (options->rev > INT64_MAX)
        err = err_set(&msg, ERR_INVALID, "--rev is too large");
    else if (access(data_path(options->path, DATA_STORE_FILE).text, W_OK) == 0)
        err = hash_dir(options, &hash, &msg);
    else
        err = hash_copy(options, &hash, &msg);
    return err == 0 ? print_hash(&hash, options->write_out) : tool_fail(&msg);
}

static const struct flag hashkv_flags[] = {
    ETCDUTL_TIMEOUT_FLAG,
    {"rev", FLAG_IN(hashkv_options, rev), "N", NULL,
     "Highest revision to hash. The default is the latest."},
    FIELDS_FORMAT_FLAG(hashkv_options, write_out),
    PROGRESS_FLAG(hashkv_options, progress),
    FLAGS_END,
};

static const char hashkv_help[] =
    "For a data directory, only the store is hashed. Writes that are\n"
    "still only in the WAL are not included.";

const struct command hashkv_command = {
    .name = "hashkv",
    .args = "<file or data directory>",
    .min_args = 1,
    .max_args = 1,
    .brief = "print the hash of all keys and revisions, as the HashKV RPC does",
    .help = hashkv_help,
    .flags = hashkv_flags,
    .options_size = sizeof(struct hashkv_options),
    .run = hashkv_run,
};
