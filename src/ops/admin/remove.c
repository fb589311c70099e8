/* Removes a member: probes the voters, moves the leadership, and requests the removal.
 *
 * The probes can take long, so they run without the lock. Under the lock, the membership is
 * read again and must be the one that was probed. */
#include "internal.h"

#include "chorad/base/url_compare.h"
#include "chorad/cluster.h"
#include "rpc_maintenance.pb-c.h"

struct removal_run {
    struct admin *admin;
    struct admin_removal *removal;
    struct removal_member *members; /* in the order of removal->list */
    struct buf staying;    /* the client URLs of the healthy voters that stay */
    struct errmsg failure; /* of the first probe that failed */
};

/* Prefers the client URL at the member's peer address, because another may be a
 * load balancer's. */
static const char *client_url_of(const Etcdserverpb__Member *member)
{
    const char *found = NULL;

    for (size_t i = 0; i < member->n_peerurls && found == NULL; i++) {
        struct url peer;

        if (url_parse(&peer, member->peerurls[i], NULL) < 0)
            continue;
        for (size_t j = 0; j < member->n_clienturls && found == NULL; j++)
            if (url_text_has_host(member->clienturls[j], peer.host))
                found = member->clienturls[j];
        url_close(&peer);
    }
    if (found != NULL)
        return found;
    return member->n_clienturls > 0 ? member->clienturls[0] : "";
}

static int probe_voter(struct removal_run *run, size_t at, struct errmsg *msg)
{
    const Etcdserverpb__StatusRequest request =
        ETCDSERVERPB__STATUS_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *list = run->removal->list;
    const Etcdserverpb__MemberListResponse *ignored;
    const Etcdserverpb__StatusResponse *status;
    const char *url = client_url_of(list->members[at]);
    ProtobufCMessage *response;
    int err = admin_connect(run->admin, url, msg);

    if (err == 0)
        err = admin_members(run->admin, &ignored, msg);
    if (err < 0)
        return err;
    err =
        admin_call(run->admin, "Maintenance/Status", &request.base,
                   &etcdserverpb__status_response__descriptor, &response, msg);
    if (err < 0)
        return err;
    status = (const void *)response;
    /* etcd 3.4 serves MemberList even if it has no leader, so the status must
     * name one. */
    if (status->header == NULL ||
        status->header->member_id != list->members[at]->id ||
        status->leader == 0)
        return err_set(msg, ERR_UNHEALTHY,
                       "%s knows no leader, or is another member's URL", url);
    run->members[at].is_healthy = true;
    run->members[at].applied_index = status->raftappliedindex;
    for (size_t i = 0; i < list->n_members; i++)
        run->members[i].is_leader = list->members[i]->id == status->leader;
    if (!run->members[at].is_leaving)
        buf_printf(&run->staying, "%s,", url);
    return 0;
}

static void probe_voters(struct removal_run *run)
{
    const struct admin_removal *removal = run->removal;
    struct removal_member *members = run->members;
    int64_t timeout_ns = run->admin->config.timeout_ns;
    size_t leaving = 0;
    struct errmsg why;

    run->admin->config.timeout_ns = removal->probe_timeout_ns;
    for (size_t i = 0; i < removal->list->n_members; i++) {
        for (size_t j = 0; j < removal->leaving_count; j++)
            members[i].is_leaving |=
                removal->leaving[j] == removal->list->members[i];
        leaving += members[i].is_leaving;
        members[i].is_voter = !removal->list->members[i]->islearner;
        if (members[i].is_voter && !members[i].is_leaving &&
            probe_voter(run, i, &why) < 0 && run->failure.text[0] == '\0')
            (void)err_set(&run->failure, 0, "%s: %s",
                          removal->list->members[i]->name, why.text);
    }
    /* If only one member leaves and it is a follower, it is not probed: its
     * health does not affect the plan, and it may be down. */
    for (size_t i = 0; i < removal->list->n_members; i++)
        if (members[i].is_voter && members[i].is_leaving &&
            (leaving > 1 || members[i].is_leader))
            (void)probe_voter(run, i, NULL);
    run->admin->config.timeout_ns = timeout_ns;
    buf_append(&run->staying, "", 1);
}

static int connect_staying(const struct removal_run *run, struct errmsg *msg)
{
    return admin_connect(run->admin, (const char *)run->staying.data, msg);
}

/* ERR_AGAIN if the members or their roles differ from those that were probed. */
static int check_members_unchanged(const struct removal_run *run,
                                   struct errmsg *msg)
{
    const Etcdserverpb__MemberListResponse *old = run->removal->list;
    const Etcdserverpb__MemberListResponse *now;
    size_t same = 0;
    int err = admin_members(run->admin, &now, msg);

    if (err < 0)
        return err;
    for (size_t i = 0; i < old->n_members; i++)
        for (size_t j = 0; j < now->n_members; j++)
            same += old->members[i]->id == now->members[j]->id &&
                    old->members[i]->islearner == now->members[j]->islearner;
    if (same != old->n_members || same != now->n_members)
        return err_set(msg, ERR_AGAIN, "the membership has just changed");
    return 0;
}

/* The leader chooses its successor if it can, because only it knows the priorities and
 * which voters are reachable. A named successor would also keep the leadership regardless
 * of its priority. */
static int hand_over_leadership(const struct removal_run *run, size_t successor,
                                struct errmsg *msg)
{
    Etcdserverpb__MoveLeaderRequest request =
        ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    int err =
        admin_connect(run->admin, client_url_of(run->removal->target), msg);

    request.targetid = CLUSTER_ANY_TRANSFEREE;
    if (err == 0)
        err = admin_call(run->admin, "Maintenance/MoveLeader", &request.base,
                         NULL, NULL, msg);
    request.targetid = run->removal->list->members[successor]->id;
    if (err == ERR_BAD_TRANSFEREE)
        err = admin_call(run->admin, "Maintenance/MoveLeader", &request.base,
                         NULL, NULL, msg);
    run->removal->moved_leadership = err == 0;
    if (err < 0 && err != ERR_NOT_LEADER)
        return err_wrap(msg, err, "it is the leader, and cannot hand over");
    return connect_staying(run, msg);
}

static int execute_removal(const struct removal_run *run,
                           const struct removal_plan *plan, struct errmsg *msg)
{
    Etcdserverpb__MemberRemoveRequest request =
        ETCDSERVERPB__MEMBER_REMOVE_REQUEST__INIT;
    uint64_t locked_until_ns = 0;
    int err = connect_staying(run, msg);

    run->removal->target = run->removal->list->members[plan->target];
    request.id = run->removal->target->id;
    if (err == 0)
        err = admin_lock_voters(run->admin, &locked_until_ns, msg);
    if (err == 0 && plan->hands_over)
        err = hand_over_leadership(run, plan->successor, msg);
    /* This linearizable read also waits for a new leader's first commit. Before
     * that commit, Raft can drop a membership change. */
    if (err == 0)
        err = check_members_unchanged(run, msg);
    if (err == 0)
        err = admin_change(run->admin, "Cluster/MemberRemove", &request.base,
                           ERR_MEMBER_NOT_FOUND, msg);
    admin_unlock_voters(run->admin, locked_until_ns);
    return err;
}

int admin_remove(struct admin *admin, struct admin_removal *removal,
                 struct errmsg *msg)
{
    size_t count = removal->list->n_members;
    struct removal_run run = {
        .admin = admin,
        .removal = removal,
        .members = arena_zalloc(&admin->arena, count * sizeof(*run.members))};
    struct removal_plan plan;
    int err;

    removal->target = NULL;
    removal->moved_leadership = false;
    probe_voters(&run);
    err = removal_plan(run.members, count, &plan, msg);
    if (err == 0)
        err = execute_removal(&run, &plan, msg);
    /* A voter may have failed its probe because another command has just removed it. */
    else if (connect_staying(&run, NULL) == 0 &&
             check_members_unchanged(&run, NULL) == ERR_AGAIN)
        err = err_set(msg, ERR_AGAIN, "the membership has just changed");
    else if (err == ERR_UNHEALTHY && msg != NULL) {
        (void)err_wrap(&run.failure, err, "%s. First failure", msg->text);
        *msg = run.failure;
    }
    buf_close(&run.staying);
    return err;
}
