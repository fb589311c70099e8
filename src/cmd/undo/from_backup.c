/* Reads past keys from a continuous backup for "chorad undo". */
#include "from_backup.h"

#include "chorad/base/file.h"
#include "chorad/base/key_prefix.h"
#include "chorad/codec.h"
#include "kv.pb-c.h"

#include <errno.h>
#include <stdlib.h>

/* The keys under the prefix at one revision, in a temporary file. Each record
 * is a size_t length followed by a KeyValue message. */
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

static int write_extracted(void *file, const struct mvcc_kv *kv)
{
    size_t len = kv->record.len;

    return fwrite(&len, sizeof(len), 1, file) == 1 &&
                   fwrite(kv->record.data, 1, len, file) == len
               ? 0
               : ERR_IO;
}

static int extract_prefix(struct mvcc *mvcc, struct bytes prefix, FILE *file,
                          struct errmsg *msg)
{
    struct mvcc_range range = {.key = prefix.len > 0 ? prefix : bytes_of("", 1),
                               .want = MVCC_RECORDS};
    struct mvcc_range_result result;
    struct mvcc_reader *reader;
    struct buf end = {0};
    int err = mvcc_reader_open(mvcc, &reader);

    if (err == 0) {
        key_prefix_end(&end, prefix);
        range.end = bytes_of(end.data, end.len);
        err = mvcc_range(reader, &range, write_extracted, file, &result);
        mvcc_reader_close(reader);
        buf_close(&end);
    }
    if (ferror(file) || fflush(file) != 0)
        return err_errno(msg, errno, "cannot write to $TMPDIR");
    if (err < 0)
        return err_set(msg, err, "cannot read the keys: %s", err_text(err));
    rewind(file);
    return 0;
}

static int replay_and_extract(const struct replay_config *config,
                              struct bytes prefix, int64_t revision,
                              struct extract *extract, struct errmsg *msg)
{
    struct backup_target target = {BACKUP_TO_REVISION, (uint64_t)revision};
    const struct backup_chain *chain =
        backup_chain_at_revision(config->history, target.value);
    char *path = mem_printf("%s/keys", config->dir);
    struct replay *replay = NULL;
    int err;

    /* If a base has exactly this revision, only that base is read. With the
     * revision as its target, the replay could start at an earlier base, which
     * gives the same keys more slowly. */
    if (chain != NULL)
        target = (struct backup_target){BACKUP_TO_INDEX, chain->base.first};
    extract->file = fopen(path, "w+e");
    if (extract->file == NULL)
        err = err_errno(msg, errno, "%s", path);
    else
        err = replay_to_target(config, target, &replay, msg);
    if (err == 0 && extract->file != NULL)
        err = extract_prefix(replay_mvcc(replay), prefix, extract->file, msg);
    replay_close(replay);
    free(path);
    return err;
}

int undo_backup_open(struct backup_location *location, struct bytes prefix,
                     int64_t revision, struct undo_source **out,
                     struct errmsg *msg)
{
    struct replay_config config;
    struct extract *extract;
    char *dir;
    int err = tool_make_temp_dir("undo", &dir, msg);

    if (err < 0)
        return err;
    extract = mem_zalloc(sizeof(*extract));
    extract->source = (struct undo_source){next_in_extract, close_extract};
    config = location_replay_config(location, dir);
    config.check_hashes = true;
    err = replay_and_extract(&config, prefix, revision, extract, msg);
    progress_meter_end(&location->meter);
    if (err == 0)
        err = file_remove_tree(dir, msg);
    else
        (void)file_remove_tree(dir, NULL);
    free(dir);
    if (err < 0)
        close_extract(&extract->source);
    else
        *out = &extract->source;
    return err;
}
