/* Reads past keys from a continuous backup for "chorad undo". */
#include "from_backup.h"

#include "chorad/base/file.h"
#include "chorad/base/key_prefix.h"
#include "chorad/codec.h"
#include "kv.pb-c.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* Keys under the prefix, in a temporary file. Each record is a size_t length
 * followed by a KeyValue message. */
struct extract {
    struct undo_source source; /* first, so that it can be cast */
    FILE *file;
    struct arena arena;
    struct undo_kv kv;
};

static int next_in_extract(struct undo_source *source,
                           const struct undo_kv **kv, struct errmsg *msg)
{
    struct extract *extract = (struct extract *)source;
    const Mvccpb__KeyValue *record = NULL;
    size_t len;

    *kv = NULL;
    arena_reset(&extract->arena);
    if (fread(&len, sizeof(len), 1, extract->file) == 1) {
        uint8_t *data = arena_alloc(&extract->arena, len);

        if (fread(data, 1, len, extract->file) == len)
            record = (const Mvccpb__KeyValue *)codec_unpack(
                &mvccpb__key_value__descriptor, &extract->arena,
                bytes_of(data, len));
    } else if (feof(extract->file)) {
        return 0;
    }
    if (record == NULL)
        return err_set(msg, ERR_IO, "cannot read the temporary file of keys");
    extract->kv = (struct undo_kv){.key = codec_bytes(record->key),
                                   .value = codec_bytes(record->value),
                                   .mod_revision = record->mod_revision,
                                   .lease = record->lease};
    *kv = &extract->kv;
    return 0;
}

static void close_extract(struct undo_source *source)
{
    struct extract *extract = (struct extract *)source;

    if (extract->file != NULL)
        (void)fclose(extract->file);
    arena_close(&extract->arena);
    free(extract);
}

void undo_backup_rewind(struct undo_source *source)
{
    rewind(((struct extract *)source)->file);
}

/* A replay whose keys are being copied to `file`. */
struct extraction {
    struct bytes prefix;
    int64_t revision; /* that the replay has reached */
    struct replay *replay;
    struct mvcc_reader *reader;
    FILE *file;
};

static int write_extracted(FILE *file, struct bytes record)
{
    return fwrite(&record.len, sizeof(record.len), 1, file) == 1 &&
                   fwrite(record.data, 1, record.len, file) == record.len
               ? 0
               : ERR_IO;
}

static int describe_extraction(const struct extraction *x, int err,
                               struct errmsg *msg)
{
    if (ferror(x->file))
        return err_errno(msg, errno, "cannot write to $TMPDIR");
    if (err < 0)
        return err_set(msg, err, "cannot read the keys: %s", err_text(err));
    return 0;
}

static int extract_live_key(void *file, const struct mvcc_kv *kv)
{
    return write_extracted(file, kv->record);
}

static int extract_live_keys(struct extraction *x, struct errmsg *msg)
{
    struct mvcc_range range = {.key = x->prefix.len > 0 ? x->prefix
                                                        : bytes_of("", 1),
                               .want = MVCC_RECORDS};
    struct mvcc_range_result result;
    struct buf end = {0};
    int err;

    key_prefix_end(&end, x->prefix);
    range.end = bytes_of(end.data, end.len);
    err = mvcc_range(x->reader, &range, extract_live_key, x->file, &result);
    buf_close(&end);
    return describe_extraction(x, err, msg);
}

static int extract_tombstone(void *arg, const struct mvcc_change *change)
{
    const struct extraction *x = arg;

    return change->tombstone && bytes_has_prefix(change->key, x->prefix)
               ? write_extracted(x->file, change->record)
               : 0;
}

static int extract_new_tombstones(void *arg, struct errmsg *msg)
{
    struct extraction *x = arg;
    struct mvcc_past past = {.from = x->revision + 1,
                             .to = mvcc_revision(replay_mvcc(x->replay)),
                             .max_revs = INT32_MAX};
    int64_t next;

    if (past.to < past.from)
        return 0;
    x->revision = past.to;
    return describe_extraction(
        x, mvcc_changes(x->reader, &past, extract_tombstone, x, &next), msg);
}

static int extract_later_deletes(struct extraction *x, struct errmsg *msg)
{
    replay_observe(x->replay, extract_new_tombstones, x);
    return replay_run(x->replay, (struct backup_target){BACKUP_TO_LATEST, 0},
                      msg);
}

typedef int (*extract_cb)(struct extraction *x, struct errmsg *msg);

static int replay_and_extract(const struct replay_config *config,
                              struct extraction *x, extract_cb extract,
                              struct errmsg *msg)
{
    struct backup_target target = {BACKUP_TO_REVISION, (uint64_t)x->revision};
    const struct backup_chain *chain =
        backup_chain_at_revision(config->history, target.value);
    char *path = mem_printf("%s/keys", config->dir);
    int err;

    /* If a base has exactly this revision, only that base is read. With the
     * revision as its target, the replay could start at an earlier base, which
     * gives the same keys more slowly. */
    if (chain != NULL)
        target = (struct backup_target){BACKUP_TO_INDEX, chain->base.first};
    x->file = fopen(path, "w+e");
    err = x->file == NULL ? err_errno(msg, errno, "%s", path)
                          : replay_to_target(config, target, &x->replay, msg);
    free(path);
    if (x->file == NULL)
        return err;
    if (err == 0)
        err = describe_extraction(
            x, mvcc_reader_open(replay_mvcc(x->replay), &x->reader), msg);
    if (err == 0) {
        err = extract(x, msg);
        mvcc_reader_close(x->reader);
    }
    if (err == 0 && fflush(x->file) != 0)
        err = describe_extraction(x, ERR_IO, msg);
    rewind(x->file);
    replay_close(x->replay);
    return err;
}

static int open_extract(struct backup_location *location, struct extraction *x,
                        extract_cb fill, struct undo_source **out,
                        struct errmsg *msg)
{
    struct replay_config config;
    struct extract *extract;
    char *dir;
    int err = tool_make_temp_dir("undo", &dir, msg);

    if (err < 0)
        return err;
    config = location_replay_config(location, dir);
    config.check_hashes = true;
    err = replay_and_extract(&config, x, fill, msg);
    progress_meter_end(&location->meter);
    if (err == 0)
        err = file_remove_tree(dir, msg);
    else
        (void)file_remove_tree(dir, NULL);
    free(dir);
    extract = mem_zalloc(sizeof(*extract));
    extract->source = (struct undo_source){next_in_extract, close_extract};
    extract->file = x->file;
    if (err < 0)
        close_extract(&extract->source);
    else
        *out = &extract->source;
    return err;
}

int undo_backup_open(struct backup_location *location, struct bytes prefix,
                     int64_t revision, struct undo_source **out,
                     struct errmsg *msg)
{
    struct extraction x = {.prefix = prefix, .revision = revision};

    return open_extract(location, &x, extract_live_keys, out, msg);
}

int undo_backup_open_deletes(struct backup_location *location,
                             struct bytes prefix, int64_t *revision,
                             int64_t needed_revision, struct undo_source **out,
                             struct errmsg *msg)
{
    struct extraction x = {.prefix = prefix, .revision = *revision};
    struct backup_target target = {BACKUP_TO_REVISION, (uint64_t)*revision};
    const struct backup_chain *chain;
    int err = backup_plan(location->history, target, &chain, msg);

    if (err == 0 && chain->end.revision < (uint64_t)needed_revision)
        return err_set(msg, ERR_NOTFOUND,
                       "the backup's log ends or has a gap after revision "
                       "%" PRIu64 "; see \"chorad backup list\"",
                       chain->end.revision);
    if (err == 0)
        err = open_extract(location, &x, extract_later_deletes, out, msg);
    if (err == 0)
        *revision = x.revision;
    return err;
}
