/* Defines the lessor's state: a hash table of leases by id, and one of keys by
 * name. */
#ifndef CHORAD_LEASE_INTERNAL_H
#define CHORAD_LEASE_INTERNAL_H

#include "chorad/base/heap.h"
#include "chorad/base/list.h"
#include "chorad/base/map.h"
#include "chorad/base/metrics.h"
#include "chorad/base/queue.h"
#include "chorad/lease.h"

#define LEASE_FOREVER UINT64_MAX

struct lease_item {
    /* The high half of the hash is the key's length, which saves a field. */
    struct map_node by_key;
    struct lease *lease;
    struct list link; /* in the lease's `items` */
    uint8_t key[];
};

struct lease_waiter {
    struct lease_waiter *next;
    lessor_end_cb done;
    void *arg;
};

struct lease {
    struct map_node by_id;
    int64_t id;
    int64_t ttl_s;
    int64_t remaining_s; /* 0: not checkpointed */
    uint32_t item_count; /* 32 bits, like the sub-revisions of its revocation */
    /* Returned by lessor_checkpoints, not yet applied. */
    bool checkpoint_under_way;
    bool is_idle;         /* this primary has neither granted nor renewed it */
    bool has_idle_time;   /* in the last applied countdown */
    uint64_t idle_ms;     /* on a primary: before its promotion */
    uint64_t grant_index; /* or a later one, if it was loaded from the store */
    /* The last applied countdown that is not final. */
    uint64_t countdown_ms;
    uint64_t countdown_term;
    /* The applied index at this primary's last binding countdown; 0 once it is cleared. */
    uint64_t bound_index;
    uint64_t expiry_ns;          /* LEASE_FOREVER while not primary */
    struct heap_node due;        /* key: when lessor_expired next reports it */
    struct heap_node checkpoint; /* key: when the next checkpoint is due */
    struct list items;           /* newest first */
    struct lease_permit *permit; /* cache of lessor_permit_keys, or NULL */
    struct lease_waiter *waiters;
};

struct lessor {
    struct store *store;
    int64_t min_ttl_s;
    bool primary;
    uint64_t promoted_ns;
    uint64_t horizon_ns; /* leases that end by then have expired */

    uint64_t seed; /* of both tables */
    struct map leases;
    struct map items;
    struct heap due;
    bool checkpointing;
    struct heap checkpoints;

    struct metric *present;
    struct metric *granted;
    struct metric *revoked;
    struct metric *renewed;
    struct metric_histogram *ttls;
};

static inline struct lease_item *item_at(const struct list *link)
{
    return container_of(link, struct lease_item, link);
}

static inline struct bytes item_key(const struct lease_item *item)
{
    return bytes_of(item->key, (size_t)(item->by_key.hash >> 32));
}

/* table.c */
struct lease *lease_find(const struct lessor *lessor, int64_t id);
void lease_insert(struct lessor *lessor, struct lease *lease);
void lease_take_out(struct lessor *lessor, struct lease *lease);
struct lease_item *item_find(const struct lessor *lessor, struct bytes key);
void item_attach(struct lessor *lessor, struct lease *lease, struct bytes key);
void item_detach(struct lessor *lessor, struct lease_item *item);

/* Returns the next lease in table order, or NULL at the end. Start with NULL. The
 * table must not change during the iteration. */
struct lease *lease_next(const struct lessor *lessor,
                         const struct lease *lease);

/* keys.c: updates the lease's permission cache before `item` is detached. */
void permit_leave_out(struct lease *lease, const struct lease_item *item);

/* countdown.c: returns the idle time at the horizon, or 0 if the lease is not idle. */
uint64_t lease_idle_ms(const struct lessor *lessor, const struct lease *lease);

/* checkpoint.c: schedules the next checkpoint, after a new expiry or a checkpoint. */
void checkpoint_schedule(struct lessor *lessor, struct lease *lease,
                         uint64_t now_ns);

#endif
