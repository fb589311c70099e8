/* Declares the lessor, which manages leases, their keys and their expiry. Only the loop
 * thread may use it. The caller passes the time, in monotonic nanoseconds.
 *
 * Only the leader's lessor is primary, and only a primary expires leases. On other
 * members a lease lasts until its revocation arrives through the Raft log. A lease has
 * expired once the *horizon*, which the caller advances, has reached its end.
 *
 * Invariants
 *
 * 1. A primary has scheduled the expiry of every lease, and any other lessor of none.
 * 2. No lease is reported as expired before its expiry.
 * 3. A lease's key count equals the number of keys that are attached to it. */
#ifndef CHORAD_LEASE_H
#define CHORAD_LEASE_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/store.h"
#include <stdbool.h>
#include <stdint.h>

struct lessor;

/* The longest TTL that is granted, in seconds (source: etcd's lessor). */
#define LEASE_TTL_MAX INT64_C(9000000000)

/* Loads the lease bucket. TTLs below `min_ttl_s` are raised to it. The store must
 * outlive the lessor. */
int lessor_open(struct store *store, int64_t min_ttl_s, struct lessor **out,
                struct errmsg *msg);
void lessor_close(struct lessor *lessor);
/* Directs later writes to `store`. */
void lessor_use_store(struct lessor *lessor, struct store *store);

/* ---- changes from the Raft log ---- */

/* Creates and stores a lease, and sets *granted_s to its TTL. ERR_LEASE_NOT_FOUND for
 * id 0, ERR_LEASE_TTL, ERR_LEASE_EXISTS. */
int lessor_grant(struct lessor *lessor, int64_t id, int64_t ttl_s,
                 uint64_t now_ns, int64_t *granted_s);

/* Copies the lease's keys, in no order, to the arena. ERR_LEASE_NOT_FOUND. */
int lessor_keys(const struct lessor *lessor, int64_t id, struct arena *arena,
                struct bytes **keys, size_t *n);
/* Sorts the result of lessor_keys in byte order. Any thread. */
void lease_sort_keys(struct bytes *keys, size_t n);

typedef void (*lessor_take_cb)(void *arg, const struct bytes *keys, size_t n);

/* Passes the lease's keys to `take` in byte order, in batches, and detaches each batch
 * afterwards. ERR_LEASE_NOT_FOUND. This and the next two functions call fiber_spend; keys
 * must not be attached or detached while one of them is suspended. */
int lessor_take_keys(struct lessor *lessor, int64_t id, lessor_take_cb take,
                     void *arg);

/* Visits the lease's keys in no order. A nonzero result of `visit` ends the iteration
 * and is returned. ERR_LEASE_NOT_FOUND. */
int lessor_each_key(const struct lessor *lessor, int64_t id,
                    int (*visit)(void *arg, struct bytes key), void *arg);

/* As lessor_each_key, for checking a user's permission on each key. The lease caches
 * the last user and auth revision for which all visits returned 0. A call with the same
 * pair visits only the keys attached since. */
int lessor_permit_keys(const struct lessor *lessor, int64_t id,
                       struct bytes name, uint64_t auth_rev,
                       int (*visit)(void *arg, struct bytes key), void *arg);

/* Deletes the lease, detaches its keys, and completes waiting renewals.
 * ERR_LEASE_NOT_FOUND. */
int lessor_revoke(struct lessor *lessor, int64_t id);

/* Records a checkpoint: the remaining TTL that the leader reported. 0 clears it. With
 * `persist` it survives a restart. */
void lessor_checkpoint(struct lessor *lessor, int64_t id, int64_t remaining_s,
                       bool persist, uint64_t now_ns);

bool lessor_has(const struct lessor *lessor, int64_t id);
size_t lessor_count(const struct lessor *lessor);
/* Returns the number of attached keys; 0 for an unknown lease. */
size_t lessor_key_count(const struct lessor *lessor, int64_t id);

/* Attaches the key to this lease and detaches it from any other; id 0 only
 * detaches. Attaching to an unknown lease only detaches. */
void lessor_attach(struct lessor *lessor, int64_t id, struct bytes key);

/* ---- expiry: the primary only ---- */

/* Makes the lessor primary. Every lease gets its full or checkpointed TTL plus
 * `extend_ns`. */
void lessor_promote(struct lessor *lessor, uint64_t now_ns, uint64_t extend_ns);
/* Ends the primary role: leases stop expiring, and waiting renewals get
 * ERR_NOT_LEADER. */
void lessor_demote(struct lessor *lessor);
bool lessor_is_primary(const struct lessor *lessor);

/* Renews a lease, never shortening it, and sets *ttl_s to its TTL. The caller must also
 * clear any checkpoint and countdown through the Raft log. ERR_LEASE_NOT_FOUND, ERR_NOT_LEADER;
 * ERR_AGAIN: the lease has expired but is not revoked yet, see lessor_await_end. */
int lessor_renew(struct lessor *lessor, int64_t id, uint64_t now_ns,
                 int64_t *ttl_s);

/* Gives the lease its full TTL but keeps its checkpoint, for a renewal that is not
 * acknowledged yet. If the lease has expired and is not reported yet, lessor_expired
 * reports it first: the renewals of a stream wait until it is revoked. */
void lessor_extend(struct lessor *lessor, int64_t id, uint64_t now_ns);

/* Reports the outcome for an expired lease: ERR_LEASE_NOT_FOUND once it is revoked, or
 * ERR_NOT_LEADER if the lessor is demoted first. */
typedef void (*lessor_end_cb)(void *arg, int err);
/* Calls `done` when the lease, which must exist, is revoked or the lessor is
 * demoted. */
void lessor_await_end(struct lessor *lessor, int64_t id, lessor_end_cb done,
                      void *arg);
/* Cancels the lessor_await_end calls with this `arg`, without calling `done`. */
void lessor_await_cancel(struct lessor *lessor, int64_t id, void *arg);

/* Advances the horizon. An earlier time than before has no effect. */
void lessor_expire_until(struct lessor *lessor, uint64_t horizon_ns);
/* Copies at most `max` ids of expired leases, and returns their number. A lease that is
 * not revoked is reported again after 3 s. */
size_t lessor_expired(struct lessor *lessor, int64_t *ids, size_t max);
/* Returns the time at which lessor_expired next reports a lease; UINT64_MAX if none is
 * scheduled. */
uint64_t lessor_next_expiry(const struct lessor *lessor);

/* ---- checkpoints: the primary only ---- */

/* Enables periodic checkpoints of the remaining TTL of long leases, so that a new
 * primary does not restart them at their full TTL. Call it before lessor_promote. */
void lessor_enable_checkpoints(struct lessor *lessor);

struct lease_checkpoint {
    int64_t id;
    int64_t remaining_s;
};
/* Copies at most `max` checkpoints that are due, for the caller to propose, and returns
 * their number. A lease is due at most once per interval. */
size_t lessor_checkpoints(struct lessor *lessor, uint64_t now_ns,
                          struct lease_checkpoint *out, size_t max);
/* Returns whether the lease has a checkpoint, applied or only returned by
 * lessor_checkpoints. A renewal must first clear it through the Raft log. */
bool lessor_is_checkpointed(const struct lessor *lessor, int64_t id);

/* ---- countdowns ---- */

/* A countdown passes a lease's time through the Raft log to the leader of the very next
 * term; any leader in between may have renewed the lease. Unlike a checkpoint, it is never
 * stored, and etcd and older members ignore it. A lease is *idle* if the leader has neither
 * granted nor renewed it. There are three kinds:
 *
 *   final    From a former leader, which acknowledges no more renewals. It shortens the
 *            lease if that is still idle.
 *   binding  From a leader, for a lease that has been idle for its TTL. That leader must
 *            clear it through the log before it acknowledges a renewal.
 *   hint     Has only the idle time, which later leaders add to. It shortens nothing, so
 *            renewals need not clear it. */
struct lease_countdown {
    int64_t id;
    uint64_t remaining_ms; /* 0: a hint, which clears a binding countdown */
    uint64_t idle_ms;      /* over all terms */
};

/* What the countdowns of one log entry share. */
struct countdown_entry {
    uint64_t term;
    uint64_t applied; /* the proposer's applied index when it measured */
    /* Of final countdowns: the term that the proposer led. Otherwise 0. */
    uint64_t final_term;
};

/* Records the index of the entry that has granted the lease, which must exist. */
void lessor_set_grant_index(struct lessor *lessor, int64_t id, uint64_t index);
void lessor_apply_countdown(struct lessor *lessor,
                            struct lease_countdown countdown,
                            const struct countdown_entry *entry,
                            uint64_t now_ns);
/* Call it right after lessor_promote in `term`. Shortens the leases that have a binding
 * countdown of the term before, and returns their number. */
size_t lessor_resume_countdowns(struct lessor *lessor, uint64_t term,
                                uint64_t now_ns);
/* Visits the countdowns for the primary to propose, measured at the horizon. After final
 * ones, the caller must demote the lessor. */
void lessor_measure_countdowns(
    struct lessor *lessor, const struct countdown_entry *entry,
    void (*visit)(void *arg, struct lease_countdown countdown), void *arg);
/* Returns whether this primary has measured a binding countdown that is not cleared yet. */
bool lessor_has_countdown(const struct lessor *lessor, int64_t id);

/* ---- queries ---- */

struct lease_info {
    int64_t id;
    int64_t granted_s;
    int64_t remaining_ns; /* INT64_MAX unless the lessor is primary */
};
/* Returns a lease's granted and remaining TTL. ERR_LEASE_NOT_FOUND. */
int lessor_info(const struct lessor *lessor, int64_t id, uint64_t now_ns,
                struct lease_info *info);

/* A lease with at least this TTL outlasts a careless client by so much that such leases pile up. */
#define LEASE_LONG_TTL_S 600
struct keyless_leases {
    uint64_t all;
    uint64_t with_long_ttl;
};
/* Counts the leases that have no key. Above 20,000 leases, it extrapolates from that many. */
struct keyless_leases lessor_count_keyless(const struct lessor *lessor);

struct lease_end {
    int64_t id;
    uint64_t expiry_ns;
};
/* Copies all leases, in no order, to the arena. */
void lessor_list(const struct lessor *lessor, struct arena *arena,
                 struct lease_end **leases, size_t *n);
/* Sorts by expiry, then by id. Any thread. */
void lease_sort(struct lease_end *leases, size_t n);

#endif
