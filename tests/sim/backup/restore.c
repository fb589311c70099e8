/* Runs the real replay in a process of the outside machine, and records its outcome for
 * judge.c. */
#include "backup.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"
#include "keys.h"

static int record_key(void *arg, const struct mvcc_kv *kv)
{
    struct restore *r = arg;
    unsigned key = keys_number(kv->key);
    struct mvcc_fields fields;

    CHECK(key < HISTORY_KEYS);
    CHECK(mvcc_decode(kv->record, &fields) == 0);
    r->keys[key] = (struct history_event){
        .value = keys_value(fields.value),
        .create_rev = fields.create_rev,
        .mod_rev = fields.mod_rev,
        .version = fields.version,
        .lease = fields.lease,
    };
    return 0;
}

static void record_state(struct restore *r, struct mvcc *mvcc)
{
    const struct mvcc_range range = {.key = bytes_of_string(KEYS_PREFIX "0"),
                                     .end = bytes_of_string(KEYS_PREFIX ":"),
                                     .want = MVCC_RECORDS};
    struct mvcc_range_result result;
    struct mvcc_reader *reader;

    CHECK(mvcc_reader_open(mvcc, &reader) == 0);
    CHECK(mvcc_range(reader, &range, record_key, r, &result) == 0);
    mvcc_reader_close(reader);
    CHECK(mvcc_hash_kv(mvcc, 0, &r->hash) == 0);
}

static struct restore new_restore(const struct backup_chain *chain,
                                  struct backup_target target)
{
    return (struct restore){
        .target = target,
        .base = chain->base,
        .end_index = chain->end.index,
        .may_meet_faults = faults_are_active(),
        .has_all_entries = sim.life == auditor,
    };
}

/* Without the recorded hashes, only judge.c can notice a wrong state. */
static struct replay_config new_config(struct objstore *store,
                                       const struct backup_history *history)
{
    struct replay_config config = {
        .objects = store,
        .history = history,
        .identity_file = IDENTITY_FILE,
        .dir = OUTSIDE_DIR "/restore",
        .check_hashes = sim_chance(500),
    };

    CHECK(file_make_dirs(config.dir, NULL) == 0);
    return config;
}

static void finish_restore(struct restore *r, struct replay *replay,
                           const struct replay_config *config)
{
    r->reached = replay_status(replay).at;
    if (r->err == 0)
        record_state(r, replay_mvcc(replay));
    replay_close(replay);
    CHECK(file_remove_tree(config->dir, NULL) == 0);
    sim_say("a restore from base %" PRIu64 " reaches index %" PRIu64 "%s%s",
            r->base.first, r->reached.index, r->err < 0 ? " and fails: " : "",
            r->err < 0 ? r->msg.text : "");
    sim_note(r->hash.hash);
    judge_add(r);
}

int restore_target(struct objstore *store, const struct backup_history *history,
                   struct backup_target target)
{
    const struct backup_chain *chain;
    struct replay_config config;
    struct replay *replay;
    struct restore r;
    int err = backup_plan(history, target, &chain, &r.msg);

    if (err < 0)
        return err;
    r = new_restore(chain, target);
    config = new_config(store, history);
    r.err = replay_to_target(&config, target, &replay, &r.msg);
    finish_restore(&r, replay, &config);
    return 0;
}

static void put_verified_marker(struct objstore *store, const struct restore *r)
{
    const struct backup_envelope marker = {
        .object = {.kind = BACKUP_VERIFIED,
                   .history = r->base.history,
                   .first = r->base.first,
                   .last = r->reached.index,
                   .revision = r->reached.revision,
                   .time_ms = clock_wall_ns() / SIM_MS}};
    struct errmsg msg;

    (void)backup_put(store, &marker, &msg);
}

void restore_verify(struct objstore *store,
                    const struct backup_history *history,
                    const struct backup_chain *chain)
{
    bool reaches_next = chain + 1 < history->chains + history->chain_count &&
                        chain[1].base.first <= chain->end.index;
    const struct backup_target target = {
        BACKUP_TO_INDEX, reaches_next ? chain[1].base.first : chain->end.index};
    struct restore r = new_restore(chain, target);
    struct replay_config config = new_config(store, history);
    struct replay *replay;

    config.check_hashes = true;
    r.err = replay_open(&config, chain, &replay, &r.msg);
    if (r.err == 0)
        r.err = reaches_next ? replay_to_base(replay, chain + 1, &r.msg)
                             : replay_run(replay, target, &r.msg);
    finish_restore(&r, replay, &config);
    if (r.err == 0)
        put_verified_marker(store, &r);
}
