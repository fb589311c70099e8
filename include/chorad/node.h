/* Declares the node, which is one member. It owns the loop's state (Raft, the
 * WAL, the store and all applied state), carries out Raft's updates and
 * communicates with the other members.
 *
 * "The loop" is the thread that runs the uv_loop_t given to node_open. Other
 * threads come in through the functions marked "any thread". */
#ifndef CHORAD_NODE_H
#define CHORAD_NODE_H

#include "chorad/alarm.h"
#include "chorad/apply.h"
#include "chorad/auth.h"
#include "chorad/cluster.h"
#include "chorad/feed.h"
#include "chorad/lease.h"
#include "chorad/mvcc.h"
#include "chorad/node_calls.h"
#include "chorad/node_config.h"
#include "chorad/node_request.h"
#include "chorad/store.h"
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct node;

/* Opens or makes the data directory, replays the log, starts the member on
 * the loop. ERR_BUSY when another process holds the directory, ERR_CORRUPT,
 * ERR_NOSPC, ERR_IO, ERR_UNSUPPORTED; `msg` says what to do. */
int node_open(uv_loop_t *loop, const struct node_config *config,
              struct node **out, struct errmsg *msg);

/* The loop: a connection to the peer port, non-blocking; taken over. */
void node_add_peer_connection(struct node *node, int fd);
/* The same of one with TLS. */
void node_add_secure_peer_connection(struct node *node, int fd);

/* The loop. First half of a stop: what waits is answered ERR_STOPPED, new
 * requests are refused so. Requests must still be able to arrive. */
void node_stop(struct node *node);

/* Second half: nobody calls in any more. Flushes, closes handles, frees;
 * `closed` is called on the loop when the loop may end. */
void node_close(struct node *node, void (*closed)(void *arg), void *arg);

/* ---- writes ---- */

/* Any thread. Checks of content are the caller's. The request is copied into
 * the log's entry before this returns. Errors come through `done`. */
void node_propose(struct node *node, struct node_request *request);
/* Writes that have not reached a store yet. Callers propose less as these grow. */
struct node_backlog {
    uint64_t own_bytes;
    uint64_t peer_bytes; /* of the slowest other member that responds */
};
/* Any thread. */
struct node_backlog node_backlog(const struct node *node);
/* How long a request may take before it fails. Any thread. */
uint64_t node_timeout_ns(const struct node *node);

/* A fresh id, as requests and leases get them: unique among members and over
 * restarts. Any thread. */
uint64_t node_next_id(struct node *node);

/* ---- reads ---- */

/* Whether all that was ever acknowledged can be read here and now, without a
 * barrier. Any thread. */
bool node_reads_free(const struct node *node);

/* Any thread. `done` is called once, with `err` set: from inside this while
 * reads are free, else on the loop. */
void node_barrier(struct node *node, struct node_barrier *barrier);

/* Any thread. `done` comes on the loop when the log has been applied up to
 * `index`, or after a second with ERR_TIMEOUT. */
void node_await_index(struct node *node, struct node_barrier *barrier,
                      uint64_t index);

/* ---- the membership: the loop ---- */

void node_change_members(struct node *node, struct node_change *change);
void node_move_leader(struct node *node, struct node_transfer *transfer);
/* Before a stop: to whom it has been connected for longest, if it leads. Waits
 * an election timeout for it at most. */
void node_hand_over(struct node *node, struct node_transfer *transfer);

/* ---- the cluster's version: the loop ---- */

void node_downgrade(struct node *node, struct node_downgrade *downgrade);

/* Appends what GET /version answers: the versions of server, cluster and
 * storage as JSON. */
void node_put_version(const struct node *node, struct buf *out);

/* ---- how the members are: the loop ---- */

void node_status_poll(struct node *node, struct node_status_poll *poll);
/* Appends what this one would answer: role, term, revision, sizes as JSON. */
void node_put_status(const struct node *node, struct buf *out);
/* When (monotonic ns) the connection to another member was lost, at the earliest
 * this member's startup. 0 if it is connected. */
uint64_t node_disconnected_since(const struct node *node, uint64_t id);

/* ---- what another member is to do: the loop ---- */

void node_send_admin_request(struct node *node,
                             struct node_admin_request *admin);
/* `done` is called with ERR_CANCELED, from inside. */
void node_cancel_admin_request(struct node *node,
                               struct node_admin_request *admin);

/* ---- leases: the loop ---- */

/* Answered by the leader: here, or by a request to it. */
void node_renew(struct node *node, struct node_renewal *renewal);
/* True: `done` isn't called any more. False: it will be, with ERR_CANCELED. */
bool node_renew_cancel(struct node *node, struct node_renewal *renewal);

void node_lease_info(struct node *node, struct node_lease_query *query);

/* ---- anything else on the loop ---- */

/* Any thread; `run` is called on the loop, in order, also while stopping. */
void node_run(struct node *node, struct node_task *task);

/* Blocking work on the pool. The loop only (or node_run first). */
void node_work(struct node *node, struct node_work *work);

/* ---- looking: any thread ---- */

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

/* For answers: ids and term; revision 0. */
struct apply_header node_header(const struct node *node);

/* Why this member serves no clients, or NULL. The text is a literal. Any thread. */
const char *node_refusal(const struct node *node);
/* False while the store may be empty or far behind, because this member has not caught
 * up once since it joined. A read needs a barrier until then. Any thread. */
bool node_has_caught_up(const struct node *node);
/* A learner serves little. Any thread. */
bool node_is_learner(const struct node *node);
/* Damage in the store leads to a repair rather than to an alarm. Any thread. */
bool node_repairs_damage(const struct node *node);
/* Its store may be empty or incomplete; it counts as a learner. Any thread. */
bool node_is_rejoining(const struct node *node);
/* Knows of a leader. Any thread. */
bool node_has_leader(const struct node *node);

struct mvcc *node_mvcc(struct node *node);
struct store *node_store(struct node *node);
struct alarms *node_alarms(struct node *node);
struct feed *node_feed(struct node *node);
struct auth *node_auth(struct node *node);

/* The loop only. */
struct lessor *node_lessor(struct node *node);
struct cluster *node_cluster(struct node *node);
/* This member advertises none of its registered peer URLs. */
bool node_peer_url_differs(const struct node *node);

/* The store has room for a request of that cost. Any thread. */
bool node_within_quota(const struct node *node, uint64_t cost);

#endif
