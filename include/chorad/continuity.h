/* Decides whether a WAL continues a store. Startup and every command that reads both ask
 * here before they apply an entry, copy the two, or call them sound.
 *
 * A WAL continues a store if all of these hold. They are checked in this order.
 *
 *   1. The two come from one cluster. Two clusters can have the same IDs, and the same term
 *      at an index, so three signs are compared, each as far as it is known:
 *        - the WAL's identity file and the store's copy of it are related;
 *        - a freshly restored store has the WAL of a restore with the same origin, and
 *          with the same newest key;
 *        - the store knows the WAL's member, or a member with which the WAL begins.
 *   2. Between the store's last entry and the end of the WAL, the data has changed only by
 *      entries. A restore and a recovery that increases the revision change it without one.
 *   3. The WAL has the store's last entry, at or after its newest snapshot record.
 *
 * A lost store counts as an empty one, which ends at entry 0. */
#ifndef CHORAD_CONTINUITY_H
#define CHORAD_CONTINUITY_H

#include "chorad/cluster.h"
#include "chorad/identity.h"
#include "chorad/wal.h"
#include "chorad/wal_breaks.h"

struct continuity_store {
    const struct identity *identity; /* the store's copy; NULL: it has none */
    struct wal_position applied;
    uint64_t revision;             /* needed only if applied.term is 1 */
    const struct cluster *cluster; /* NULL: the members cannot be read */
    struct store *records; /* read only if applied.term is 1; may be NULL */
};

enum continuity_verdict {
    CONTINUITY_HOLDS,
    /* Rule 1 is broken, or the store is restored and the WAL is not from that restore. */
    CONTINUITY_FOREIGN,
    CONTINUITY_OTHER_RESTORE,
    /* Rule 2 is broken. */
    CONTINUITY_STORE_LACKS_DATA,
    /* Rule 3 is broken, because the store ends before the newest snapshot record, or
     * because the WAL is damaged. The entries that can still be read do continue the store. */
    CONTINUITY_STORE_BEHIND,
    /* Rule 3 is broken, because the WAL is outdated or has lost its tail. */
    CONTINUITY_WAL_BEHIND,
};

struct continuity {
    enum continuity_verdict verdict;
    /* With CONTINUITY_STORE_BEHIND: rule 2 has been checked up to this entry. */
    uint64_t checked_to;
    /* The WAL lacks the store's last entry, although it does not begin after it. This
     * accompanies CONTINUITY_WAL_BEHIND, and can accompany a breach of rule 1. */
    bool lacks_applied_entry;
    struct errmsg reason; /* "" with CONTINUITY_HOLDS */
};

/* `log` is what wal_read or wal_open has found in `wal_dir`, or NULL if that WAL is damaged.
 * Blocks, and changes nothing. An identity file that cannot be read is no sign. */
struct continuity continuity_decide(const struct continuity_store *store,
                                    const char *wal_dir,
                                    const struct wal_contents *log);

/* Returns a checksum of the newest put, which no compaction changes. Returns 0 if there is none,
 * if its key has been deleted, or if the store cannot be read. Reads all flushed keys. */
uint64_t continuity_sum_store(struct store *store);

/* Returns whether the store's file in `kv_dir` is missing or empty. store_open would replace
 * it with a new store, and so hide the loss. */
bool continuity_store_is_lost(const char *kv_dir);

#endif
