/* Limits the entries that Raft keeps in memory for members that lag. */
#include "internal.h"

/* Entries beyond `catchup_entries` are freed in steps of at least this many. */
#define COMPACT_STEP 256

/* These limit the bytes of the entries in memory.
 *
 * The only member of a cluster needs few entries: a new member gets a snapshot,
 * and hold.c keeps the entries after it. Other members keep entries for a peer
 * that was briefly down, and followers do so in case they become leader.
 *
 * Freed entries are never read back from the WAL for replication; a member that
 * needs them is sent the whole store. A leader therefore keeps up to
 * LACKING_BYTES while a member lacks them, within a share of its memory.
 *
 * A member that catches up after its startup keeps CATCH_UP_BYTES, which is
 * little more than its backlog (engine/catch_up.c). */
#define ALONE_BYTES ((uint64_t)4 << 20)
#define CLUSTER_BYTES ((uint64_t)64 << 20)
#define LACKING_BYTES ((uint64_t)256 << 20)
#define LACKING_MEMORY_SHARE 4
#define CATCH_UP_BYTES (REPLAY_BACKLOG_BYTES * 3 / 2)

/* Gives Raft a placeholder snapshot for members that need freed entries. send.c
 * sends an image of the store in its place. */
static void set_snapshot(struct snapshotter *snapshotter)
{
    raft_set_snapshot(
        engine_raft(snapshotter->engine),
        raft_snapshot_new(engine_applied(snapshotter->engine),
                          engine_applied_term(snapshotter->engine),
                          engine_conf(snapshotter->engine), NULL));
}

static bool is_alone(const struct raft_conf_state *conf)
{
    return conf->voters.count + conf->voters_outgoing.count +
               conf->learners.count + conf->learners_next.count ==
           1;
}

struct wal_keep snapshotter_log_limits(const struct snapshotter *snapshotter)
{
    const struct cluster *cluster = snapshotter->domain->cluster;
    uint64_t entries = snapshotter->config->flags.catchup_entries;
    size_t members = 0;

    if (cluster != NULL)
        (void)cluster_members(cluster, &members);
    return (struct wal_keep){
        .entries = entries < UINT64_MAX - COMPACT_STEP ? entries + COMPACT_STEP
                                                       : entries,
        .bytes = members > 1 ? CLUSTER_BYTES : ALONE_BYTES,
    };
}

static uint64_t usual_limit_bytes(const struct engine *engine)
{
    if (is_alone(engine_conf(engine)))
        return ALONE_BYTES;
    return engine_lags_since_startup(engine) ? CATCH_UP_BYTES : CLUSTER_BYTES;
}

static uint64_t lacking_limit_bytes(const struct node_config *config)
{
    uint64_t share = config->memory_bytes / LACKING_MEMORY_SHARE;

    if (share == 0 || share > LACKING_BYTES)
        return LACKING_BYTES;
    return share > CLUSTER_BYTES ? share : CLUSTER_BYTES;
}

/* Returns the first entry to keep under the byte limits. */
static uint64_t first_by_bytes(const struct snapshotter *snapshotter)
{
    const struct engine *engine = snapshotter->engine;
    const struct raft *raft = engine_raft(engine);
    uint64_t max = usual_limit_bytes(engine);
    uint64_t first;
    uint64_t lacking;

    if (raft_first_within(raft, max) == raft_first_index(raft))
        return raft_first_index(raft);
    /* Free an eighth of the limit at a time. */
    first = raft_first_within(raft, max - max / 8);
    lacking = snapshotter_first_lacking(snapshotter);
    if (lacking >= first)
        return first;
    first = raft_first_within(raft, lacking_limit_bytes(snapshotter->config));
    return lacking > first ? lacking : first;
}

static uint64_t first_by_count(const struct engine *engine, uint64_t upto,
                               uint64_t keep)
{
    uint64_t first = raft_first_index(engine_raft(engine));

    return upto > keep && upto - keep >= first + COMPACT_STEP ? upto - keep + 1
                                                              : first;
}

void snapshotter_compact_memory(struct snapshotter *snapshotter)
{
    struct engine *engine = snapshotter->engine;
    uint64_t held = snapshotter_hold(snapshotter);
    uint64_t first;

    /* Entries after the flushed index stay in memory, because the next snapshot
     * record needs the term at that index. */
    uint64_t upto = store_flushed_index(snapshotter->domain->store);
    if (upto > engine_applied(engine))
        upto = engine_applied(engine);
    first = first_by_count(engine, upto,
                           snapshotter->config->flags.catchup_entries);
    /* Skip first_by_bytes if `held` decides the result anyway. That function
     * walks the entries beyond the limits, and millions of them can be held for
     * the recipient of a snapshot. */
    if (first <= held) {
        uint64_t by_bytes = first_by_bytes(snapshotter);

        if (first < by_bytes)
            first = by_bytes;
    }
    if (first > upto + 1)
        first = upto + 1;
    if (first > held)
        first = held;
    else if (first > raft_first_index(engine_raft(engine)))
        snapshotter->recipient = RAFT_NONE;
    if (first <= raft_first_index(engine_raft(engine)))
        return;
    set_snapshot(snapshotter);
    (void)raft_compact(engine_raft(engine), first - 1);
}
