/* Checks permissions before a request handler reads the store; closed.h keeps
 * handlers from bypassing this file. Permissions are checked when access is
 * requested, and can be rechecked during the read. */
#define SERVICES_UNCHECKED_ACCESS
#include "services/access.h"

#include "chorad/base/check.h"

#include <stdlib.h>

struct access_source {
    struct services *services;
    struct mvcc_reader *reader; /* shared by the shard's calls */
};

struct access_source *access_source_open(struct services *services)
{
    struct access_source *source = mem_zalloc(sizeof(*source));

    source->services = services;
    /* This fails only if memory or LMDB's reader slots run out. */
    CHECK(mvcc_reader_open(services->mvcc, &source->reader) == 0);
    return source;
}

void access_source_close(struct access_source *source)
{
    mvcc_reader_close(source->reader);
    free(source);
}

/* ---- permission checks ---- */

/* `rev` is the auth revision before the check. */
static int end_access_check(struct access *access, uint64_t rev, int err)
{
    if (err < 0)
        *access = (struct access){0};
    else
        access->rev = rev;
    return err;
}

int access_ask_range(const struct rpc_call *call, struct bytes key,
                     struct bytes end, struct access *access)
{
    uint64_t rev = auth_revision(services_of(call)->auth);
    struct auth_who who;
    int err = call_identify_for_check(call, &who);

    if (err == 0)
        err = auth_may_read(services_of(call)->auth, &who, key, end);
    return end_access_check(access, rev, err);
}

int access_ask_txn(const struct rpc_call *call,
                   const Etcdserverpb__TxnRequest *req, struct access *access)
{
    uint64_t rev = auth_revision(services_of(call)->auth);
    struct auth_who who;
    int err = call_identify_for_check(call, &who);

    /* As in etcd, an outdated JWT fails even if there is no key to check. */
    if (err == 0 && who.rev != 0 && who.rev < rev)
        err = ERR_AUTH_OLD_REVISION;
    if (err == 0)
        err = request_permit_txn(services_of(call)->auth, NULL, &who, req);
    return end_access_check(access, rev, err);
}

int access_put(const struct rpc_call *call, const Etcdserverpb__PutRequest *req)
{
    struct auth_who who;
    int err = call_identify_for_check(call, &who);

    return err < 0
               ? err
               : request_permit_put(services_of(call)->auth, NULL, &who, req);
}

bool access_all(struct rpc_call *call, struct access *access)
{
    bool may = call_require_root(call);

    *access = (struct access){.source = may ? local_of(call)->source : NULL};
    return may;
}

int access_lease(const struct rpc_call *call, const struct auth_who *who,
                 int64_t id, bool write)
{
    struct services *services = services_of(call);

    return request_permit_lease(services->auth, node_lessor(services->node),
                                who, id, write);
}

int access_keys(const struct rpc_call *call, const struct auth_who *who,
                const struct bytes *keys, size_t n)
{
    struct auth *auth = services_of(call)->auth;
    struct bytes end = {NULL, 0};
    int err = 0;

    if (auth_may_manage(auth, who) == 0)
        return 0;
    for (size_t i = 0; i < n && err == 0; i++)
        err = auth_may_read(auth, who, keys[i], end);
    return err;
}

bool access_revision_changed(const struct access *access)
{
    return access->rev != auth_revision(access->source->services->auth);
}

/* ---- reading ---- */

/* Asserts that the access was granted, so that a handler without a permission
 * check aborts the process on its first read. */
static const struct access_source *opened(const struct access *access)
{
    CHECK(access->source != NULL);
    return access->source;
}

struct mvcc_reader *access_reader(const struct access *access)
{
    return opened(access)->reader;
}

int access_open_reader(const struct access *access, struct mvcc_reader **out)
{
    return mvcc_reader_open(opened(access)->services->mvcc, out);
}

int access_hash(const struct access *access, uint32_t *hash, int64_t *rev)
{
    return mvcc_hash(opened(access)->services->mvcc, hash, rev);
}

int access_hash_kv(const struct access *access, int64_t rev,
                   struct mvcc_hash *out)
{
    return mvcc_hash_kv(opened(access)->services->mvcc, rev, out);
}

int access_open_store(const struct access *access, struct store_reader **out)
{
    return store_reader_open(node_store(opened(access)->services->node), out);
}

int64_t access_count(const struct rpc_call *call,
                     const struct mvcc_range *range, int64_t most)
{
    struct mvcc_range counted = *range;
    struct mvcc_range_result result;

    counted.want = MVCC_COUNT;
    /* At a past revision, keys may have to be counted one by one, so stop
     * early. */
    counted.enough = most;
    if (mvcc_range(local_of(call)->source->reader, &counted, NULL, NULL,
                   &result) < 0)
        return 0;
    return result.count < most ? result.count : most;
}
