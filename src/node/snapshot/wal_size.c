/* Decides when the WAL's size calls for a snapshot record, and at which index.
 *
 * --snapshot-count alone lets large entries fill the disk. A record is therefore also due
 * whenever it would release a segment. Startup reads no entry before the newest record, so
 * this record trails the applied index by the entries that a startup keeps for members that
 * lag. The decision depends only on the segments and the log, so a restart forgets nothing. */
#include "internal.h"

#include "chorad/base/rare.h"

/* With the files that precede a purge, this is the 1 GB that docs/sizing.md asks for. */
#define TRIAL_SEGMENTS_MAX 12

/* Returns the newest applied entry that a startup would not keep in memory, or that this
 * member has already freed. */
static uint64_t last_unkept_entry(const struct snapshotter *snapshotter)
{
    struct wal_keep keep = snapshotter_log_limits(snapshotter);
    uint64_t applied = engine_applied(snapshotter->engine);
    uint64_t index =
        raft_first_within(engine_raft(snapshotter->engine), keep.bytes) - 1;

    if (index >= applied)
        return applied;
    return applied - index > keep.entries ? applied - keep.entries : index;
}

uint64_t snapshotter_trailing_index(const struct snapshotter *snapshotter)
{
    const struct raft *raft = engine_raft(snapshotter->engine);
    uint64_t index = last_unkept_entry(snapshotter);

    if (index < snapshotter->members->conf_index)
        index = snapshotter->members->conf_index;
    /* The record carries the current configuration, so it must not precede a
     * change. conf_index omits those that were applied before startup. */
    for (uint64_t at = engine_applied(snapshotter->engine); at > index; at--) {
        const struct raft_entry *entry = raft_entry_at(raft, at);

        if (entry == NULL || entry->type != RAFT_ENTRY_NORMAL) {
            MARK_RARE("snapshot: configuration change limits the trail");
            return at;
        }
    }
    return index;
}

/* A record can end etcd's return to an imported directory, but a full disk would stop the member. */
static bool spares_trial(struct snapshotter *snapshotter)
{
    return atomic_load(&snapshotter->etcd_return.is_possible) &&
           wal_unreleased_segments(engine_wal(snapshotter->engine)) <=
               TRIAL_SEGMENTS_MAX;
}

bool snapshotter_wal_is_large(struct snapshotter *snapshotter)
{
    const struct engine *engine = snapshotter->engine;
    uint64_t freed = raft_first_index(engine_raft(engine)) - 1;
    uint64_t releasing =
        wal_next_release(engine_wal(engine), snapshotter->config->max_wals);

    /* A recovery writes a record without releasing the segments before it. */
    if (releasing <= snapshotter->index)
        releasing = snapshotter->index + 1;
    /* A replay of entries that are not in memory lacks the term for a record. */
    if (engine_applied(engine) < releasing || engine_applied(engine) < freed ||
        spares_trial(snapshotter))
        return false;
    if (freed >= releasing)
        return true;
    /* last_unkept_entry walks the entries that are held for other members, and
     * there can be millions, so it runs once per tick. */
    if (snapshotter->sized_ns == engine_last_tick_ns(engine))
        return false;
    snapshotter->sized_ns = engine_last_tick_ns(engine);
    return last_unkept_entry(snapshotter) >= releasing;
}
