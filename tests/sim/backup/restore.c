/* Runs the real replay in a process of the outside machine, and records its outcome for
 * judge.c. */
#include "backup.h"

#include "chorad/base/check.h"
#include "chorad/base/file.h"

static void record_state(struct restore *r, struct mvcc *mvcc)
{
    r->keys = state_read(mvcc, 0);
    CHECK(mvcc_hash_kv(mvcc, 0, &r->hash) == 0);
}

static bool is_of_base(const struct backup_object *base,
                       const struct backup_object *object)
{
    return object->first == base->first && object->revision == base->revision &&
           object->time_ms == base->time_ms;
}

bool restore_needs(const struct backup_object *base, uint64_t index,
                   const struct backup_object *object)
{
    if (object->kind == BACKUP_SEGMENT)
        return object->last > base->first && object->first <= index;
    return (object->kind == BACKUP_BASE || object->kind == BACKUP_MANIFEST) &&
           is_of_base(base, object);
}

/* A restore that fails before its target also needed the next entry. */
static uint64_t last_needed_index(const struct restore *r)
{
    bool is_at_target = r->err == 0 ||
                        (r->target.kind == BACKUP_TO_INDEX &&
                         r->reached.index >= r->target.value) ||
                        (r->target.kind == BACKUP_TO_REVISION &&
                         r->reached.revision >= r->target.value);

    return r->reached.index + !is_at_target;
}

static void record_damage(struct restore *r, const struct backup_history *h)
{
    for (const struct backup_object *o = h->objects;
         o < h->objects + h->object_count; o++) {
        bool is_needed =
            restore_needs(&r->base, last_needed_index(r), o) ||
            (o->kind == BACKUP_MANIFEST && is_of_base(&r->next_base, o));

        if (!is_needed || !losses_is_damaged(o))
            continue;
        r->needs_damaged = true;
        r->names_damaged |= strstr(r->msg.text, backup_name_of(o).text) != NULL;
    }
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

static int open_another_store(void *arg, struct objstore **out,
                              struct errmsg *msg)
{
    (void)arg;
    (void)msg;
    *out = backup_store_open();
    return 0;
}

/* Without the recorded hashes, only judge.c can notice a wrong state. */
static struct replay_config new_config(struct objstore *store,
                                       const struct backup_history *history)
{
    static const char *const keys[] = {IDENTITY_FILE, NULL};
    struct replay_config config = {
        .objects = store,
        .open_objects = open_another_store,
        .history = history,
        .identity_files = keys,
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
    record_damage(r, config->history);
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

/* Whether a pruning may have missed the marker that has just been stored. This needs a new
 * listing: a member with a slow clock uploads bases that are already old. */
static bool is_marker_late(struct objstore *store,
                           const struct backup_object *base)
{
    struct backup_catalog catalog = {0};
    const struct backup_history *listed = NULL;
    struct errmsg msg;
    bool is_late = true;

    faults_spare(sim.life);
    if (backup_list(store, "", &catalog, &msg) == 0)
        listed = backup_catalog_find(&catalog, base->history);
    faults_spare(NULL);
    if (listed != NULL) {
        struct backup_history h = *listed;

        /* The listing has no retention if the newest manifest is damaged. */
        h.settings.retention_ms =
            backup_retention_ms(backup_config.retention_ns);
        is_late =
            backup_chain_is_expiring(&h, base->first, timeline_latest_ms());
    }
    backup_catalog_close(&catalog);
    return is_late;
}

static void put_verified_marker(struct objstore *store,
                                const struct backup_history *history,
                                const struct restore *r)
{
    const struct backup_envelope marker = {
        .object = {.kind = BACKUP_VERIFIED,
                   .history = r->base.history,
                   .first = r->base.first,
                   .last = r->reached.index,
                   .revision = r->reached.revision,
                   .time_ms = clock_wall_ns() / SIM_MS}};
    struct errmsg msg;

    if (backup_chain_is_expiring(history, r->base.first, marker.object.time_ms))
        return;
    claims_set_late_verification(&r->base, true);
    (void)backup_put(store, &marker, &msg);
    if (backup_config.retention_ns == 0 || !is_marker_late(store, &r->base))
        claims_set_late_verification(&r->base, false);
}

static void ask_for_base(struct objstore *store, const struct backup_history *h,
                         const struct restore *r)
{
    struct errmsg msg;

    if (backup_mark_needs_base(store, &r->base, r->end_index, true, &msg) < 0)
        return;
    for (const struct backup_object *o = h->objects;
         o < h->objects + h->object_count; o++)
        if (restore_needs(&r->base, r->end_index, o))
            losses_note_evident(o);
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
    if (reaches_next)
        r.next_base = chain[1].base;
    r.err = replay_open(&config, chain, &replay, &r.msg);
    if (r.err == 0)
        r.err = reaches_next ? replay_to_base(replay, chain + 1, &r.msg)
                             : replay_run(replay, target, &r.msg);
    finish_restore(&r, replay, &config);
    if (r.err == 0)
        put_verified_marker(store, history, &r);
    else if (r.err == ERR_CORRUPT && chain == backup_newest_chain(history))
        ask_for_base(store, history, &r);
}
