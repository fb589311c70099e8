/* Keeps in memory the entries that follow a snapshot, for its recipient: during
 * the send, for a while afterwards, and then for as long as the recipient is
 * catching up. */
#include "internal.h"

#include "chorad/base/log.h"

/* The memory that an entry takes beyond its encoded size, rounded up. */
#define ENTRY_OVERHEAD_BYTES 128
/* The lowest result of hold_limit_bytes. It must exceed LACKING_BYTES of
 * log_memory.c, which the log may already hold when a send begins. */
#define HOLD_FLOOR_BYTES ((uint64_t)384 << 20)

uint64_t snapshotter_first_lacking(const struct snapshotter *snapshotter)
{
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t n = raft_progress(engine_raft(snapshotter->engine), progress,
                             RAFT_CONF_CHANGES_MAX);
    uint64_t first = UINT64_MAX;

    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++)
        if (progress[i].match + 1 < first)
            first = progress[i].match + 1;
    return first;
}

/* Returns the first entry that the last recipient lacks while entries stream to it, and
 * UINT64_MAX otherwise. */
static uint64_t first_for_recipient(const struct snapshotter *snapshotter)
{
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t n = raft_progress(engine_raft(snapshotter->engine), progress,
                             RAFT_CONF_CHANGES_MAX);

    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++)
        if (progress[i].id == snapshotter->recipient &&
            progress[i].state == RAFT_PROGRESS_REPLICATE)
            return progress[i].match + 1;
    return UINT64_MAX;
}

/* A larger store takes longer to send and to install, so more entries accumulate. Nothing
 * slows the writes down for the recipient, so the limit must fit in memory. */
static uint64_t hold_limit_bytes(const struct snapshotter *snapshotter)
{
    uint64_t store_bytes = store_size(snapshotter->domain->store).total;
    uint64_t memory_bytes = snapshotter->config->memory_bytes;
    uint64_t bytes =
        store_bytes < memory_bytes / 4 ? store_bytes : memory_bytes / 4;

    if (bytes < HOLD_MIN_BYTES)
        bytes = HOLD_MIN_BYTES;
    if (bytes > memory_bytes / 2)
        bytes = memory_bytes / 2;
    return bytes > HOLD_FLOOR_BYTES ? bytes : HOLD_FLOOR_BYTES;
}

static bool log_exceeds(const struct raft *raft, uint64_t limit_bytes)
{
    uint64_t first = raft_first_index(raft);
    uint64_t overhead =
        (raft_last_index(raft) - first + 1) * ENTRY_OVERHEAD_BYTES;

    return overhead >= limit_bytes ||
           raft_first_within(raft, limit_bytes - overhead) != first;
}

uint64_t snapshotter_hold(struct snapshotter *snapshotter)
{
    uint64_t first = UINT64_MAX;
    uint64_t limit_bytes;

    if (snapshotter_sends_need_log(snapshotter) ||
        snapshotter->hold_until_ns > engine_last_tick_ns(snapshotter->engine))
        first = snapshotter_first_lacking(snapshotter);
    else if (snapshotter->recipient != RAFT_NONE)
        first = first_for_recipient(snapshotter);
    if (first == UINT64_MAX)
        return first;
    /* A recipient that never catches up must not exhaust this member's
     * memory. */
    limit_bytes = hold_limit_bytes(snapshotter);
    if (!log_exceeds(engine_raft(snapshotter->engine), limit_bytes))
        return first;
    log_warn(
        "dropped the entries that were held for the recipient of a snapshot; "
        "it will need another snapshot",
        LOG_U64("limit-bytes", limit_bytes),
        LOG_STR("remedy", "reduce the writes until the member has caught "
                          "up, or give the leader more memory"));
    snapshotter_abandon_sends(snapshotter);
    snapshotter->hold_until_ns = 0;
    snapshotter->recipient = RAFT_NONE;
    return UINT64_MAX;
}
