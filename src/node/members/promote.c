/* Promotes a learner. Only the leader knows whether the learner has caught
 * up. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A learner must have this percentage of the leader's log (source: etcd's
 * readyPercentThreshold). */
#define READY_PERCENT 90
#define PROMOTE_RESPONSE_MAX ((size_t)1 << 20)

static int check_ready(const struct members *members, uint64_t id)
{
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t n = raft_progress(engine_raft(members->engine), progress,
                             RAFT_CONF_CHANGES_MAX);
    uint64_t own = 0;
    uint64_t match = 0;
    bool found = false;

    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++) {
        if (progress[i].id == members->domain->member_id)
            own = progress[i].match;
        if (progress[i].id == id) {
            match = progress[i].match;
            found = true;
        }
    }
    if (!found)
        return ERR_MEMBER_NOT_FOUND;
    /* In a long log, that percentage can end before the first entry that the leader still has. */
    if ((double)match * 100 < (double)own * READY_PERCENT ||
        members_awaits_snapshot(members, id)) {
        log_warn("rejecting promote learner: learner is not ready",
                 LOG_HEX("member-id", id), LOG_U64("learner-match", match),
                 LOG_U64("leader-match", own));
        return ERR_LEARNER_NOT_READY;
    }
    return 0;
}

static int may_promote(const struct members *members, uint64_t id)
{
    int err = check_ready(members, id);

    if (err == 0 && members->config->flags.strict_reconfig &&
        !cluster_may_promote(members->domain->cluster))
        err = ERR_NOT_ENOUGH_STARTED;
    return err;
}

static void count_failure(int err)
{
    struct metric_label label[] = {{"Reason", err_text(err)}};

    metric_inc(metric_counter("etcd_server_learner_promote_failures",
                              "The total number of failed learner promotions "
                              "(likely learner not ready) while this member is "
                              "leader.",
                              label, 1));
}

static void promote_here(struct members *members, struct node_change *change)
{
    int err = may_promote(members, change->id);

    CHECK(engine_is_leader(members->engine));
    if (err == 0) {
        metric_inc(members->metrics.promoted);
        members_propose_change(members, change, CLUSTER_ADD,
                               cluster_promote_json(change->id));
        return;
    }
    count_failure(err);
    change->err = err;
    change->done(change);
}

/* ---- forwarding to the leader ---- */

static void finish_promotion(struct forward *forward, int err)
{
    struct node_change *change = forward->arg;

    forward_free(forward);
    change->forward = NULL;
    change->err = err;
    change->done(change);
}

static bool promote_local(struct forward *forward)
{
    struct node_change *change = forward->arg;
    struct members *members =
        container_of(forward->remote, struct members, remote);

    forward_free(forward);
    change->forward = NULL;
    promote_here(members, change);
    return true;
}

/* NOT_LEARNER is a prefix of NOT_READY, so NOT_READY must be matched first. */
#define NOT_READY "can only promote a learner member which is in sync"
#define NOT_LEARNER "can only promote a learner member"

static bool response_has(struct bytes body, const char *text)
{
    return body.len >= strlen(text) &&
           memmem(body.data, body.len, text, strlen(text)) != NULL;
}

/* Any response that is not recognized here is retried, because it may come from
 * a former leader. */
static bool promotion_responded(struct forward *forward, unsigned status,
                                struct bytes body)
{
    struct node_change *change = forward->arg;
    int err;

    if (status == 200 && cluster_list_read(body, &change->members) == 0)
        err = 0;
    else if (status == 404)
        err = ERR_MEMBER_NOT_FOUND;
    else if (status == 412 && response_has(body, NOT_READY))
        err = ERR_LEARNER_NOT_READY;
    else if (status == 412 && response_has(body, NOT_LEARNER))
        err = ERR_NOT_LEARNER;
    else
        return false;
    finish_promotion(forward, err);
    return true;
}

static void promotion_failed(struct forward *forward, int err)
{
    finish_promotion(forward, err);
}

void members_promote(struct members *members, struct node_change *change)
{
    struct forward *forward;
    char path[64];

    if (engine_is_leader(members->engine)) {
        promote_here(members, change);
        return;
    }
    snprintf(path, sizeof(path), "/members/promote/%" PRIu64, change->id);
    forward = forward_new(&members->remote, "POST", path);
    forward->authorization = change->authorization;
    forward->response_max = PROMOTE_RESPONSE_MAX;
    forward->arg = change;
    forward->local = promote_local;
    forward->responded = promotion_responded;
    forward->failed = promotion_failed;
    change->forward = forward;
    forward_start(forward);
}
