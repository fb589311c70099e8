/* Runs one member of a cluster. The node owns Raft, the WAL, the store and all
 * applied state, and communicates with the other members. src/node/internal.h
 * lists its parts.
 *
 * Terms
 *
 *   loop     The thread that runs the uv_loop_t given to node_open.
 *   request  An operation that goes through the Raft log, such as a put.
 *   barrier  A wait until this member has applied everything that was committed
 *            when the wait began. A read after a barrier is linearizable.
 *   tick     A timer event on the loop, once per heartbeat interval.
 *   task     A function that any thread queues to run on the loop.
 *   work     A blocking function that the loop runs on libuv's thread pool.
 *
 * Algorithm
 *
 * node_open opens the store and the WAL, and decides whether the member founds a
 * cluster, joins one or resumes. The loop then applies the committed entries
 * that the store lacks. The member proposes its name and client URLs, and calls
 * the config's `ready` once that entry is applied.
 *
 * node_propose encodes a request on the caller's thread and queues it. The loop
 * passes it to Raft, which forwards it to the leader if necessary. The entry
 * commits once a majority has synced it to the WAL. The loop applies it in
 * memory and calls `done`; the store is flushed in the background. Reads do not
 * enter the log: the caller waits for a barrier, if it needs linearizability,
 * and then reads node_mvcc. Ticks drive elections, timeouts, lease expiry and
 * maintenance.
 *
 * After `snapshot_count` entries, the node flushes the store, writes a snapshot
 * record and releases the WAL before it. It also writes a record when that
 * releases a segment. A member that needs entries which the leader no longer has
 * in memory receives an image of the leader's store, which replaces its whole
 * state.
 *
 * Shutdown has two steps: node_stop fails pending requests, and node_close
 * frees the node once no other thread uses it.
 *
 * Invariants
 *
 * 1. A request succeeds only after its entry is committed and applied on this
 *    member. One that fails with a timeout or ERR_STOPPED may still be applied.
 * 2. Only the loop applies entries, in index order, and none twice.
 * 3. The WAL is released only up to an index that the store has on disk, so a
 *    restart can replay every later entry.
 * 4. The caller owns each request, barrier, task and work item, and keeps it
 *    valid until its last callback, or until node_renew_cancel returns true.
 * 5. After an unrecoverable error, the node calls the config's `fatal` once and
 *    applies nothing more.
 * 6. Only the loop calls these functions, unless they are marked "any thread". */
#ifndef CHORAD_NODE_H
#define CHORAD_NODE_H

#include "chorad/alarm.h"
#include "chorad/apply.h"
#include "chorad/auth.h"
#include "chorad/cluster.h"
#include "chorad/feed.h"
#include "chorad/lease.h"
#include "chorad/mvcc.h"
#include "chorad/node_audit.h"
#include "chorad/node_calls.h"
#include "chorad/node_config.h"
#include "chorad/node_request.h"
#include "chorad/space.h"
#include "chorad/store.h"
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct node;

/* Opens or creates the data directory and starts the member on the loop. May
 * block while it waits for other members. Errors: ERR_BUSY if another process
 * holds the directory, ERR_CORRUPT, ERR_NOSPC, ERR_IO, ERR_UNSUPPORTED; `msg`
 * includes the remedy. */
int node_open(uv_loop_t *loop, const struct node_config *config,
              struct node **out, struct errmsg *msg);

/* Takes ownership of a non-blocking connection to the peer port. */
void node_add_peer_connection(struct node *node, int fd);
/* The same for a connection that uses TLS. */
void node_add_secure_peer_connection(struct node *node, int fd);

/* Begins the shutdown: pending and new requests fail with ERR_STOPPED. Other
 * threads may still submit requests, so the loop must keep running. */
void node_stop(struct node *node);

/* Completes the shutdown: flushes the store, closes the handles and frees the
 * node. Requires node_stop, and that no other thread calls the node any more.
 * `closed` is called on the loop when the loop may exit. */
void node_close(struct node *node, void (*closed)(void *arg), void *arg);

/* ---- writes ---- */

/* Proposes a request to Raft. The caller must have validated its content, which
 * is copied into a log entry before this returns. Errors are reported through
 * `done`. Any thread. */
void node_propose(struct node *node, struct node_request *request);
/* Writes that have not reached a store yet. Callers propose less as these grow. */
struct node_backlog {
    uint64_t own_bytes;
    uint64_t peer_bytes; /* of the slowest other member that a commit needs */
};
/* Returns the current backlog. Any thread. */
struct node_backlog node_backlog(const struct node *node);
/* Returns the request timeout: 5 s plus two election timeouts. Any thread. */
uint64_t node_timeout_ns(const struct node *node);
/* Returns the election timeout. Any thread. */
uint64_t node_election_ns(const struct node *node);

/* Returns a new id for a request or a lease, made of the low 16 bits of the
 * member id, the startup time and a counter, as in etcd. Ids are unique across
 * restarts, and among members whose ids differ in those bits. Any thread. */
uint64_t node_next_id(struct node *node);

/* ---- reads ---- */

/* Returns whether every acknowledged write is readable without a barrier, which
 * is possible only in a cluster of one member. Any thread. */
bool node_reads_free(const struct node *node);

/* Starts a read barrier. `done` is called once, with `err` set: before this
 * returns if node_reads_free, otherwise on the loop. Any thread. */
void node_barrier(struct node *node, struct node_barrier *barrier);

/* Calls `done` on the loop once the log is applied up to `index`. Fails with
 * ERR_TIMEOUT after 1 s, or at once if 1,000 such waits are pending. Any thread. */
void node_await_index(struct node *node, struct node_barrier *barrier,
                      uint64_t index);

/* Calls `done` on the loop once this member has asked the other members for their
 * simple tokens, and after 3 s at the latest. Any thread. */
void node_await_tokens(struct node *node, struct node_token_wait *wait);

/* ---- membership (loop only) ---- */

/* Adds, removes, updates or promotes a member. */
void node_change_members(struct node *node, struct node_change *change);
/* Transfers leadership from this member to `transfer->to`, or CLUSTER_ANY_TRANSFEREE. */
void node_move_leader(struct node *node, struct node_transfer *transfer);
/* Before a shutdown, transfers leadership to the best connected voter, as
 * engine/transferee.c ranks them. Waits at most two election timeouts.
 * ERR_NOT_LEADER; ERR_UNHEALTHY if no other voter is connected. */
void node_hand_over(struct node *node, struct node_transfer *transfer);

/* ---- cluster version (loop only) ---- */

/* Validates, enables or cancels a downgrade of the cluster. */
void node_downgrade(struct node *node, struct node_downgrade *downgrade);

/* Appends the body of GET /version: the server, cluster and storage versions as
 * JSON. */
void node_put_version(const struct node *node, struct buf *out);

/* ---- member status (loop only) ---- */

void node_status_poll(struct node *node, struct node_status_poll *poll);
/* Appends the body of GET /chorad/status: role, term, revision and sizes as JSON. */
void node_put_status(const struct node *node, struct buf *out);
/* Returns when (monotonic ns) the connection to another member was lost, at the
 * earliest this member's startup. Returns 0 if it is connected. */
uint64_t node_disconnected_since(const struct node *node, uint64_t id);

/* ---- admin requests to another member (loop only) ---- */

void node_send_admin_request(struct node *node,
                             struct node_admin_request *admin);
/* Cancels the request. Calls `done` with ERR_CANCELED before it returns. */
void node_cancel_admin_request(struct node *node,
                               struct node_admin_request *admin);

/* Asks the leader, which may be this member, about the backup. */
void node_ask_backup(struct node *node, struct node_backup_request *request);

/* ---- leases (loop only) ---- */

/* Renews leases on the leader: locally, or by forwarding the renewal. */
void node_renew(struct node *node, struct node_renewal *renewal);
/* Cancels a renewal. If it returns true, `done` is never called. If it returns
 * false, `done` is called later with ERR_CANCELED. */
bool node_renew_cancel(struct node *node, struct node_renewal *renewal);

/* Records whether new clients of this member wait to connect. The leader then delays the
 * expiry of leases, which those clients may be about to renew. */
void node_set_clients_waiting(struct node *node, bool are_waiting);

/* Queries the leader for a lease's TTL and, optionally, its keys. */
void node_lease_info(struct node *node, struct node_lease_query *query);

/* ---- the audit log ---- */

/* Returns whether this member keeps one. The next two functions require that. Any thread. */
bool node_has_audit_log(const struct node *node);
/* Records a write of keys or leases that has taken effect. Call it from the request's `done`. */
void node_audit_write(struct node *node, const struct node_caller *caller,
                      const struct node_request *request);
/* Records any other outcome. It sets the record's time and position. Any thread. */
void node_audit_record(struct node *node, Chorad__AuditRecord *record);
/* Searches the audit logs of all members. */
void node_search_audit(struct node *node, struct node_audit_search *search);

/* ---- tasks and blocking work ---- */

/* Queues `run` for the loop. Tasks run in order, also during shutdown. Any thread. */
void node_run(struct node *node, struct loop_task *task);

/* Runs blocking work on the thread pool. Loop only; see node_run. */
void node_work(struct node *node, struct node_work *work);

/* ---- accessors (any thread) ---- */

struct node_status {
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t leader; /* 0: none */
    uint64_t raft_term;
    uint64_t raft_index; /* committed */
    uint64_t applied_index;
    bool is_leader;
    bool is_learner;      /* of the cluster, but not a voter yet */
    bool is_ready;        /* `ready` was called */
    uint64_t quota_bytes; /* 0: none */
};
struct node_status node_status(const struct node *node);

/* Returns a response header with the ids and the term. Its revision is 0. */
struct apply_header node_header(const struct node *node);

/* Returns the current health state. Any thread. */
struct node_health node_health(const struct node *node);
/* Returns why this member refuses clients, as a literal, or NULL. Any thread. */
const char *node_refusal(const struct node *node);
/* Returns how far this member has caught up since its startup. Any thread. */
enum node_stage node_startup_stage(const struct node *node);
/* Returns whether this member has ever caught up with this data directory. Until then
 * its store may be empty, and it serves no data before NODE_SERVING. Any thread. */
bool node_has_caught_up(const struct node *node);
/* Returns whether this member is a learner or is rejoining, and therefore
 * serves only a few kinds of request. Any thread. */
bool node_is_learner(const struct node *node);
/* Returns whether the applied membership lists this member as a voter, and it is not
 * rejoining. Loop only. */
bool node_is_voter(const struct node *node);
/* Returns whether damage in the store would start a repair rather than raise an
 * alarm. Any thread. */
bool node_repairs_damage(const struct node *node);
/* Returns whether this member is rejoining after it lost its data. Its store
 * may then be empty or incomplete, and it counts as a learner. Any thread. */
bool node_is_rejoining(const struct node *node);
/* Returns whether this member knows of a leader. Any thread. */
bool node_has_leader(const struct node *node);
/* Returns whether the leader's process exited so recently that an etcd member might not
 * have noticed yet. Any thread. */
bool node_is_failing_over(const struct node *node);

/* The node owns these six. The pointers stay valid until node_close. */
struct mvcc *node_mvcc(struct node *node);
struct store *node_store(struct node *node);
struct alarms *node_alarms(struct node *node);
struct feed *node_feed(struct node *node);
struct auth *node_auth(struct node *node);
struct space_limits *node_space_limits(struct node *node);

/* Loop only. Installing a snapshot replaces both, so do not keep the pointers. */
struct lessor *node_lessor(struct node *node);
struct cluster *node_cluster(struct node *node);
/* Returns whether another member has connected to this one since startup. */
bool node_was_dialed(const struct node *node);

/* Returns whether `cost` more bytes fit within the quota, in this member's store or in
 * those of a quorum. Any thread. */
bool node_within_quota(const struct node *node, uint64_t cost);
/* Asks the other voters for their sizes, and raises NOSPACE if the cluster is full. */
void node_ask_room(struct node *node, struct node_room_request *request);

#endif
