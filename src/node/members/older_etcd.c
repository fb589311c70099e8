/* Keeps requests out of the Raft log that this member would refuse when it applies them, but that
 * an etcd member before 3.7 may carry out. The members would differ afterwards.
 *
 *   Request                                           Some of those releases
 *   A grant without a permission                      crash, and again at each restart
 *   An alarm of an unknown type                       crash
 *   A grant whose key range is invalid                store it
 *   Any request during an alarm                       check no permissions, and of two alarms
 *                                                     obey only one
 *   A nested transaction                              check no permissions, and accept its puts
 *                                                     during NOSPACE
 *   A transaction's put with a lease or prev_kv       check no permissions for those two
 *   A transaction's range                             check neither permissions nor the revision
 *
 * This member may lag, so the services repeat a refused request after a read barrier. */
#include "internal.h"

/* From this cluster version on, every member makes these checks itself. */
#define MINOR_STRICT 7

static int check_range_revisions(const struct mvcc *mvcc,
                                 Etcdserverpb__RequestOp **ops, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        int64_t rev = ops[i]->request_case ==
                              ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE
                          ? ops[i]->request_range->revision
                          : 0;

        if (rev > mvcc_revision(mvcc))
            return ERR_FUTURE_REV;
        if (rev != 0 && rev < mvcc_compacted(mvcc))
            return ERR_COMPACTED;
    }
    return 0;
}

/* The branch is not known yet, so both count. A branch with only one operation has no write
 * beside its range. */
static int check_txn_revisions(const struct mvcc *mvcc,
                               const Etcdserverpb__TxnRequest *req)
{
    int err = req->n_success > 1
                  ? check_range_revisions(mvcc, req->success, req->n_success)
                  : 0;

    return err == 0 && req->n_failure > 1
               ? check_range_revisions(mvcc, req->failure, req->n_failure)
               : err;
}

/* Returns an error of the request's content that older releases do not detect. */
static int check_content(const struct domain *domain, uint32_t kind,
                         const void *req)
{
    const struct request_auth *grant = req;
    const Etcdserverpb__AlarmRequest *alarm = req;

    switch (kind) {
    case REQUEST_TXN:
        return check_txn_revisions(domain->mvcc, req);
    case REQUEST_ROLE_GRANT_PERMISSION:
        return grant->has_permission ? auth_check_permission(grant->permission)
                                     : ERR_PERMISSION_NOT_GIVEN;
    case REQUEST_ALARM:
        return alarm->action ==
                           ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE &&
                       (int)alarm->alarm != ALARM_NOSPACE &&
                       (int)alarm->alarm != ALARM_CORRUPT
                   ? ERR_INVALID
                   : 0;
    default:
        return 0;
    }
}

/* Makes the checks in the order of apply. */
static int refusal_of(const struct domain *domain, const struct auth_who *who,
                      uint32_t kind, const void *req)
{
    int err = apply_needs_root(kind) ? auth_may_manage(domain->auth, who) : 0;

    if (err == 0)
        err = apply_check_alarms(domain->alarms, kind, req);
    if (err == 0)
        err = request_permit(domain->auth, domain->lessor, who, kind, req);
    return err < 0 ? err : check_content(domain, kind, req);
}

static bool has_alarm(const struct domain *domain)
{
    return alarms_active(domain->alarms, ALARM_NOSPACE) ||
           alarms_active(domain->alarms, ALARM_CORRUPT);
}

/* A new cluster has no version until all members have reported theirs. */
static bool may_have_older_etcd(const struct members *members)
{
    int64_t minor = cluster_minor_version(members->domain->cluster);

    return minor > 0 ? minor < MINOR_STRICT
                     : members_peer_with_minor(members, 1, MINOR_STRICT) != 0;
}

/* Spares the other requests their decoding on the main loop. */
static bool may_be_refused(const struct members *members, uint32_t kind)
{
    return (kind == REQUEST_TXN || kind == REQUEST_ROLE_GRANT_PERMISSION ||
            kind == REQUEST_ALARM || has_alarm(members->domain)) &&
           may_have_older_etcd(members);
}

int members_check_for_older_etcd(const struct members *members,
                                 const struct node_request *request)
{
    struct arena arena = {0};
    struct auth_who who;
    const void *req;
    int err;

    if (!may_be_refused(members, request->kind))
        return 0;
    members_read_proposer(request, &who);
    req = request_unpack(request_type_of(request->kind), request->payload,
                         &arena);
    err = req != NULL ? refusal_of(members->domain, &who, request->kind, req)
                      : ERR_MALFORMED;
    arena_close(&arena);
    return err;
}
