/* Keeps one top list for each measure of recent use. The requests that it counts go through the
 * Raft log, so a lock costs little in comparison. */
#include "services/call.h"

#include "services/recent_use.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/lease.h"

#include <pthread.h>
#include <stdlib.h>

#define LARGE_TXN_BYTES ((size_t)64 << 10)

struct recent_use {
    pthread_mutex_t lock;
    struct top_list *lists[RECENT_MEASURES];
    uint64_t seed;
};

struct recent_use *recent_use_open(void)
{
    struct recent_use *use = mem_zalloc(sizeof(*use));

    CHECK(pthread_mutex_init(&use->lock, NULL) == 0);
    for (int i = 0; i < RECENT_MEASURES; i++)
        use->lists[i] = top_list_new();
    use->seed = random_u64();
    return use;
}

void recent_use_close(struct recent_use *use)
{
    for (int i = 0; i < RECENT_MEASURES; i++)
        free(use->lists[i]);
    pthread_mutex_destroy(&use->lock);
    free(use);
}

/* A top list covers a minute of its clock, so a slower clock extends that. Read it under the
 * lock, because a list's time must not go back. */
static uint64_t slowed_clock_ns(enum recent_measure measure)
{
    bool is_grant = measure == RECENT_GRANTS || measure == RECENT_LONG_GRANTS;
    uint64_t minutes = is_grant ? 60 : 10;

    return clock_mono_ns() / minutes;
}

/* Adds the amount to `first`, and with `is_both` also to the measure after it. */
static void add_recent_use(struct rpc_call *call, enum recent_measure first,
                           bool is_both, uint64_t amount)
{
    struct recent_use *use = services_of(call)->recent_use;
    const struct top_amounts amounts = {.of[TOP_BYTES] = amount};
    struct top_name names[2];
    struct auth_who who;
    size_t n = 0;

    /* The address of a client that has disconnected is unknown. */
    if (rpc_connection(call) == NULL)
        return;
    top_name_set(&names[n++], use->seed, HOLDER_ADDRESS,
                 peer_without_port(rpc_peer(call)));
    if (call_identify(call, &who) == 0 && who.len > 0)
        top_name_set(&names[n++], use->seed, HOLDER_USER, auth_name(&who));
    pthread_mutex_lock(&use->lock);
    for (enum recent_measure m = first; m <= first + is_both; m++)
        for (size_t i = 0; i < n; i++)
            top_list_add(use->lists[m], slowed_clock_ns(m), &names[i],
                         &amounts);
    pthread_mutex_unlock(&use->lock);
}

void recent_use_add_grant(struct rpc_call *call, int64_t ttl_s)
{
    add_recent_use(call, RECENT_GRANTS, ttl_s >= LEASE_LONG_TTL_S, 1);
}

void recent_use_add_txn(struct rpc_call *call, bool has_changed_keys)
{
    if (call->request.len >= LARGE_TXN_BYTES)
        add_recent_use(call, RECENT_LARGE_TXN_BYTES, !has_changed_keys,
                       call->request.len);
}

struct top_report recent_use_report(struct recent_use *use,
                                    enum recent_measure measure)
{
    struct top_report report = {0};

    pthread_mutex_lock(&use->lock);
    top_report_add(&report, use->lists[measure], slowed_clock_ns(measure));
    pthread_mutex_unlock(&use->lock);
    return report;
}
