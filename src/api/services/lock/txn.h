/* Defines the transactions of locks and elections, which match those of etcd's
 * clients. A claim to a name is a key
 *
 *     <name> "/" <lease in hex, "-" before a negative one>
 *
 * that lives as long as its lease. Of all keys that begin with "<name>/", the
 * one that was created first holds the lock, or leads. Pure: no clock, no I/O.
 */
#ifndef CHORAD_SERVICES_LOCK_TXN_H
#define CHORAD_SERVICES_LOCK_TXN_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "rpc.pb-c.h"

#include <stdbool.h>
#include <stdint.h>

/* Borrows the bytes. */
static inline ProtobufCBinaryData lock_binary(struct bytes b)
{
    return (ProtobufCBinaryData){b.len, (uint8_t *)(uintptr_t)b.data};
}

/* ---- keys and transactions, made in the arena ---------------------------- */

/* Sets [*prefix, *end) to the key range of the claims to the name. */
void lock_range(struct arena *arena, struct bytes name, struct bytes *prefix,
                struct bytes *end);
struct bytes lock_key(struct arena *arena, struct bytes prefix, int64_t lease);

/* The transactions borrow `key` and `value`.
 *
 * Puts the key if it does not exist, or else reads it. */
Etcdserverpb__TxnRequest *lock_txn_claim(struct arena *arena, struct bytes key,
                                         struct bytes value, int64_t lease);
/* These put or delete the key if its create revision is still `rev`. */
Etcdserverpb__TxnRequest *lock_txn_change(struct arena *arena, struct bytes key,
                                          int64_t rev, struct bytes value,
                                          int64_t lease);
Etcdserverpb__TxnRequest *lock_txn_release(struct arena *arena,
                                           struct bytes key, int64_t rev);

/* ---- responses ---- */

/* The result of lock_txn_claim. */
struct lock_claimed {
    Etcdserverpb__ResponseHeader *header;
    bool created;       /* by this transaction */
    int64_t rev;        /* when the key was created */
    struct bytes value; /* its value, unless it was created */
};
/* Decodes the response to lock_txn_claim, or fails with ERR_MALFORMED. */
int lock_read_claimed(struct arena *arena, struct bytes response,
                      struct lock_claimed *claimed);

/* Returns the `succeeded` field of an encoded TxnResponse. */
bool lock_txn_held(struct bytes response);

#endif
