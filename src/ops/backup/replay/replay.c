/* Opens and runs a replay, and compares its state with the recorded HashKV values. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

void replay_report(const struct replay *replay, const char *step, uint64_t done,
                   uint64_t total, uint64_t records)
{
    if (replay->config.progress != NULL)
        replay->config.progress(replay->config.arg, step, done, total, records);
}

int replay_check_space(const struct replay *replay, uint64_t bytes,
                       struct errmsg *msg)
{
    uint64_t keep = replay->config.keep_free_bytes;
    int fd = keep > 0 ? open(replay->config.dir, O_DIRECTORY | O_CLOEXEC) : -1;
    uint64_t free_bytes;

    if (fd < 0)
        return 0;
    free_bytes = file_free_bytes(fd);
    (void)close(fd);
    if (free_bytes >= keep && free_bytes - keep >= bytes)
        return 0;
    return err_set(msg, ERR_NOSPC,
                   "its replay would leave less than %" PRIu64
                   " MiB free on the disk of the data directory",
                   keep >> 20);
}

/* ---- hashes ---- */

static int compare_hash(struct replay *replay,
                        const struct expected_hash *expected,
                        struct errmsg *msg)
{
    const struct backup_hash *recorded = &expected->hash;
    struct mvcc_hash hash;
    int err = mvcc_hash_kv(replay->domain.mvcc, recorded->revision, &hash);

    /* Hashes with different compact revisions cover different records, so they
     * are not compared. */
    if (err == ERR_COMPACTED ||
        (err == 0 && hash.compact_rev != recorded->compact_revision))
        return 0;
    if (err < 0)
        return err_set(msg, err, "failed to compute HashKV: %s", err_text(err));
    if (!mvcc_hash_matches(&hash, recorded->hash))
        return err_set(msg, ERR_CORRUPT,
                       "HashKV at revision %" PRId64
                       " is %u, but the cluster recorded %u in %s",
                       recorded->revision, hash.hash, recorded->hash,
                       backup_name_of(&expected->source).text);
    replay->status.hashes_compared++;
    return 0;
}

int replay_compare_hashes(struct replay *replay, struct errmsg *msg)
{
    const struct mvcc *mvcc = replay->domain.mvcc;
    int err = 0;

    for (size_t i = 0; i < HASH_SLOTS && err == 0; i++) {
        struct backup_hash *hash = &replay->expected[i].hash;

        if (!replay->config.check_hashes || hash->revision <= 0 ||
            hash->revision > mvcc_revision(mvcc) ||
            hash->compact_revision > mvcc_compacted(mvcc))
            continue;
        err = compare_hash(replay, &replay->expected[i], msg);
        hash->revision = 0;
    }
    return err;
}

/* ---- bases ---- */

static int read_manifest(struct replay *replay,
                         const struct backup_chain *chain, size_t hash_slot,
                         struct backup_envelope *manifest, struct errmsg *msg)
{
    int err = backup_get_manifest(replay->config.objects, &chain->base,
                                  manifest, msg);

    if (err == 0)
        replay->expected[hash_slot] =
            (struct expected_hash){manifest->hash, manifest->object};
    return err;
}

/* The manifests of later chains are searched too, because a segment with new
 * recipients can precede the first base that has them. */
int replay_name_recipients(const struct replay *replay, uint32_t keys, int err,
                           struct errmsg *msg)
{
    const struct backup_history *h = replay->config.history;

    for (const struct backup_chain *chain = replay->chain;
         err == ERR_INVALID && keys != 0 && chain < h->chains + h->chain_count;
         chain++) {
        struct backup_envelope manifest;
        struct errmsg unused;

        if (backup_get_manifest(replay->config.objects, &chain->base, &manifest,
                                &unused) < 0)
            break;
        if (manifest.keys == keys)
            return err_wrap(msg, err, "encrypted to %s",
                            manifest.settings.recipients);
    }
    return err;
}

static int compare_with_manifest(struct replay *replay,
                                 const struct backup_envelope *manifest,
                                 struct errmsg *msg)
{
    const struct backup_mark *at = &replay->status.at;

    if (at->revision != manifest->object.revision ||
        replay->term != manifest->term)
        return err_set(msg, ERR_CORRUPT,
                       "index %" PRIu64 " has revision %" PRIu64
                       " and term %" PRIu64 ", which differs from %s",
                       at->index, at->revision, replay->term,
                       backup_name_of(&manifest->object).text);
    return replay_compare_hashes(replay, msg);
}

int replay_open(const struct replay_config *config,
                const struct backup_chain *chain, struct replay **out,
                struct errmsg *msg)
{
    struct replay *replay = mem_zalloc(sizeof(*replay));
    struct backup_mark *at = &replay->status.at;
    struct backup_envelope manifest;
    struct data_path kv_dir = data_path(config->dir, DATA_NAME_STORE);
    int err;

    *replay = (struct replay){.config = *config, .chain = chain};
    *out = replay;
    err = read_manifest(replay, chain, HASH_OF_BASE, &manifest, msg);
    /* The snapshot, and a store that can be a third larger. */
    if (err == 0)
        err = replay_check_space(replay, manifest.plain_size / 3 * 7, msg);
    if (err < 0)
        return err;
    err = replay_load_base(replay, &manifest, kv_dir.text, msg);
    if (err < 0)
        (void)replay_name_recipients(replay, manifest.keys, err, msg);
    else
        err = machine_open(replay, kv_dir.text, msg);
    if (err < 0)
        return err_wrap(msg, err, "%s", backup_name_of(&chain->base).text);
    store_consistent_index(replay->domain.store, &at->index, &replay->term);
    at->revision = (uint64_t)mvcc_revision(replay->domain.mvcc);
    at->time_ms = chain->base.time_ms;
    return compare_with_manifest(replay, &manifest, msg);
}

/* ---- targets ---- */

int replay_run(struct replay *replay, struct backup_target target,
               struct errmsg *msg)
{
    const struct backup_mark *at = &replay->status.at;
    int err = replay_segments(replay, target, msg);

    if (err < 0)
        return err;
    /* The last segment's name may contain a revision whose entry has not been
     * uploaded yet, so the log can end before a planned target. */
    if ((target.kind == BACKUP_TO_REVISION && at->revision < target.value) ||
        (target.kind == BACKUP_TO_INDEX && at->index < target.value))
        return err_set(msg, ERR_NOTFOUND,
                       "the log ends before the target, at revision %" PRIu64
                       " (index %" PRIu64 ")",
                       at->revision, at->index);
    return machine_settle(replay, msg);
}

void replay_observe(struct replay *replay,
                    int (*applied)(void *arg, struct errmsg *msg), void *arg)
{
    replay->applied = applied;
    replay->applied_arg = arg;
}

int replay_to_base(struct replay *replay, const struct backup_chain *next,
                   struct errmsg *msg)
{
    const struct backup_hash *hash = &replay->expected[HASH_OF_NEXT_BASE].hash;
    struct backup_target target = {BACKUP_TO_INDEX, next->base.first};
    struct backup_envelope manifest;
    int err = read_manifest(replay, next, HASH_OF_NEXT_BASE, &manifest, msg);

    if (err == 0)
        err = replay_run(replay, target, msg);
    if (err == 0)
        err = compare_with_manifest(replay, &manifest, msg);
    if (err < 0 || hash->revision <= 0)
        return err;
    target =
        (struct backup_target){BACKUP_TO_REVISION, (uint64_t)hash->revision};
    return replay_segments(replay, target, msg);
}

int replay_to_target(const struct replay_config *config,
                     struct backup_target target, struct replay **out,
                     struct errmsg *msg)
{
    const struct backup_chain *chain;
    int err = backup_plan(config->history, target, &chain, msg);

    *out = NULL;
    if (err < 0)
        return err;
    err = replay_open(config, chain, out, msg);
    return err < 0 ? err : replay_run(*out, target, msg);
}

/* ---- applying the caller's entries to an existing store ---- */

int replay_open_store(const char *kv_dir, struct replay **out, uint64_t *term,
                      struct errmsg *msg)
{
    struct replay *replay = mem_zalloc(sizeof(*replay));
    int err;

    *out = replay;
    replay->config.durable = true;
    err = machine_open(replay, kv_dir, msg);
    if (err < 0)
        return err;
    store_consistent_index(replay->domain.store, &replay->status.at.index,
                           term);
    replay->status.at.revision = (uint64_t)mvcc_revision(replay->domain.mvcc);
    return 0;
}

int replay_apply(struct replay *replay, const struct raft_entry *entry,
                 struct errmsg *msg)
{
    int err = machine_apply(replay, entry, msg);

    replay->status.at.index = entry->index;
    replay->status.at.revision = (uint64_t)mvcc_revision(replay->domain.mvcc);
    replay->status.entries++;
    return err;
}

int replay_flush(struct replay *replay, struct errmsg *msg)
{
    return machine_settle(replay, msg);
}

/* ---- the result ---- */

struct replay_status replay_status(const struct replay *replay)
{
    return replay->status;
}

struct mvcc *replay_mvcc(const struct replay *replay)
{
    return replay->domain.mvcc;
}

struct store *replay_store(const struct replay *replay)
{
    return replay->domain.store;
}

struct auth *replay_auth(const struct replay *replay)
{
    return replay->domain.auth;
}

const struct cluster *replay_cluster(const struct replay *replay)
{
    return replay->domain.cluster;
}

void replay_close(struct replay *replay)
{
    if (replay == NULL)
        return;
    domain_close(&replay->domain);
    free(replay);
}
