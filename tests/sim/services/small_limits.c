/* Replaces the limits of the write path, the services and the state machine. Each group
 * keeps its production values in some runs, so that small limits hide nothing. */
#include "small_limits.h"

#include "api/services/service_limits.h"
#include "chorad/base/fiber.h"
#include "chorad/feed.h"
#include "chorad/grpc.h"
#include "chorad/write_limits.h"
#include "plants/plant.h"
#include "server.h"
#include "storage/mvcc/pin.h"
#include "system/member.h"

static struct write_limits *writes;     /* NULL: the production limits */
static struct service_limits *services; /* the same */
static size_t listed_changes = SIZE_MAX;
static uint64_t pin_stall_ns; /* 0: the production bounds */
static const struct life *overtaken[SIM_SLOTS];
static size_t fiber_slice = SIZE_MAX;
static size_t feed_pending_bytes = FEED_PENDING_MAX;

static void shrink_writes(void)
{
    static struct write_limits w;

    w.window_bytes = sim_between(1, 4096);
    w.batching_clients = sim_between(2, 8);
    w.unapplied_entries = sim_between(2, 50);
    w.unapplied_priority_entries = 2 * w.unapplied_entries;
    w.deferred_bytes = w.window_bytes + sim_below(16384);
    w.inflight_bytes = w.window_bytes + sim_below(16384);
    w.unapplied_bytes = w.inflight_bytes + sim_below(16384);
    w.full_rate_bytes = sim_below(4096);
    w.halving_bytes = sim_between(1, 1024);
    w.hold_proposals_bytes =
        w.full_rate_bytes + w.halving_bytes + sim_between(1, 16384);
    w.drop_appends_bytes = w.hold_proposals_bytes + sim_between(1, 8192);
    w.defrag_hold_bytes = w.hold_proposals_bytes + sim_below(16384);
    writes = &w;
    /* Raft requires that one message fits. */
    if (member_settings.message_bytes > w.inflight_bytes)
        member_settings.message_bytes = w.inflight_bytes;
}

static void shrink_services(void)
{
    static struct service_limits s;

    s.wide_keys = (int64_t)sim_between(1, 20);
    s.wide_visited_keys = (int64_t)sim_between(1, 50);
    s.wide_bytes = (int64_t)sim_between(1, 4096);
    s.sort_alone_keys = (int64_t)sim_between(1, 20);
    s.whole_response_bytes = sim_below(500);
    s.first_chunk_keys = (int64_t)sim_between(1, 3);
    s.chunk_bytes = sim_between(1, 100);
    s.lease_loop_keys = sim_below(3);
    s.lock_shard_keys = sim_between(1, 4);
    s.stream_bytes = RPC_DRAIN_BYTES;
    s.stream_messages = RPC_DRAIN_MESSAGES + sim_below(8);
    s.catch_up_revs = (int64_t)sim_between(1, 20);
    s.catch_up_bytes = sim_between(1, 4096);
    s.near_revs = (int64_t)sim_between(1, 30);
    s.round_watchers = sim_between(1, 6);
    s.fragment_extra_bytes = 0;
    s.large_changes = (uint32_t)sim_between(2, 12);
    s.large_chunk_bytes = sim_between(1, 1024);
    s.prev_bytes = sim_between(1, 4096);
    services = &s;
    listed_changes = s.large_changes;
}

void limits_shrink(void)
{
    if (sim_chance(600))
        shrink_writes();
    if (plant_chance(FOCUS_SMALL_LIMITS, 800))
        shrink_services();
    if (!plant_needs(FOCUS_COMPACTIONS) && sim_chance(200))
        pin_stall_ns = sim_between(1, 500) * SIM_MS;
    if (sim_chance(500))
        fiber_slice = sim_between(1, 20);
    if (sim_chance(400))
        feed_pending_bytes = sim_below(200);
}

void limits_restore_writes(void)
{
    writes = NULL;
}

bool limits_may_break_pins(const struct life *life)
{
    return pin_stall_ns != 0 || server_settings.services.quota_bytes != 0 ||
           overtaken[life->slot] == life;
}

SIM_WRAP(const struct write_limits *, write_limits, void)
{
    return writes != NULL ? writes : __real_write_limits();
}

SIM_WRAP(const struct service_limits *, service_limits, void)
{
    return services != NULL ? services : __real_service_limits();
}

/* In place of MVCC_LISTED_MAX, above which the feed skips a revision. */
SIM_WRAP(const struct mvcc_change *, mvcc_txn_changes, const struct mvcc *mvcc,
         size_t *n)
{
    const struct mvcc_change *changes = __real_mvcc_txn_changes(mvcc, n);

    return *n <= listed_changes ? changes : NULL;
}

SIM_WRAP(int, mvcc_open, struct store *store, const struct mvcc_config *config,
         mvcc_lease_cb lease, void *arg, struct mvcc **out, struct errmsg *msg)
{
    struct mvcc_config small = *config;

    small.pin_stall_ns = pin_stall_ns;
    small.pin_wait_ns = 4 * pin_stall_ns;
    return __real_mvcc_open(store, &small, lease, arg, out, msg);
}

SIM_WRAP(void, mvcc_swap, struct mvcc *mvcc, struct mvcc *with,
         struct store *with_store)
{
    overtaken[sim.life->slot] = sim.life;
    __real_mvcc_swap(mvcc, with, with_store);
}

/* A compaction that a caller awaits gives up on a client after 2 s. */
SIM_WRAP(bool, pin_try_prune, struct mvcc *mvcc, struct pin_wait *wait)
{
    bool is_urgent = wait->is_urgent || store_is_defragmenting(mvcc->store);
    bool prunes = __real_pin_try_prune(mvcc, wait);

    LIST_FOR_EACH (link, &mvcc->pins) {
        const struct mvcc_pin *pin = container_of(link, struct mvcc_pin, link);

        if (prunes && is_urgent && pin->rev < wait->rev &&
            pin->progress_ns + 2 * SIM_S < clock_mono_ns())
            overtaken[sim.life->slot] = sim.life;
    }
    return prunes;
}

SIM_WRAP(void, feed_subscribe, struct feed *feed,
         struct feed_subscriber *subscriber)
{
    __real_feed_subscribe(feed, subscriber);
    subscriber->pending_max = feed_pending_bytes;
}

/* A long request is applied in slices, between which the shards read. */
SIM_WRAP(bool, fiber_step, struct fiber *fiber, size_t slice)
{
    return __real_fiber_step(fiber, slice < fiber_slice ? slice : fiber_slice);
}
