/* Implements the node's accessors, and the public functions that delegate to
 * one of its submodules. */
#include "internal.h"

#include "node/backup_request.h"

/* ---- engine: writes, reads, leadership, tasks ---- */

void node_propose(struct node *node, struct node_request *request)
{
    engine_propose(node->engine, request);
}

struct node_backlog node_backlog(const struct node *node)
{
    return (struct node_backlog){
        .own_bytes = domain_unflushed_bytes(&node->domain),
        .peer_bytes = engine_quorum_backlog_bytes(node->engine)};
}

uint64_t node_timeout_ns(const struct node *node)
{
    return engine_timeout_ns(node->engine);
}

uint64_t node_election_ns(const struct node *node)
{
    return engine_election_ns(node->engine);
}

uint64_t node_next_id(struct node *node)
{
    return engine_next_id(node->engine);
}

bool node_reads_free(const struct node *node)
{
    return engine_reads_free(node->engine);
}

void node_barrier(struct node *node, struct node_barrier *barrier)
{
    engine_barrier(node->engine, barrier);
}

void node_await_index(struct node *node, struct node_barrier *barrier,
                      uint64_t index)
{
    engine_await_index(node->engine, barrier, index);
}

void node_await_tokens(struct node *node, struct node_token_wait *wait)
{
    token_pulls_await(&node->token_pulls, wait);
}

void node_move_leader(struct node *node, struct node_transfer *transfer)
{
    if (transfer->to == CLUSTER_ANY_TRANSFEREE)
        engine_hand_over(node->engine, transfer);
    else
        engine_move_leader(node->engine, transfer);
}

void node_hand_over(struct node *node, struct node_transfer *transfer)
{
    node->shuts_down = true;
    engine_hand_over(node->engine, transfer);
}

void node_run(struct node *node, struct loop_task *task)
{
    engine_run(node->engine, task);
}

void node_work(struct node *node, struct node_work *work)
{
    engine_work(node->engine, work);
}

/* ---- members, leases ---- */

void node_add_peer_connection(struct node *node, int fd)
{
    peers_add_connection(node->members.remote.peers, fd);
}

void node_add_secure_peer_connection(struct node *node, int fd)
{
    peers_add_secure_connection(node->members.remote.peers, fd);
}

void node_change_members(struct node *node, struct node_change *change)
{
    members_change(&node->members, change);
}

void node_downgrade(struct node *node, struct node_downgrade *downgrade)
{
    members_downgrade(&node->members, downgrade);
}

void node_put_version(const struct node *node, struct buf *out)
{
    members_put_version(&node->members, out);
}

void node_status_poll(struct node *node, struct node_status_poll *poll)
{
    remote_status_poll(&node->members.remote, poll);
}

void node_put_status(const struct node *node, struct buf *out)
{
    members_put_status(&node->members, out);
}

uint64_t node_disconnected_since(const struct node *node, uint64_t id)
{
    return peers_inactive_since(node->members.remote.peers, id);
}

void node_send_admin_request(struct node *node,
                             struct node_admin_request *admin)
{
    remote_send_admin_request(&node->members.remote, admin);
}

void node_cancel_admin_request(struct node *node,
                               struct node_admin_request *admin)
{
    remote_cancel_admin_request(&node->members.remote, admin);
}

void node_ask_backup(struct node *node, struct node_backup_request *request)
{
    backup_request_send(&node->members, node->uploader, request);
}

void node_renew(struct node *node, struct node_renewal *renewal)
{
    leases_renew(&node->leases, renewal);
}

void node_set_clients_waiting(struct node *node, bool are_waiting)
{
    engine_set_clients_waiting(node->engine, are_waiting);
}

bool node_renew_cancel(struct node *node, struct node_renewal *renewal)
{
    return leases_renew_cancel(&node->leases, renewal);
}

void node_lease_info(struct node *node, struct node_lease_query *query)
{
    leases_query(&node->leases, query);
}

/* ---- accessors ---- */

struct node_status node_status(const struct node *node)
{
    struct engine_progress raft = engine_published(node->engine);

    return (struct node_status){
        .cluster_id = node->domain.cluster_id,
        .member_id = node->domain.member_id,
        .leader = raft.leader,
        .raft_term = raft.term,
        .raft_index = raft.commit,
        .applied_index = raft.applied,
        .is_leader = raft.is_leader,
        .is_learner = atomic_load(&node->members.is_learner),
        .is_ready = atomic_load(&node->maintenance.published),
        .quota_bytes = node->domain.quota_bytes,
    };
}

struct apply_header node_header(const struct node *node)
{
    return (struct apply_header){
        .cluster_id = node->domain.cluster_id,
        .member_id = node->domain.member_id,
        .raft_term = engine_published_term(node->engine),
    };
}

bool node_repairs_damage(const struct node *node)
{
    return atomic_load(&node->damage.possible);
}

const char *node_refusal(const struct node *node)
{
    return standing_refusal(node->standing);
}

enum node_stage node_startup_stage(const struct node *node)
{
    return engine_stage(node->engine);
}

bool node_has_caught_up(const struct node *node)
{
    return standing_has_caught_up(node->standing);
}

bool node_was_dialed(const struct node *node)
{
    return standing_was_dialed(node->standing);
}

bool node_is_learner(const struct node *node)
{
    return atomic_load_explicit(&node->members.is_learner,
                                memory_order_relaxed) ||
           node_is_rejoining(node);
}

bool node_is_voter(const struct node *node)
{
    return cluster_find(node->domain.cluster, node->domain.member_id) != NULL &&
           !node_is_learner(node);
}

bool node_is_rejoining(const struct node *node)
{
    return atomic_load(&node->rejoin.active);
}

bool node_has_leader(const struct node *node)
{
    return engine_published_leader(node->engine) != RAFT_NONE;
}

bool node_is_failing_over(const struct node *node)
{
    return engine_is_failing_over(node->engine);
}

bool node_within_quota(const struct node *node, uint64_t cost)
{
    return quota_admits_write(&node->quota, cost);
}

void node_ask_room(struct node *node, struct node_room_request *request)
{
    quota_ask_room(&node->quota, request);
}

bool node_has_audit_log(const struct node *node)
{
    return node->auditor.log != NULL;
}

void node_audit_write(struct node *node, const struct node_caller *caller,
                      const struct node_request *request)
{
    auditor_record_write(&node->auditor, caller, request);
}

void node_audit_record(struct node *node, Chorad__AuditRecord *record)
{
    auditor_record(&node->auditor, record);
}

void node_search_audit(struct node *node, struct node_audit_search *search)
{
    auditor_search_all(&node->auditor, search);
}

struct mvcc *node_mvcc(struct node *node)
{
    return node->domain.mvcc;
}

struct store *node_store(struct node *node)
{
    return node->domain.store;
}

struct alarms *node_alarms(struct node *node)
{
    return node->domain.alarms;
}

struct feed *node_feed(struct node *node)
{
    return node->domain.feed;
}

struct auth *node_auth(struct node *node)
{
    return node->domain.auth;
}

struct space_limits *node_space_limits(struct node *node)
{
    return node->domain.space_limits;
}

struct lessor *node_lessor(struct node *node)
{
    return node->domain.lessor;
}

struct cluster *node_cluster(struct node *node)
{
    return node->domain.cluster;
}
