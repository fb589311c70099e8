/* Judges the restores of a run. Each must have reached its target with the state that the
 * cluster had there, or have failed because of an injected fault or of pruning. */
#include "backup.h"

#include "member.h"
#include "node/internal.h"
#include "rules.h"
#include "run.h"

static struct buf restores; /* of struct restore */
static struct buf damaged;  /* of struct backup_name */

void judge_add(const struct restore *restore)
{
    buf_append(&restores, restore, sizeof(*restore));
}

void judge_note_damage(const struct backup_object *object)
{
    struct backup_name name = backup_name_of(object);

    buf_append(&damaged, &name, sizeof(name));
}

/* ---- failures ---- */

static bool names_damaged_object(const struct errmsg *msg)
{
    const struct backup_name *names = (const void *)damaged.data;

    for (size_t i = 0; i < damaged.len / sizeof(*names); i++)
        if (strstr(msg->text, names[i].text) != NULL)
            return true;
    return false;
}

static bool is_failure_justified(const struct restore *r)
{
    /* A segment's name may have the revision of entries that follow it. */
    bool is_beyond_log = r->target.kind == BACKUP_TO_REVISION &&
                         r->reached.index == r->end_index;

    if (r->err == ERR_IO)
        return r->may_meet_faults;
    if (r->err == ERR_NOTFOUND)
        return is_beyond_log || claims_expired(r->base.history, r->base.first);
    return r->err == ERR_CORRUPT && names_damaged_object(&r->msg);
}

/* ---- targets ---- */

static bool has_reached_target(const struct restore *r)
{
    uint64_t index = r->reached.index;
    uint64_t value = r->target.value;

    switch (r->target.kind) {
    case BACKUP_TO_INDEX:
        return index == value;
    case BACKUP_TO_REVISION:
        return r->reached.revision == value;
    case BACKUP_TO_TIME:
        return index <= timeline_index_max(value) &&
               (!r->has_all_entries || index == r->end_index ||
                index >= timeline_index_min(value));
    default:
        return index == r->end_index;
    }
}

/* ---- states ---- */

static struct history_event recorded_key(unsigned key, uint64_t revision)
{
    struct history_event last = {0};
    size_t count;
    const struct history_event *events = rules_events(&count);

    for (size_t i = 0; i < count && (uint64_t)events[i].rev <= revision; i++)
        if (events[i].key == key)
            last = events[i];
    return last.version > 0 ? last : (struct history_event){0};
}

static void compare_keys(const struct restore *r)
{
    for (unsigned key = 0; key < HISTORY_KEYS; key++) {
        struct history_event want = recorded_key(key, r->reached.revision);
        const struct history_event *got = &r->keys[key];

        SIM_RULE(got->value == want.value && got->lease == want.lease &&
                     got->create_rev == want.create_rev &&
                     got->mod_rev == want.mod_rev &&
                     got->version == want.version,
                 "key %u differs from the cluster's after a restore to "
                 "revision %" PRIu64,
                 key, r->reached.revision);
    }
}

/* Hashes with different compacted revisions cover different records. */
static void compare_hash(void *arg)
{
    const struct restore *r = arg;
    struct mvcc_hash live;
    int err =
        mvcc_hash_kv(sim.life->node->domain.mvcc, r->hash.hash_rev, &live);

    SIM_RULE(err < 0 || live.compact_rev != r->hash.compact_rev ||
                 live.hash == r->hash.hash,
             "the hash differs from %u's after a restore to revision %" PRIu64,
             sim.life->slot, r->reached.revision);
}

static void judge_restore(struct restore *r)
{
    static const char *const kinds[] = {"the end", "index", "revision", "time"};
    struct life *member = member_random_life();

    if (r->err < 0) {
        SIM_RULE(is_failure_justified(r), "a restore fails: %s", r->msg.text);
        return;
    }
    SIM_RULE(has_reached_target(r),
             "a restore to %s %" PRIu64 " reaches index %" PRIu64
             " and revision %" PRIu64,
             kinds[r->target.kind], r->target.value, r->reached.index,
             r->reached.revision);
    compare_keys(r);
    (void)run_task(member, compare_hash, r);
}

void judge_restores(void)
{
    struct restore *all = (void *)restores.data;

    for (size_t i = 0; i < restores.len / sizeof(*all); i++)
        judge_restore(&all[i]);
}
