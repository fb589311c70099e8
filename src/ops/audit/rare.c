/* Tells the rare changes, which people ask about later, from routine ones.
 *
 * Terms
 *
 *   client  A user on a host. It may have many connections, one after the other.
 *   series  The puts of one key, or its deletes, while no pause of SERIES_PAUSE_MINUTES comes
 *           between them. Leased keys often have a new name each time, so all those that one
 *           client removes in one way, such as by name, by range or by revocation, form
 *           one series.
 *   lock    A leased key that ends in the ID of its lease, as in etcd's clients, or that was put
 *           once and is deleted by a transaction, as in Python's etcd3. It is released by its
 *           name, and alone.
 *
 * A put with a lease is routine, unless the key had none before. So is the release of a lock.
 * Of a series, the first SERIES_RARE changes are rare. So are as many more that come from
 * another connection than the change before, and as many from another client. A heartbeat
 * without a lease thus has at most 15 rare puts, however long it runs.
 *
 * The series are in a set-associative table, and are forgotten when the member stops. */
#include "internal.h"

#include "chorad/base/crc32c.h"
#include "chorad/base/hex.h"
#include "chorad/base/map.h"
#include "chorad/base/units.h"

#include <stdlib.h>

#define SERIES_RARE 5
/* An hourly heartbeat is one series too. */
#define SERIES_PAUSE_MINUTES 90
/* A key with more puts than this continues a series that the member has forgotten. */
#define SERIES_OLD_VERSION 1000
/* With 50,000 series, the chance that any set overflows is 0.3%. */
#define SERIES_SETS 4096
#define SERIES_WAYS 32

/* Checksums of the origin of a change. */
struct series_origin {
    uint16_t client;
    uint16_t connection;
};

struct series_entry {
    uint32_t minute; /* these two are of the last change */
    struct series_origin origin;
    uint8_t
        changes; /* the rare ones, but for those of other clients; 0: unused */
    uint8_t client_changes;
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
    struct series_origin origin;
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
        if (set->entries[way].changes < SERIES_RARE ||
            series_has_ended(&set->entries[way], change->minute))
            break;
    }
    set->tags[way] = tag;
    set->entries[way] = (struct series_entry){0};
    return &set->entries[way];
}

static bool count_rare_change(struct series_entry *entry,
                              struct series_origin origin)
{
    if (entry->changes >= SERIES_RARE &&
        entry->origin.client != origin.client &&
        entry->client_changes < SERIES_RARE) {
        entry->client_changes++;
        return true;
    }
    if (entry->changes >= SERIES_RARE &&
        (entry->changes == 2 * SERIES_RARE ||
         entry->origin.connection == origin.connection))
        return false;
    entry->changes++;
    return true;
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
    if (entry->changes == 0 && change->is_old_key)
        entry->changes = SERIES_RARE - 1;
    else if (series_has_ended(entry, change->minute))
        *entry = (struct series_entry){0};
    is_rare = count_rare_change(entry, change->origin);
    entry->minute = change->minute;
    entry->origin = change->origin;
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

static bool is_leased_heartbeat(const struct mvcc_change *change)
{
    return change->lease != 0 &&
           (change->previous_version == 0 || change->previous_lease != 0);
}

static bool is_lock_release(const struct audit_revision *revision,
                            const struct mvcc_change *change)
{
    return !revision->has_range &&
           ((strcmp(revision->method, "Txn") == 0 &&
             change->previous_version == 1) ||
            ends_in_lease(change->key, change->previous_lease));
}

/* Returns a checksum of the user and the host. */
static uint32_t client_checksum(const struct audit_revision *revision)
{
    const char *port = strrchr(revision->address, ':');

    return crc32c(crc32c(0, revision->user, strlen(revision->user)),
                  revision->address,
                  port != NULL ? (size_t)(port - revision->address) : 0);
}

bool audit_series_add(struct audit_series *series,
                      const struct audit_revision *revision)
{
    uint32_t client = client_checksum(revision);
    struct series_change next = {
        .minute = (uint32_t)(revision->now_ns / (60 * NS_PER_S)),
        .origin = {
            (uint16_t)client,
            (uint16_t)crc32c(0, revision->address, strlen(revision->address))}};
    const struct mvcc_change *released = NULL;
    size_t releases = 0;
    bool is_rare = revision->changes == NULL;

    for (size_t i = 0; revision->changes != NULL && i < revision->n; i++) {
        const struct mvcc_change *change = &revision->changes[i];

        if (change->tombstone && change->previous_lease != 0) {
            released = change;
            releases++;
        } else if (!is_leased_heartbeat(change)) {
            next.hash = map_hash(series->seed + change->tombstone, change->key);
            next.is_old_key = change->previous_version >= SERIES_OLD_VERSION;
            is_rare |= extend_series(series, &next);
        }
    }
    if (released != NULL &&
        (releases > 1 || !is_lock_release(revision, released))) {
        next.hash = map_hash(~series->seed ^ client ^ revision->has_range,
                             bytes_of_string(revision->method));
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
