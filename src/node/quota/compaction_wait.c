/* Makes a replay wait for its compactions near the quota. */
#include "internal.h"

static int64_t end_empty_job(void *arg, struct store_txn *txn)
{
    (void)arg;
    (void)txn;
    return -1;
}

/* The store grows if a replay applies writes faster than its compactions free
 * space. Near the quota, the replay therefore waits for an empty job, which
 * follows the flush and all queued compactions. Otherwise it does not wait for
 * compactions, which can take long and would delay the startup. */
bool quota_await_compactions(struct quota *quota,
                             void (*done)(void *arg, int err), void *arg)
{
    const struct domain *domain = quota->domain;

    if (!quota->engine->replay.active ||
        mvcc_pruned(domain->mvcc) >= mvcc_compacted(domain->mvcc) ||
        quota_has_room(domain, 4 * REPLAY_BACKLOG_BYTES))
        return false;
    store_unthrottle_check(domain->store);
    store_job(domain->store, end_empty_job, done, arg);
    return true;
}
