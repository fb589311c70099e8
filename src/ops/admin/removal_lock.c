/* Serializes removals and restarts, because two that are each safe can break the quorum
 * together. The lock is a lease with a fixed ID: it needs no permission on a key, works on
 * etcd, and expires if its holder is killed. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "rpc_lease.pb-c.h"

#include <inttypes.h>

#define LOCK_LEASE_ID INT64_C(0x63686f7261640001) /* the bytes "chorad", 0, 1 */
/* Up to its maximum, the lease's TTL covers the timeouts of this many calls:
 * the grant, a leadership transfer, a member list and the removal. */
#define LOCK_CALLS 4
#define LOCK_TTL_MAX_S 60

int admin_lock_voters(struct admin *admin, uint64_t *until_ns,
                      struct errmsg *msg)
{
    Etcdserverpb__LeaseGrantRequest request =
        ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    int64_t ttl_s =
        LOCK_CALLS * ((admin->config.timeout_ns - 1) / (int64_t)NS_PER_S + 1);
    uint64_t start_ns = clock_mono_ns();
    int err;

    request.id = LOCK_LEASE_ID;
    request.ttl = ttl_s < LOCK_TTL_MAX_S ? ttl_s : LOCK_TTL_MAX_S;
    err = admin_change(admin, "Lease/LeaseGrant", &request.base, 0, msg);
    *until_ns = err == 0 ? start_ns + (uint64_t)request.ttl * NS_PER_S : 0;
    if (err == ERR_LEASE_EXISTS)
        return err_set(
            msg, ERR_AGAIN,
            "another removal or restart holds the lock (lease %" PRIx64
            "), for at most %d s",
            LOCK_LEASE_ID, LOCK_TTL_MAX_S);
    /* An alarm forbids new leases, and the removal may be the remedy for the alarm. The
     * removal then proceeds without the lock. */
    return err == ERR_NO_SPACE || err == ERR_CORRUPT_CLUSTER ? 0 : err;
}

void admin_unlock_voters(struct admin *admin, uint64_t until_ns)
{
    Etcdserverpb__LeaseRevokeRequest request =
        ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;

    request.id = LOCK_LEASE_ID;
    /* After its expiry, the lease may belong to another removal. */
    if (clock_mono_ns() < until_ns)
        (void)admin_call(admin, "Lease/LeaseRevoke", &request.base, NULL, NULL,
                         NULL);
}
