/* Defines the state that the files for the limits share.
 *
 * Locks are taken in this order: the metrics registry, the table, the tracked folders, and then
 * the roles or the index. */
#ifndef CHORAD_SPACE_INTERNAL_H
#define CHORAD_SPACE_INTERNAL_H

#include "chorad/base/units.h"
#include "limit_table.h"

#include <pthread.h>

/* For this long, a refused write counts as recent. The alert ChoradSpaceLimit has the same period. */
#define REFUSAL_RECENT_NS (600 * NS_PER_S)

/* A folder that was nearly full at a put, or has refused one. Only these folders have metrics. */
#define TRACKED_FOLDERS_MAX 100
#define TRACKED_NAME_MAX 512
struct tracked_folder {
    uint8_t name[TRACKED_NAME_MAX];
    size_t name_len; /* 0: the slot is unused */
    size_t prefix_len;
    uint64_t seen_ns;
    struct refusal_record refusals;
};

struct space_limits {
    struct auth *auth;
    struct mvcc *mvcc;
    pthread_rwlock_t lock; /* guards the table */
    struct limit_table table;
    _Atomic uint64_t auth_rev; /* the table is at least this new */
    atomic_bool exist;
    _Atomic uint64_t log_due_ns;
    pthread_mutex_t tracked_lock;
    struct tracked_folder tracked[TRACKED_FOLDERS_MAX];
};

/* Returns the usage from which a limit is nearly full. It is at least 1. */
static inline uint64_t nearly_full_bytes(uint64_t limit_bytes)
{
    return limit_bytes > 0 ? limit_bytes - limit_bytes / 10 : 1;
}

static inline struct limited_folder folder_of_slot(
    const struct tracked_folder *slot)
{
    return (struct limited_folder){bytes_of(slot->name, slot->name_len),
                                   slot->prefix_len};
}

/* limits.c: takes `lock` for reading, after any rebuild of the table. */
void space_limits_lock_table(struct space_limits *limits);

/* refusal.c */
bool refusal_is_recent(const struct refusal_record *refusals, uint64_t now_ns);

/* limit_list.c: lists all limits, but of the inherited ones only those of tracked folders. It
 * makes no search, so any thread may call it. */
void space_limits_list_tracked(struct space_limits *limits,
                               struct space_limit_list *list);

/* limit_metrics.c */
void space_limits_export(struct space_limits *limits);

#endif
