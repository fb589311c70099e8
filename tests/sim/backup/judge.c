/* Judges the restores of a run. Each must have reached its target with the state that the
 * cluster had there, or have failed because of an injected fault or of pruning. It must
 * fail if it needs a damaged object, and name it. Other damage must not affect it. */
#include "backup.h"

#include "checks/rules.h"
#include "chorad/base/check.h"
#include "node/internal.h"
#include "run.h"
#include "system/member.h"

static struct buf restores; /* of struct restore */

void judge_add(const struct restore *restore)
{
    buf_append(&restores, restore, sizeof(*restore));
}

/* ---- failures ---- */

static bool is_failure_justified(const struct restore *r)
{
    /* A segment's name may have the revision of entries that follow it. */
    bool is_beyond_log = r->target.kind == BACKUP_TO_REVISION &&
                         r->reached.index == r->end_index;

    if (r->err == ERR_IO)
        return r->may_meet_faults;
    if (r->err == ERR_NOTFOUND)
        return is_beyond_log || claims_expired(r->base.history, r->base.first);
    return r->err == ERR_CORRUPT && r->names_damaged;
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

/* The revisions of a restored cluster are not recorded, so its leader is the reference. */
static void compare_keys(const struct restore *r)
{
    uint64_t revision = r->reached.revision;

    state_compare(r->keys,
                  rules_have_ended()
                      ? state_read(sim.life->node->domain.mvcc, revision)
                      : state_recorded(revision),
                  revision);
}

/* Hashes with different compacted revisions cover different records. */
static void compare_hash(const struct restore *r)
{
    struct mvcc_hash live;
    int err =
        mvcc_hash_kv(sim.life->node->domain.mvcc, r->hash.hash_rev, &live);

    if (err != ERR_COMPACTED && err != ERR_FUTURE_REV)
        rules_read_ended(sim.life, err);
    SIM_RULE(err < 0 || live.compact_rev != r->hash.compact_rev ||
                 mvcc_hash_matches(&live, r->hash.hash),
             "the hash differs from %u's after a restore to revision %" PRIu64,
             sim.life->slot, r->reached.revision);
}

static void compare_state(void *restore)
{
    compare_keys(restore);
    compare_hash(restore);
}

static void judge_restore(struct restore *r)
{
    static const char *const kinds[] = {"the end", "index", "revision", "time"};
    struct life *member =
        rules_have_ended() ? member_leader() : member_random_life();

    if (r->err < 0) {
        SIM_RULE(is_failure_justified(r), "a restore fails: %s", r->msg.text);
        return;
    }
    SIM_RULE(!r->needs_damaged, "a restore accepts a damaged object");
    SIM_RULE(has_reached_target(r),
             "a restore to %s %" PRIu64 " reaches index %" PRIu64
             " and revision %" PRIu64,
             kinds[r->target.kind], r->target.value, r->reached.index,
             r->reached.revision);
    CHECK(run_task(member, compare_state, r));
}

void judge_restores(void)
{
    struct restore *all = (void *)restores.data;

    for (size_t i = 0; i < restores.len / sizeof(*all); i++)
        judge_restore(&all[i]);
    restores.len = 0;
}
