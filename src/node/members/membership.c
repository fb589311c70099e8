/* Proposes, validates and applies membership changes. */
#include "internal.h"

#include "chorad/auth_notes.h"
#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include <stdlib.h>
#include <string.h>

/* ---- proposing ---- */

static void finish_change(struct node_change *change, int err)
{
    change->err = err;
    change->done(change);
}

static void change_applied(struct node_request *request)
{
    struct node_change *change =
        container_of(request, struct node_change, request);
    struct members *members = change->owner;
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);

    /* Copy the members now, because the next entry may change them before the
     * caller reads them. */
    if (request->err == 0) {
        change->members.members = mem_alloc((n + 1) * sizeof(*m));
        change->members.n = n;
        for (size_t i = 0; i < n; i++)
            change->members.members[i] = cluster_member_copy(&m[i]);
        log_info("applied a configuration change through raft",
                 LOG_HEX("local-member-id", members->domain->member_id),
                 LOG_HEX("raft-conf-change-node-id", change->id));
    }
    finish_change(change, request->err);
}

void members_propose_change(struct members *members, struct node_change *change,
                            enum cluster_change_type type, char *context)
{
    struct node_request *request = &change->request;
    struct raft_conf_change cc = {
        .v1 = true,
        .id = engine_next_id(members->engine),
        .change_count = 1,
        .changes = {{(enum raft_conf_change_type)type, change->id}},
    };
    struct raft_entry entry;

    if (context != NULL)
        cc.context = bytes_of(context, strlen(context));
    entry = raft_conf_change_entry(&cc);
    free(context);
    *request = (struct node_request){
        .id = cc.id,
        .client = change->client,
        .conf_change = true,
        .entry = entry.owner,
        .done = change_applied,
    };
    /* This already runs on the loop. The request queue would delay the proposal
     * by an event-loop iteration. */
    engine_propose_now(members->engine, request);
    engine_pump(members->engine);
}

void members_propose_addition(struct members *members,
                              struct node_change *change,
                              const struct cluster_member *member)
{
    if (member->is_learner)
        members_propose_change(
            members, change, CLUSTER_ADD_LEARNER,
            cluster_learner_json(member, members->config->max_learners));
    else
        members_propose_change(members, change, CLUSTER_ADD,
                               cluster_member_json(member));
}

/* Older releases of etcd take the learner flag from the context of an update. Without
 * the flag, they would list a learner as a voter, and refuse its promotion. */
static char *update_context(const struct members *members,
                            const struct cluster_member *update)
{
    const struct cluster_member *listed =
        cluster_find(members->domain->cluster, update->id);
    struct cluster_member member = *update;

    member.is_learner = listed != NULL && listed->is_learner;
    return cluster_member_json(&member);
}

void members_change(struct members *members, struct node_change *change)
{
    int err = 0;

    change->owner = members;
    change->err = 0;
    change->text.text[0] = '\0';
    change->members = (struct cluster_list){0};
    change->forward = NULL;
    if (engine_ends(members->engine))
        err = ERR_STOPPED;
    else if (change->kind == NODE_ADD_MEMBER)
        err = members_may_add(members, change->member->is_learner);
    else if (change->kind == NODE_REMOVE_MEMBER)
        err = members_may_remove(members, change->id);
    if (err < 0) {
        finish_change(change, err);
        return;
    }
    switch (change->kind) {
    case NODE_ADD_MEMBER:
        members_propose_addition(members, change, change->member);
        break;
    case NODE_REMOVE_MEMBER:
        members_propose_change(members, change, CLUSTER_REMOVE, NULL);
        break;
    case NODE_UPDATE_MEMBER:
        members_propose_change(members, change, CLUSTER_UPDATE,
                               update_context(members, change->member));
        break;
    case NODE_PROMOTE_MEMBER:
        members_promote(members, change);
        break;
    }
}

/* ---- applying ---- */

static void save_configuration(struct members *members)
{
    const struct raft_conf_state *conf = engine_conf(members->engine);

    cluster_save_conf_state(members->domain->cluster, conf->voters.ids,
                            conf->voters.count, conf->learners.ids,
                            conf->learners.count);
}

static void change_peers(struct members *members,
                         const struct cluster_change *change)
{
    const struct cluster_member *member =
        cluster_find(members->domain->cluster, change->id);

    if (member != NULL)
        members_know_peer(members, member);
    else
        members_forget_peer(members, change->id);
}

/* A new member replays deletions from before its time, which the others may have dismissed. */
static void forget_earlier_deletions(struct members *members,
                                     const struct cluster_change *change)
{
    struct buf roles = {0};

    if (change->id != members->domain->member_id ||
        (change->type != CLUSTER_ADD && change->type != CLUSTER_ADD_LEARNER))
        return;
    auth_list_deleted_roles(members->domain->auth, &roles);
    auth_forget_deleted_roles(members->domain->auth, &roles);
    buf_close(&roles);
}

/* Validates and applies a change. Every member validates the entry itself, so
 * all of them, including etcd members, must reach the same verdict. */
static int change_configuration(struct members *members,
                                const struct raft_conf_change *cc)
{
    struct cluster_change change = cluster_change_of(cc);
    int err = cluster_check(members->domain->cluster, &change,
                            members->config->max_learners);

    if (err == 0)
        err = engine_apply_conf_change(members->engine, cc);
    if (err < 0) {
        cluster_note_refusal(members->domain->cluster, &change);
        log_error("Validation on configuration change failed",
                  LOG_HEX("member-id", change.id),
                  LOG_STR("error", err_text(err)));
        return err;
    }
    /* The membership is updated only after Raft has accepted the change. */
    cluster_apply(members->domain->cluster, &change);
    save_configuration(members);
    change_peers(members, &change);
    forget_earlier_deletions(members, &change);
    members_changed(members);
    return 0;
}

void members_apply(struct members *members, const struct raft_entry *entry)
{
    struct engine *engine = members->engine;
    struct raft_conf_change cc;
    struct buf nothing = {0};
    struct node_request *request;
    int err =
        raft_conf_change_decode(&cc, entry->type, entry->data, entry->len);

    if (err == 0 && (!cc.v1 || cc.change_count != 1))
        err = ERR_UNSUPPORTED;
    if (err < 0) {
        engine_fail(engine, "applying a configuration change", err_text(err));
        return;
    }
    /* A refused change still counts as an applied entry: the store records its
     * index, and its caller gets the error. */
    err = change_configuration(members, &cc);
    members->conf_index = entry->index;
    store_mark(members->domain->store, entry->index, entry->term);

    request = engine_waiting_for(engine, cc.id);
    if (request != NULL)
        engine_respond(engine, request, err, &nothing);
}

/* Adds a member to Raft that the table has gained without a configuration change. */
static void add_revised_member(struct members *members,
                               const struct cluster_member *member)
{
    struct raft_conf_change cc = {
        .v1 = true,
        .change_count = 1,
        .changes = {
            {member->is_learner ? RAFT_CONF_ADD_LEARNER : RAFT_CONF_ADD_NODE,
             member->id}}};

    if (engine_apply_conf_change(members->engine, &cc) < 0)
        return;
    save_configuration(members);
    members_know_peer(members, member);
}

void members_apply_attributes(struct members *members, uint64_t index)
{
    const struct raft_conf_state *conf = engine_conf(members->engine);
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);

    for (size_t i = 0; i < n; i++) {
        if (!raft_ids_has(&conf->learners, m[i].id) &&
            !raft_ids_has(&conf->voters, m[i].id)) {
            add_revised_member(members, &m[i]);
            members->conf_index = index;
        }
    }
    members_changed(members);
}

void members_changed(struct members *members)
{
    const struct cluster_member *self =
        cluster_find(members->domain->cluster, members->domain->member_id);

    atomic_store(&members->is_learner, self && self->is_learner);
    /* The applied state has the client URLs that this member published, so the
     * member has caught up at least once. */
    if (self != NULL && self->client_urls[0] != NULL)
        standing_note_caught_up(members->standing);
    if (standing_identity(members->standing)->removed ||
        cluster_is_removed(members->domain->cluster,
                           members->domain->member_id))
        standing_note_removed(members->standing, true);
    members_metrics_update(members);
}

void members_close(struct members *members)
{
    CHECK(members->remote.peers == NULL);
    members_metrics_close(members);
    raft_ids_close(&members->remote.peer_ids);
    raft_ids_close(&members->remote.leaving_ids);
}
