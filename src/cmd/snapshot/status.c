/* Implements "chorad snapshot status", which verifies and summarizes a snapshot
 * file. */
#include "cmd/snapshot.h"

#include "cmd/offline.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/size.h"
#include "chorad/bbolt.h"
#include "chorad/mvcc.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct snapshot_status_options {
    const char *write_out;
    bool progress;
};

struct status {
    const struct bbolt_file *image;
    uint32_t hash;
    bool in_keys;
    int64_t revision;
    struct keys keys;
    uint64_t records;
    uint64_t read;
    struct snapshot_info info;
    struct progress_meter meter;
    struct errmsg *msg;
};

static int on_bucket(void *arg, struct bytes name)
{
    struct status *s = arg;

    /* As in etcdutl, the hash covers the bucket names and all records in
     * order. */
    s->hash = crc32c(s->hash, name.data, name.len);
    s->in_keys = name.len == 3 && memcmp(name.data, "key", 3) == 0;
    return 0;
}

static int count_key(struct status *s, struct bytes key, struct bytes value)
{
    struct mvcc_fields fields;
    struct mvcc_rev rev;
    struct key_state *state;
    bool tombstone;

    if (mvcc_decode_rev(key, &rev, &tombstone) < 0 ||
        mvcc_decode(value, &fields) < 0)
        return err_set(s->msg, ERR_CORRUPT,
                       "bucket key: a record after revision %" PRId64
                       " has a key that is not a valid revision",
                       s->revision);
    s->revision = rev.main;
    state = keys_at(&s->keys, fields.key);
    /* The count changes only when a key becomes live or deleted. After a
     * compaction, a tombstone may have no earlier put. */
    if (state->live == tombstone)
        s->keys.live += tombstone ? (uint64_t)-1 : 1;
    state->live = !tombstone;
    return 0;
}

static int on_record(void *arg, struct bytes key, struct bytes value)
{
    struct status *s = arg;

    s->hash = crc32c(s->hash, key.data, key.len);
    s->hash = crc32c(s->hash, value.data, value.len);
    s->records++;
    if (s->records % 1024 == 0)
        progress_meter_at(&s->meter, s->read, s->info.bytes, s->records);
    return s->in_keys ? count_key(s, key, value) : 0;
}

static int read_and_count(void *arg, uint64_t offset, void *data, size_t len)
{
    struct status *s = arg;

    s->read += len;
    return bbolt_file_read(s->image, offset, data, len, s->msg);
}

/* Runs the cheapest checks first: the image's metadata, then its checksum, then
 * every page. */
static int read_records(struct status *s, struct errmsg *msg)
{
    struct bbolt_source source = {
        .size = s->image->size, .read_at = read_and_count, .arg = s};
    struct bbolt_visitor visitor = {on_bucket, on_record, s};
    int err = snapshot_info_read(&s->image->file, &s->info, msg);

    if (err < 0)
        return err;
    if (s->image->has_sum) {
        err = bbolt_file_check_sum(s->image, msg);
        if (err < 0)
            return err;
    }
    err = bbolt_walk(&source, &visitor, msg);
    return err < 0 ? err_wrap(msg, err, "%s", s->image->file.name) : 0;
}

/* As in etcdutl, the hash is hexadecimal in the simple and table formats, and
 * decimal in the others. */
static int print_status(const struct status *s, const char *format)
{
    char hash[16];
    char number[16];
    char revision[24];
    char keys[24];
    char bytes[24];
    char *size = size_text(s->info.bytes);
    const bool readable =
        strcmp(format, "simple") == 0 || strcmp(format, "table") == 0;
    int code;

    (void)snprintf(hash, sizeof(hash), readable ? "%x" : "%u", s->hash);
    (void)snprintf(number, sizeof(number), "%u", s->hash);
    (void)snprintf(revision, sizeof(revision), "%" PRId64, s->revision);
    (void)snprintf(keys, sizeof(keys), "%" PRIu64, s->keys.live);
    (void)snprintf(bytes, sizeof(bytes), "%" PRIu64, s->info.bytes);
    const struct print_field fields[] = {
        {"hash", "hash", "Hash", hash, number},
        {"revision", "revision", "Revision", revision, revision},
        {"total keys", "totalKey", "Keys", keys, keys},
        {"total size", "totalSize", "Size", readable ? size : bytes, bytes},
        {"version", "version", "Version", s->info.version, NULL},
    };
    code = print_fields(format, fields, sizeof(fields) / sizeof(fields[0]));
    free(size);
    return code;
}

static int refuse_database(const char *path)
{
    struct errmsg msg = {""};
    struct database db;

    if (database_open(&db, path, &msg) == 0)
        (void)err_set(
            &msg, ERR_INVALID,
            "%s is a chorad database, not a snapshot; verify it with "
            "`chorad hashkv`, or with `chorad check --data-dir` for a "
            "whole data directory. `etcdctl snapshot save` creates a "
            "snapshot",
            db.file);
    database_close(&db);
    return tool_fail(&msg);
}

static int status_run(const struct invocation *call)
{
    const struct snapshot_status_options *options = call->options;
    struct errmsg msg = {""};
    struct bbolt_file image;
    struct status s = {.image = &image, .msg = &msg};
    int code = EXIT_OK;
    int err;

    if (!print_knows(options->write_out))
        return EXIT_BAD_USAGE;
    if (database_is_meant(call->args[0]))
        return refuse_database(call->args[0]);
    keys_open(&s.keys);
    tool_progress_meter(&s.meter, options->progress, "checking");
    err = bbolt_file_open(&image, call->args[0], &msg);
    if (err == 0)
        err = read_records(&s, &msg);
    progress_meter_end(&s.meter);
    if (err == 0 && !image.has_sum)
        (void)fputs("Warning: the file has no checksum, so only its structure "
                    "was checked. If it is a saved snapshot, it is incomplete; "
                    "save it again.\n",
                    stderr);
    code = err == 0 ? print_status(&s, options->write_out) : tool_fail(&msg);
    keys_close(&s.keys);
    bbolt_file_close(&image);
    return code;
}

static const struct flag snapshot_status_flags[] = {
    ETCDUTL_TIMEOUT_FLAG,
    FIELDS_FORMAT_FLAG(snapshot_status_options, write_out),
    PROGRESS_FLAG(snapshot_status_options, progress),
    FLAGS_END,
};

static const char snapshot_status_help[] =
    "Verifies every page and the trailing checksum. Prints the hash,\n"
    "revision, number of keys, size and storage version, as etcdutl does.";

const struct command snapshot_status_command = {
    .name = "snapshot status",
    .args = "<file>",
    .min_args = 1,
    .max_args = 1,
    .brief = "verify a snapshot file and print its summary",
    .help = snapshot_status_help,
    .flags = snapshot_status_flags,
    .options_size = sizeof(struct snapshot_status_options),
    .run = status_run,
};
