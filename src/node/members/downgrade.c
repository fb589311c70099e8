/* Implements the cluster's side of a downgrade by one version: enabling and
 * canceling it. version.c ends it once all members are downgraded (source:
 * etcd's version manager). */
#include "internal.h"

#include "chorad/base/log.h"
#include "raft_internal.pb-c.h"
#include <stdio.h>
#include <stdlib.h>

static void finish_downgrade(struct node_downgrade *downgrade, int err)
{
    if (err < 0 && downgrade->action == NODE_DOWNGRADE_CANCEL) {
        /* As in etcd, a failed cancellation is logged but reported as a
         * success, for example if no downgrade is running. */
        log_warn("failed to cancel downgrade", LOG_STR("error", err_text(err)));
        err = 0;
    }
    downgrade->err = err;
    downgrade->done(downgrade);
}

struct proposal {
    struct internal_request own;
    struct node_downgrade *downgrade;
};

static void downgrade_proposed(struct node_request *request)
{
    struct proposal *p =
        container_of(internal_request_done(request), struct proposal, own);
    struct node_downgrade *downgrade = p->downgrade;
    int err = request->err;

    downgrade->etcd34_member = request->etcd34_member;
    free(p);
    finish_downgrade(downgrade, err);
}

static void propose_downgrade(struct node_downgrade *downgrade, bool enable)
{
    Membershippb__DowngradeInfoSetRequest req =
        MEMBERSHIPPB__DOWNGRADE_INFO_SET_REQUEST__INIT;
    struct proposal *p = mem_zalloc(sizeof(*p));
    char version[64];

    p->downgrade = downgrade;
    if (enable) {
        snprintf(version, sizeof(version), "%d.%d.0",
                 (int)downgrade->target.major, (int)downgrade->target.minor);
        req.enabled = true;
        req.ver = version;
    }
    engine_propose_awaited(downgrade->members->engine, &p->own,
                           REQUEST_DOWNGRADE_INFO, &req.base,
                           downgrade_proposed);
}

static int check_downgrade(const struct node_downgrade *downgrade)
{
    const struct cluster *cluster = downgrade->members->domain->cluster;

    if (downgrade->action == NODE_DOWNGRADE_CANCEL)
        return cluster_downgrade(cluster) != NULL ? 0 : ERR_NO_DOWNGRADE;
    if (!cluster_downgrade_allowed(cluster_version(cluster), downgrade->target))
        return ERR_DOWNGRADE_TARGET;
    return cluster_downgrade(cluster) != NULL ? ERR_DOWNGRADE_RUNNING : 0;
}

/* After the barrier, this member has applied every earlier change of the
 * cluster version and of the downgrade state. */
static void after_downgrade_barrier(struct node_barrier *barrier)
{
    struct node_downgrade *downgrade =
        container_of(barrier, struct node_downgrade, barrier);
    int err = barrier->err < 0 ? barrier->err : check_downgrade(downgrade);

    if (err < 0 || downgrade->action == NODE_DOWNGRADE_VALIDATE)
        finish_downgrade(downgrade, err);
    else
        propose_downgrade(downgrade,
                          downgrade->action == NODE_DOWNGRADE_ENABLE);
}

void members_downgrade(struct members *members,
                       struct node_downgrade *downgrade)
{
    int err = 0;

    downgrade->members = members;
    if (engine_ends(members->engine))
        err = ERR_STOPPED;
    else if (downgrade->action != NODE_DOWNGRADE_CANCEL)
        err = cluster_downgrade_read(downgrade->version, &downgrade->target);
    /* A downgrade needs a cluster version, which is unset until a leader has
     * polled the members. */
    if (err == 0 && cluster_version(members->domain->cluster) == NULL)
        err = ERR_NO_CLUSTER_VERSION;
    if (err < 0) {
        finish_downgrade(downgrade, err);
        return;
    }
    downgrade->barrier.done = after_downgrade_barrier;
    engine_barrier(members->engine, &downgrade->barrier);
}
