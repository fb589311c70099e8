/* Tells the rare changes, which people ask about later, from routine ones.
 *
 * Terms
 *
 *   series  The puts of one key, or its deletes, while no pause of SERIES_PAUSE_MINUTES comes
 *           between them. Leased keys often have a new name each time, so all those that one
 *           connection deletes form one series.
 *   lock    A leased key that ends in the ID of its lease, as in etcd's clients, or that was put
 *           once and is deleted by a transaction, as in Python's etcd3.
 *
 * A put with a lease is routine, unless the key had none before. So is the release of a lock.
 * Any other change is rare if it is among the first SERIES_FIRST of its series, or among the
 * SERIES_SWITCHES after them that come from another connection than the change before.
 * A heartbeat without a lease thus has at most 10 rare puts, however long it runs.
 *
 * The series are in a set-associative table, and are forgotten when the member stops. */
#include "internal.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/hex.h"
#include "chorad/base/map.h"
#include "chorad/base/units.h"

#include <stdlib.h>

#define SERIES_FIRST 5
#define SERIES_SWITCHES 5
/* An hourly heartbeat is one series too. */
#define SERIES_PAUSE_MINUTES 90
/* A key with more puts than this continues a series that the member has forgotten. */
#define SERIES_OLD_VERSION 1000
/* With 50,000 series, the chance that any set overflows is 0.3%. */
#define SERIES_SETS 4096
#define SERIES_WAYS 32

struct series_entry {
    uint32_t minute; /* of the last change */
    uint16_t connection;
    uint8_t
        changes; /* counts up to SERIES_FIRST + SERIES_SWITCHES; 0: unused */
};

struct series_set {
    uint32_t tags[SERIES_WAYS];
    struct series_entry entries[SERIES_WAYS];
    uint32_t next; /* the way that is considered first for a new series */
};

/* One change, reduced to what its series needs. */
struct series_change {
    uint64_t hash; /* of the series */
    uint32_t minute;
    uint16_t connection;
    bool is_old_key;
};

static bool series_has_ended(const struct series_entry *entry, uint32_t minute)
{
    return entry->changes == 0 || minute - entry->minute > SERIES_PAUSE_MINUTES;
}

/* A new series replaces the others in turn, but spares those that have become routine. So a
 * flood of new keys does not make the heartbeats rare again. */
static struct series_entry *find_series(struct series_set *set,
                                        const struct series_change *change)
{
    uint32_t tag = (uint32_t)(change->hash >> 32);
    uint32_t way = 0;

    for (uint32_t i = 0; i < SERIES_WAYS; i++)
        if (set->tags[i] == tag)
            return &set->entries[i];
    for (uint32_t i = 0; i < SERIES_WAYS; i++) {
        way = set->next++ % SERIES_WAYS;
        if (set->entries[way].changes < SERIES_FIRST ||
            series_has_ended(&set->entries[way], change->minute))
            break;
    }
    set->tags[way] = tag;
    set->entries[way] = (struct series_entry){0};
    return &set->entries[way];
}

/* Returns whether the change is rare. */
static bool extend_series(struct audit_series *series,
                          const struct series_change *change)
{
    struct series_entry *entry;
    bool is_rare;

    if (series->sets == NULL)
        series->sets = mem_zalloc(SERIES_SETS * sizeof(*series->sets));
    entry = find_series(&series->sets[change->hash % SERIES_SETS], change);
    if (series_has_ended(entry, change->minute))
        entry->changes =
            entry->changes == 0 && change->is_old_key ? SERIES_FIRST - 1 : 0;
    is_rare = entry->changes < SERIES_FIRST ||
              (entry->changes < SERIES_FIRST + SERIES_SWITCHES &&
               entry->connection != change->connection);
    entry->changes += is_rare;
    entry->minute = change->minute;
    entry->connection = change->connection;
    return is_rare;
}

static bool ends_in_lease(struct bytes key, int64_t lease)
{
    for (uint64_t rest = (uint64_t)lease; rest != 0; rest >>= 4)
        if (key.len == 0 ||
            hex_digit_value(key.data[--key.len]) != (int)(rest & 15))
            return false;
    return key.len > 0 && key.data[key.len - 1] == '/';
}

static bool is_always_routine(const struct audit_revision *revision,
                              const struct mvcc_change *change)
{
    if (!change->tombstone)
        return change->lease != 0 &&
               (change->previous_version == 0 || change->previous_lease != 0);
    return change->previous_lease != 0 &&
           ((revision->is_txn && change->previous_version == 1) ||
            ends_in_lease(change->key, change->previous_lease));
}

bool audit_series_add(struct audit_series *series,
                      const struct audit_revision *revision)
{
    struct bytes address = bytes_of_string(revision->address);
    struct series_change next = {
        .minute = (uint32_t)(revision->now_ns / (60 * NS_PER_S)),
        .connection = (uint16_t)crc32c(0, address.data, address.len)};
    bool deletes_leased_key = false;
    bool is_rare = revision->changes == NULL;

    for (size_t i = 0; revision->changes != NULL && i < revision->n; i++) {
        const struct mvcc_change *change = &revision->changes[i];

        if (is_always_routine(revision, change))
            continue;
        if (change->tombstone && change->previous_lease != 0) {
            deletes_leased_key = true;
            continue;
        }
        next.hash = map_hash(series->seed + change->tombstone, change->key);
        next.is_old_key = change->previous_version >= SERIES_OLD_VERSION;
        is_rare |= extend_series(series, &next);
    }
    if (deletes_leased_key) {
        next.hash = map_hash(~series->seed, address);
        next.is_old_key = false;
        is_rare |= extend_series(series, &next);
    }
    return is_rare;
}

void audit_series_close(struct audit_series *series)
{
    free(series->sets);
    series->sets = NULL;
}
