/* Carries out, on the leader, one step of another member's rejoin for each of
 * its requests. The leader completes a linearizable read, has the registered
 * peer URL confirm the joiner's new id, and proposes a configuration change. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/rare.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define CONFIRM_TIMEOUT_MS 3000
/* After a removal, other joiners wait this long for the joiner to be added. */
#define TURN_NS (5 * NS_PER_S)
/* A learner is promoted once it has the entries that the leader had applied at
 * most this long ago. */
#define CATCH_UP_NS (5 * NS_PER_S)

struct rejoin_job {
    struct rejoin *rejoin;
    struct peers_request *request;
    struct cluster_member joiner;
    struct node_barrier barrier;
    struct peers_call call;
    struct node_change change;
    /* The step that is being confirmed, and the member that it concerns. */
    enum cluster_rejoin_step step;
    uint64_t member_id;
    char *url;
    char *path;
};

static void end_job(struct rejoin_job *job, unsigned status, const char *text)
{
    CHECK(job->rejoin->serving);
    rejoin_respond(job->request, status, text);
    job->rejoin->serving = false;
    cluster_member_close(&job->joiner);
    free(job->url);
    free(job->path);
    free(job);
}

static void note_refusal(struct rejoin *rejoin, const char *reason)
{
    MARK_RARE("rejoin: leader refuses a request");
    metric_inc(rejoin->refused);
    if (log_rate_is_due(&rejoin->refusal_log_ns, clock_mono_ns(),
                        REJOIN_LOG_EVERY_NS))
        log_warn("refused a rejoin request", LOG_STR("reason", reason));
}

/* Frees `reason`. */
static void refuse_job(struct rejoin_job *job, unsigned status, char *reason)
{
    note_refusal(job->rejoin, reason);
    end_job(job, status, reason);
    free(reason);
}

static void admit_joiner(struct rejoin_job *job, unsigned status)
{
    const struct members *members = job->rejoin->members;
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);
    char *list = cluster_list_json(m, n);
    struct buf body = {0};

    identity_format(standing_identity(members->standing), &body);
    buf_printf(&body, "\n%s", list);
    buf_append(&body, "", 1);
    end_job(job, status, (const char *)body.data);
    buf_close(&body);
    free(list);
}

static struct cluster_rejoin next_rejoin_step(const struct rejoin_job *job)
{
    const struct members *members = job->rejoin->members;

    return cluster_rejoin_step(members->domain->cluster, &job->joiner,
                               members->config->max_learners);
}

static void on_step_applied(struct node_change *change)
{
    struct rejoin_job *job = container_of(change, struct rejoin_job, change);

    cluster_list_close(&change->members);
    if (change->err < 0) {
        MARK_RARE("rejoin: membership change fails");
        end_job(job, REJOIN_WAIT, err_text(change->err));
    } else if (job->step == CLUSTER_REJOIN_REMOVE) {
        job->rejoin->joiner_id = job->joiner.id;
        job->rejoin->turn_ends_ns = clock_mono_ns() + TURN_NS;
        end_job(job, REJOIN_WAIT,
                "the leader has removed the old member id and adds the new one "
                "next");
    } else {
        if (job->step == CLUSTER_REJOIN_ADD)
            metric_inc(job->rejoin->replaced);
        job->rejoin->turn_ends_ns = 0;
        admit_joiner(job, REJOIN_LEARNER);
    }
}

/* To protect the quorum, a removal is proposed only after the linearizable read
 * has succeeded, and only if the old member is silent. The learner gets the
 * registered peer URLs, not those in the request. */
static void propose_step(struct rejoin_job *job,
                         const struct cluster_member *member)
{
    struct members *members = job->rejoin->members;
    struct cluster_member learner = {.id = job->joiner.id,
                                     .name = job->joiner.name,
                                     .peer_urls = member->peer_urls,
                                     .is_learner = true};

    CHECK(engine_is_leader(members->engine));
    CHECK(job->barrier.err == 0);
    CHECK(member->id == job->member_id);
    job->change = (struct node_change){
        .id = job->joiner.id, .owner = members, .done = on_step_applied};
    if (job->step == CLUSTER_REJOIN_REMOVE) {
        CHECK(member->id != members->domain->member_id);
        log_warn("replacing a member that lost its data (--auto-rejoin)",
                 LOG_HEX("old-member-id", member->id),
                 LOG_HEX("new-member-id", job->joiner.id),
                 LOG_STR("peer-url", job->url));
        job->change.id = member->id;
        members_propose_change(members, &job->change, CLUSTER_REMOVE,
                               mem_strdup(CLUSTER_VACATE));
    } else if (job->step == CLUSTER_REJOIN_ADD) {
        members_propose_addition(members, &job->change, &learner);
    } else {
        job->change.kind = NODE_PROMOTE_MEMBER;
        members_change(members, &job->change);
    }
}

static bool names_joiner(const struct rejoin_job *job, struct bytes body)
{
    struct cluster_member member;
    bool same =
        rejoin_read_member(body, &member) == 0 && member.id == job->joiner.id;

    cluster_member_close(&member);
    return same;
}

static void on_confirmed(struct peers_call *call, int err, unsigned status,
                         struct bytes body)
{
    struct rejoin_job *job = container_of(call, struct rejoin_job, call);
    const struct engine *engine = job->rejoin->members->engine;
    struct cluster_rejoin next;

    if (engine_ends(engine) || !engine_is_leader(engine)) {
        end_job(job, REJOIN_NOT_LEADER, "not the leader");
        return;
    }
    if (err < 0 || status != 200 || !names_joiner(job, body)) {
        MARK_RARE("rejoin: registered URL does not confirm");
        job->rejoin->url_cursor++;
        refuse_job(job, REJOIN_WAIT,
                   mem_printf("the registered peer URL %s did not confirm the "
                              "request: %s",
                              job->url,
                              err < 0 ? err_text(err)
                                      : "another process listens there"));
        return;
    }
    next = next_rejoin_step(job);
    if (next.step != job->step || next.member->id != job->member_id)
        end_job(job, REJOIN_WAIT, "the membership has changed");
    else if (next.step == CLUSTER_REJOIN_REMOVE &&
             !members_is_silent(job->rejoin->members, next.member->id))
        refuse_job(job, REJOIN_WAIT,
                   mem_printf("the leader still hears member %" PRIx64
                              ", which is registered at %s; if a copy of it "
                              "runs at another URL, stop that process; if it "
                              "has moved, use `etcdctl member update`",
                              next.member->id, job->url));
    else
        propose_step(job, next.member);
}

static void confirm_step(struct rejoin_job *job, struct cluster_rejoin next)
{
    struct rejoin *rejoin = job->rejoin;
    size_t n = 1;

    while (next.member->peer_urls[n] != NULL)
        n++;
    job->step = next.step;
    job->member_id = next.member->id;
    job->url = mem_strdup(next.member->peer_urls[rejoin->url_cursor % n]);
    job->path = rejoin_path(rejoin, REJOIN_CONFIRM);
    job->call = (struct peers_call){.url = job->url,
                                    .method = "GET",
                                    .path = job->path,
                                    .response_max = REJOIN_BODY_MAX,
                                    .timeout_ms = CONFIRM_TIMEOUT_MS,
                                    .done = on_confirmed};
    peers_call(rejoin->members->remote.peers, &job->call);
}

static bool learner_caught_up(struct rejoin *rejoin, uint64_t id)
{
    const struct engine *engine = rejoin->members->engine;
    struct raft_progress_status progress[RAFT_CONF_CHANGES_MAX];
    size_t n =
        raft_progress(engine_raft(engine), progress, RAFT_CONF_CHANGES_MAX);
    uint64_t now_ns = clock_mono_ns();

    if (now_ns >= rejoin->catch_up_ends_ns) {
        rejoin->catch_up_index = engine_applied(engine);
        rejoin->catch_up_ends_ns = now_ns + CATCH_UP_NS;
    }
    for (size_t i = 0; i < n && i < RAFT_CONF_CHANGES_MAX; i++)
        if (progress[i].id == id)
            return progress[i].match >= rejoin->catch_up_index;
    return false;
}

static void take_step(struct rejoin_job *job, struct cluster_rejoin next)
{
    if (next.step == CLUSTER_REJOIN_DONE)
        admit_joiner(job, REJOIN_FINISHED);
    else if (next.step == CLUSTER_REJOIN_REFUSE)
        refuse_job(job, REJOIN_REMOVED,
                   mem_strdup("no member has the peer URL of the request, or "
                              "an operator has removed that member"));
    else if (next.step == CLUSTER_REJOIN_FULL)
        refuse_job(job, REJOIN_WAIT,
                   mem_strdup("the cluster has --max-learners learners; "
                              "promote or remove one"));
    else if (next.step == CLUSTER_REJOIN_BUSY)
        refuse_job(job, REJOIN_WAIT,
                   mem_printf("member %" PRIx64 " is rejoining first; if it is "
                              "gone for good, remove it",
                              next.member->id));
    else if (next.step == CLUSTER_REJOIN_PROMOTE &&
             !learner_caught_up(job->rejoin, job->joiner.id))
        admit_joiner(job, REJOIN_LEARNER);
    else
        confirm_step(job, next);
}

static void on_rejoin_barrier(struct node_barrier *barrier)
{
    struct rejoin_job *job = container_of(barrier, struct rejoin_job, barrier);
    const struct engine *engine = job->rejoin->members->engine;

    if (barrier->err < 0 || engine_ends(engine) || !engine_is_leader(engine))
        end_job(job, REJOIN_NOT_LEADER, "no quorum");
    else if (job->joiner.id != job->rejoin->joiner_id &&
             clock_mono_ns() < job->rejoin->turn_ends_ns)
        end_job(job, REJOIN_WAIT, "another member is rejoining first");
    else
        take_step(job, next_rejoin_step(job));
}

/* Responds with the leader's member record, because the leader may have joined
 * after the joiner got its list of members. */
static void refer_to_leader(const struct members *members,
                            struct peers_request *request)
{
    const struct cluster_member *leader =
        cluster_find(members->domain->cluster, engine_leader(members->engine));
    char *json = leader != NULL ? cluster_member_json(leader) : NULL;

    rejoin_respond(request, REJOIN_NOT_LEADER,
                   json != NULL ? json : "not the leader");
    free(json);
}

void rejoin_lead(struct rejoin *rejoin, struct peers_request *request,
                 struct bytes body)
{
    struct members *members = rejoin->members;
    struct rejoin_job *job;

    if (!engine_is_leader(members->engine)) {
        refer_to_leader(members, request);
        return;
    }
    if (rejoin->serving) {
        rejoin_respond(request, REJOIN_WAIT,
                       "another member is rejoining first");
        return;
    }
    rejoin->serving = true;
    job = mem_zalloc(sizeof(*job));
    job->rejoin = rejoin;
    job->request = request;
    job->barrier.done = on_rejoin_barrier;
    if (rejoin_read_member(body, &job->joiner) < 0 || job->joiner.id == 0 ||
        job->joiner.name == NULL || job->joiner.name[0] == '\0')
        end_job(job, 400, "the request needs an id, a name and peer URLs");
    else if (!members->config->auto_rejoin)
        refuse_job(job, REJOIN_WAIT,
                   mem_strdup("the leader runs without --auto-rejoin; set the "
                              "flag on every member"));
    else
        engine_barrier(members->engine, &job->barrier);
}
