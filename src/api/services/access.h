/* Provides the services' only path to the store's content. A reader requires an
 * access, and an access is granted only to a caller that may read the requested
 * range.
 *
 *   access_range, access_txn, access_all --err--> denied
 *        \--0--> struct access --> access_reader and the others below
 *
 * closed.h blocks the other paths. A handler without an access can read only public
 * state: revisions, members and health. */
#ifndef CHORAD_SERVICES_ACCESS_H
#define CHORAD_SERVICES_ACCESS_H

#include "services/call.h"

struct access_source;

/* A granted permission to read. Zeroed memory grants nothing, and only the functions
 * below fill it in. It is usable on any thread while its shard exists, but the
 * permission may be revoked earlier; see access_is_stale, and for long calls access_guard.h. */
struct access {
    const struct access_source *source;
    uint64_t rev; /* auth revision when granted; 0: auth was disabled */
};

/* ---- permission checks ---- */

/* These return 0, ERR_AUTH_TOKEN, ERR_USER_EMPTY, ERR_AUTH_OLD_REVISION or
 * ERR_PERMISSION_DENIED. An error zeroes the access. Any thread. */

int access_ask_range(const struct rpc_call *call, struct bytes key,
                     struct bytes end, struct access *access);
int access_ask_txn(const struct rpc_call *call,
                   const Etcdserverpb__TxnRequest *req, struct access *access);

/* Requests access to [key, end), with `end` as in a RangeRequest. While auth is
 * disabled, this costs one atomic load. */
static inline int access_range(const struct rpc_call *call, struct bytes key,
                               struct bytes end, struct access *access)
{
    *access = (struct access){.source = local_of(call)->source};
    return call_auth_on(call) ? access_ask_range(call, key, end, access) : 0;
}

/* Requests access for a transaction, except to the keys of a put's lease. */
static inline int access_txn(const struct rpc_call *call,
                             const Etcdserverpb__TxnRequest *req,
                             struct access *access)
{
    *access = (struct access){.source = local_of(call)->source};
    return call_auth_on(call) ? access_ask_txn(call, req, access) : 0;
}

/* Checks that the caller may make the put, except for the keys of its lease. */
int access_put(const struct rpc_call *call,
               const Etcdserverpb__PutRequest *req);

/* Requests access to everything, which requires root. False: the call has been
 * failed. */
bool access_all(struct rpc_call *call, struct access *access);

/* Checks that `who`, identified when the request arrived, may read the keys of a
 * lease, or with `write` keep it alive. Runs on the main loop, which owns the
 * leases. */
int access_lease(const struct rpc_call *call, const struct auth_who *who,
                 int64_t id, bool write);
/* Checks that `who` may read all of these keys. Any thread. */
int access_keys(const struct rpc_call *call, const struct auth_who *who,
                const struct bytes *keys, size_t n);

/* Returns whether the auth revision has changed since the access was granted. Call
 * access_is_stale after the read, and request the access again if it is. */
bool access_revision_changed(const struct access *access);
static inline bool access_is_stale(const struct access *access)
{
    return access->rev != 0 && access_revision_changed(access);
}

/* ---- reading ---- */

/* Returns the shard's reader, for the shard's thread only. All calls share it, so
 * code that keeps the pointer must check permissions for each call that it serves. */
struct mvcc_reader *access_reader(const struct access *access);
/* Opens a separate reader, for another thread or a long read. The caller closes it
 * with mvcc_reader_close. */
int access_open_reader(const struct access *access, struct mvcc_reader **out);

/* Responds with `out` and then `rest`, and consumes both. `access` is NULL for a write,
 * whose permissions were checked when it was applied. Shard thread only. */
void access_reply_remainder(struct rpc_call *call, const struct access *access,
                            struct buf *out, struct query_remainder *rest);

/* These require access_all, and run on worker threads; see mvcc.h and store.h. */
int access_hash(const struct access *access, uint32_t *hash, int64_t *rev);
int access_hash_kv(const struct access *access, int64_t rev,
                   struct mvcc_hash *out);
int access_open_store(const struct access *access, struct store_reader **out);

/* Returns the number of keys in the range, capped at `most`, without a permission
 * check. Use it only to choose the thread for a read, and never disclose it to a
 * client. Shard thread only. */
int64_t access_count(const struct rpc_call *call,
                     const struct mvcc_range *range, int64_t most);

/* ---- a shard's source ---- */

struct access_source *access_source_open(struct services *services);
void access_source_close(struct access_source *source);

#endif
