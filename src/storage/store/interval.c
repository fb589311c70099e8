/* Decides when a batch is due that no caller waits for.
 *
 * Every commit rewrites the path to each changed leaf and syncs the file twice, so a small
 * batch costs the disk many times its size. Unless the interval is configured, small batches
 * are therefore committed only once a second, while writes continue. A batch that grows beyond
 * "small" is due at the end of the current interval, so the memory, the replay after a crash
 * and the error of the estimated size grow by no more than a small batch. */
#include "internal.h"

#include "chorad/base/units.h"
#include <sys/param.h>

#define INTERVAL_NS (100 * NS_PER_MS)
#define SMALL_INTERVAL_NS NS_PER_S
/* The WAL records the commit of an entry only with the next write. Once writes pause, only
 * the store can show a restore from this directory that the last ones are committed. */
#define WRITE_PAUSE_NS (250 * NS_PER_MS)
#define SMALL_BATCH_BYTES ((uint64_t)256 << 10)
/* An operation on a lease takes few bytes, but may change a page of its own. */
#define SMALL_BATCH_OPS 1000

/* Only keys and leases are postponed. A member that restarts without a leader may
 * not know that its last entry is committed, and must then not serve local reads
 * with a permission that was revoked a second earlier. */
static bool is_small_batch(const struct store *store)
{
    const struct ops_count *from = &store->flushed;
    const struct ops_count *to = &store->published;

    return to->bytes - from->bytes < SMALL_BATCH_BYTES &&
           to->seq - from->seq < SMALL_BATCH_OPS && to->others == from->others;
}

void store_interval_update(struct store *store, uint64_t now_ns)
{
    uint64_t configured_ns = store->config.flush_interval_ns;

    if (store->seen_entries != store->published.entries) {
        store->seen_entries = store->published.entries;
        store->seen_ns = now_ns;
    }
    /* The interval starts when the flush thread first finds unflushed writes. */
    if (store->due_ns == 0)
        store->due_ns =
            now_ns + (configured_ns != 0 ? configured_ns : INTERVAL_NS);
    else if (configured_ns == 0 && now_ns >= store->due_ns &&
             now_ns < store->postpone_until_ns &&
             now_ns - store->seen_ns < WRITE_PAUSE_NS && is_small_batch(store))
        store->due_ns = MIN(now_ns + INTERVAL_NS, store->postpone_until_ns);
}

/* The second counts from the previous batch, so a write after a pause is not postponed. */
void store_interval_end(struct store *store, uint64_t now_ns)
{
    store->due_ns = 0;
    store->postpone_until_ns = now_ns + SMALL_INTERVAL_NS;
}
