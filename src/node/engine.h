/* Drives the Raft core: proposes requests, has entries written to the WAL, has
 * committed entries applied, and responds to the callers. It reaches the state
 * machine, the membership and the network only through `struct engine_hooks`.
 *
 * Terms
 *
 *   loop     The member's main event loop thread, which owns the engine.
 *   request  An operation that goes through the Raft log. It is held until Raft
 *            accepts it, and then waits, indexed by id, until it is applied.
 *   barrier  A wait until this member has applied everything that was committed
 *            when the wait began. A read after a barrier is linearizable.
 *   round    One ReadIndex exchange, which serves a group of barriers.
 *   append   A unit of work from Raft for the WAL writer thread.
 *   pump     engine_pump, which carries out Raft's updates.
 *
 * Algorithm
 *
 *   any thread                         loop                      WAL writer
 *   engine_propose --> requests --> propose.c --> Raft
 *   engine_barrier --> barriers --> read.c -----> Raft
 *                                   pump.c <----- updates
 *                                     |---------- append ----------> wal
 *                                     |---------- appended <--------'
 *                                     |--> hooks: send, apply, install
 *                                     '--> responses
 *
 * The loop drains both queues, proposes the requests in batches, and starts a
 * round for the barriers. For each update, the pump sends the messages, submits
 * the append and applies the committed entries; a leader therefore replicates
 * an entry while it writes its own copy. After about 1 ms of applying, the pump
 * yields to the loop, even in the middle of an entry, so that heartbeats are not
 * delayed. A barrier passes when
 * its round has returned an index and that index is applied. A leader that is
 * the cluster's only member needs no round.
 *
 * Invariants
 *
 * 1. A request succeeds only after its entry is committed and applied. One
 *    that times out may still be applied later.
 * 2. Entries are applied in index order, and none twice. Those that were committed
 *    before startup come from replay.c, not from Raft's updates.
 * 3. Appends return to Raft in the order of submission, and after the sync that
 *    they require. Those after a snapshot wait until it is installed.
 * 4. A request is proposed again only if it can no longer commit: an entry of a
 *    later term has been applied without it, and no snapshot was installed in
 *    between. Configuration changes and requests bound to one term are never
 *    proposed again.
 * 5. A barrier joins only a round that starts after it has arrived.
 * 6. After engine_fail, nothing more is applied and the member stops.
 * 7. Only the loop calls these functions, unless they are marked otherwise.
 * 8. A normal entry may be applied before this member has synced it, but reaches
 *    the store's file or a backup only afterwards (engine_await_wal). A
 *    configuration change is applied only after its sync. */
#ifndef CHORAD_NODE_ENGINE_H
#define CHORAD_NODE_ENGINE_H

#include "chorad/base/metrics.h"
#include "chorad/batching.h"
#include "chorad/node_request.h"
#include "chorad/raft.h"
#include "chorad/wal.h"
#include "node/health.h"
#include <protobuf-c/protobuf-c.h>
#include <uv.h>

struct engine_config {
    uint64_t member_id;
    uint64_t min_campaign_term; /* as in struct raft_init */
    uint64_t heartbeat_ms;
    uint64_t election_ms;
    uint64_t leader_priority;
    bool redirect_clients;
    bool pre_vote;
    bool election_tick_advance; /* shorten the first wait for a leader */
    /* Lease revocations tolerate a larger apply backlog. */
    bool priority_requests;
};

/* The engine's callbacks into the rest of the member. All must be set, and all
 * except `fatal` are called on the loop. None may call engine_pump or step
 * Raft, unless its comment allows it. */
struct engine_hooks {
    /* Sends Raft messages to other members, and takes ownership of them. */
    void (*send)(void *arg, struct raft_message *messages, size_t n);
    /* Applies a committed entry. engine_waiting finds its pending request, and
     * engine_respond completes it. False: only a part is applied, and the engine calls
     * again with the same entry after the loop has served its other work. */
    bool (*apply)(void *arg, const struct raft_entry *entry, uint64_t now_ns);
    /* Called after the committed entries of one Raft update have been applied. */
    void (*applied)(void *arg);
    /* Called at the end of each pump, unless the engine is halted. */
    void (*idle)(void *arg);
    /* Called once a snapshot from the leader is recorded in the WAL. Must
     * replace the state with it and then call engine_installed. */
    void (*install)(void *arg, const struct raft_snapshot *snapshot);
    /* Called when this member gains or loses leadership. */
    void (*leads)(void *arg, bool leads);
    /* Called when this member, as leader, has applied an entry of its own term and
     * therefore every acknowledged write. May be called several times in a term. */
    void (*caught_up)(void *arg);
    /* Returns false if this member is unfit to take over for its priority. */
    bool (*may_lead)(void *arg);
    /* Runs the member's periodic tasks. Called on every tick; may propose. */
    void (*tick)(void *arg, uint64_t now_ns);
    /* Returns since when (monotonic ns) that member has been reachable, or 0. */
    uint64_t (*active_since)(void *arg, uint64_t id);
    /* Returns whether the member is known to run chorad. */
    bool (*runs_chorad)(void *arg, uint64_t id);
    /* Returns whether the member was removed, or is leaving (members.h). */
    bool (*is_removed)(void *arg, uint64_t id);
    /* Returns the store's backlog, for chorad/write_limits.h. */
    uint64_t (*unflushed_bytes)(void *arg);
    /* Starts to flush that backlog. Must call engine_flushed afterwards, also on failure.
     * Returns true if a replay must not continue until then. */
    bool (*flush)(void *arg);
    /* Gives an internal request root's permissions. */
    void (*authorize)(void *arg, struct node_request *request);
    /* Before each attempt to propose the request: may replace its entry with one that
     * older members can apply. An error fails the request. */
    int (*adapt)(void *arg, struct node_request *request);
    /* Called once, on any thread, after an unrecoverable error. */
    void (*fatal)(void *arg, const char *why);
};

/* ---- state, grouped by the file that maintains it ---- */

/* wake.c */
struct wake {
    uv_poll_t poll;
    uv_prepare_t before_poll;
    int fd;
    atomic_uint state;
    void (*turn)(void *arg);
    void *arg;
};

/* pending.c: requests by id, and in the order of their timeouts. */
struct waiting {
    struct map by_id;
    atomic_size_t count; /* the metrics read it */
    struct node_request *first;
    struct node_request **last;
};

/* propose.c */
struct proposals {
    struct queue queue; /* node_request.node; from any thread */
    /* Taken from `queue`, but not yet admitted, because entries wait to be applied. */
    struct node_request *taken;
    struct node_request **taken_tail;
    struct node_request *held; /* not yet accepted by Raft */
    struct node_request **held_tail;
    struct waiting waiting; /* proposed, not applied yet */
    /* Waiting requests from terms before this one can no longer commit; 0:
     * there are none. */
    uint64_t lost_before;
    /* Only the end of a sync wakes the loop for new requests. */
    atomic_bool sync_wakes_loop;
};

/* intake.c: a leader's pauses between batches of proposals. */
struct intake {
    struct batching policy;
    uv_timer_t timer;
    _Atomic uint64_t queued; /* in proposals.queue */
    /* During a pause, the value of `queued` that wakes the loop; otherwise 0. */
    _Atomic uint64_t wake_at;
    uint64_t forwarded;  /* entries that were deferred in this pause */
    uint64_t last_index; /* of the log, when the last pump began */
    bool is_paused;
    bool has_expired;
};

/* deferred.c: proposals from other members that cannot be accepted yet. */
struct deferred_list {
    struct deferred *first;
    uint64_t bytes;
};

/* read.c: barriers in the current round (`round`), queued for the next round
 * (`next`), or waiting for a known index to be applied (`index`). */
struct reads {
    struct queue queue; /* node_barrier.node; from any thread */
    struct node_barrier *round;
    struct node_barrier *next;
    struct node_barrier *index;
    size_t awaiting; /* barriers from engine_await_index */
    uint64_t round_id;
    uint64_t round_started_ns;
    /* Set while this member leads a cluster of one and has applied an entry of its
     * term, so that every acknowledged write is applied. Any thread may read it. */
    atomic_bool free;
    bool alone; /* the last result of is_alone in pump.c */
};

/* freshness.c: `gaps` counts the events after which this member may be stale.
 * `asked` is its value when the latest barrier started, and `closed` the value
 * that a successful barrier has covered. */
struct freshness {
    uint64_t gaps;
    uint64_t asked;
    uint64_t closed;
    bool is_asking;
    struct node_barrier barrier;
    uint64_t last_tick_ns;
    uint64_t awake_since_ns;
};

/* replay.c and catch_up.c */
struct startup_replay {
    bool active;
    struct wal_reread *reread; /* for the entries before Raft's log */
    atomic_bool flushing;
    bool flush_blocks; /* the result of the last `flush` hook */
    struct raft_message
        dropped; /* owns nothing; `from` is RAFT_NONE if unset */
};

/* leadership.c */
struct leadership {
    uint64_t since_ns; /* when this member last became leader */
    struct node_transfer *transfers;
    /* When this member last began a transfer, and in which term. */
    uint64_t transfer_ns;
    uint64_t transfer_term;
    size_t to_successor; /* pending calls of engine_propose_to_successor */
    bool campaigned;     /* the only voter has campaigned at startup */
    /* The first election timeout is not shortened any more. */
    bool ticks_settled;
    uint64_t opened_ns;
};

/* reports.c: a follower's latest report. */
struct follower_report {
    uint64_t id;
    uint64_t at_ns; /* the last tick before it arrived */
    uint64_t delay_ns;
    uint64_t unflushed_bytes;
    uint64_t priority;
    uint64_t dialed_by;
    bool is_blank; /* from etcd or an older chorad */
};

/* transferee.c: what this member knows about a voter as a future leader. */
struct transferee {
    uint64_t id;
    uint64_t dialed_since_ns; /* see engine_note_link */
    bool has_dialed;
    /* Its current or last shortfall of dials. Zeroed when it no longer applies. */
    struct dial_shortfall {
        uint64_t since_ns; /* 0 while the leader does not observe it */
        uint64_t seen_ns;
        uint64_t needed; /* the count that ends it; 0 until it is confirmed */
        size_t voters;   /* the number of voters at `seen_ns` */
    } shortfall;
    uint64_t unstable_ns; /* when it last failed, was silent or lacked a link */
    uint64_t failed_ns;
    unsigned failures;
    /* priority.c: the checks in a row that it has passed in `checked_term`. */
    unsigned healthy_checks;
    uint64_t checked_term;
};

struct transferees {
    struct transferee voters[RAFT_CONF_CHANGES_MAX];
    uint64_t expected;  /* the last known leader, or its transferee */
    uint64_t dialed_by; /* this member's value for node/health/report.h */
};

/* priority.c */
struct leader_priority {
    uint64_t offered; /* the configured priority, or 0 while unfit to lead */
    /* After its last stall as leader, this member offers priority 0 for `penalty_ns`. */
    uint64_t stalled_ns;
    uint64_t penalty_ns;
    /* The leader's last check, and the commit index at that time. */
    uint64_t checked_ns;
    uint64_t latest_commit;
    /* The commit index one check earlier. A follower that has it counts as current, so
     * that its round trip does not matter. */
    uint64_t checked_commit;
    bool transfer_is_manual; /* this leader's latest transfer */
    uint64_t manual_term;    /* for which an operator has chosen this member */
};

/* stall.c: the state at the last tick. */
struct stall {
    uint64_t full_since_ns; /* 0: the store's backlog blocks no proposals */
    uint64_t stall_ns;
    uint64_t delay_ns;
    uint64_t commit;
    uint64_t commit_ns;     /* when `commit` last advanced or covered the log */
    uint64_t handover_term; /* of the transfer that this stall began, or 0 */
    unsigned held_ticks;    /* since Raft's last tick */
};

/* work.c: jobs that wait for a thread of the queue. */
struct work_queue {
    struct list waiting;
    unsigned running;
};

/* fast_failover.c */
struct fast_failover {
    uv_timer_t timer;
    uint64_t term; /* the term of the leader that exited */
    unsigned tries;
    bool has_seen_exit; /* cleared when a leader is known again */
};

/* pump.c: appends that Raft has issued and that have not returned to it yet. */
struct appends {
    struct queue done;   /* append.back; from the WAL writer */
    struct append *last; /* the newest unfinished WAL job, or NULL */
    struct append *idle; /* commit-only appends with no WAL job to wait for */
    uint64_t submitted;  /* counts the WAL jobs */
    uint64_t finished;
    /* The append whose snapshot is being installed, or NULL. The metrics read it. */
    struct append *_Atomic installed;
    /* Written, and waiting in order for that install. */
    struct append *behind_install;
    struct append **behind_install_tail;
};

/* sync_gate.c: numbers of appends, as `submitted` counts them. */
struct sync_gate {
    _Atomic uint64_t needed; /* covers every applied entry */
    pthread_mutex_t lock;
    pthread_cond_t changed;
    uint64_t synced;
    bool failed;
};

/* A copy of Raft's state that other threads may read. */
struct engine_status {
    _Atomic uint64_t leader;
    _Atomic uint64_t term;
    _Atomic uint64_t commit;
    _Atomic uint64_t applied;
    _Atomic uint64_t quorum_backlog_bytes;
    _Atomic uint64_t expects_leader_until_ns; /* see fast_failover.c */
    atomic_bool is_leader;
    atomic_bool is_sole_voter;   /* as of the last tick */
    atomic_bool has_lost_leader; /* see struct health_facts */
    /* For half the request timeout. See stall.c. */
    atomic_bool disk_is_stalled;
    atomic_bool commit_is_stalled;
    _Atomic enum node_availability availability;
    _Atomic enum node_outage outage;
    _Atomic enum node_stage stage;
};

struct engine_metrics {
    struct metric *leader_changes;
    struct metric *failed;
    struct metric *read_failed;
    struct metric *read_slow;
    struct metric *disk_stall;
    struct metric *recent_sync;
};

struct engine {
    struct engine_config config;
    const struct engine_hooks *hooks;
    void *arg;

    uv_loop_t *loop;
    pthread_t thread; /* of the loop */
    uv_timer_t tick;
    struct wake wake;
    struct queue tasks;     /* loop_task.node; from any thread */
    struct queue_node *due; /* dequeued tasks that run next */
    unsigned holds;         /* private to work.c; see engine_hold */
    struct work_queue work_queues[NODE_QUEUES];
    atomic_bool stop_works; /* long jobs should stop early */
    void (*ended)(void *arg);
    int handles; /* open ones, while closing */

    struct raft *raft;
    struct wal *wal;
    struct wal_writer *writer;
    struct arena scratch; /* for decoding an entry during validation */

    bool stopping;
    bool detached; /* the transport is closed; the engine is about to close */
    bool pumping;
    bool applying; /* the entry after `applied` is half applied */
    /* A snapshot from the leader is replacing the state; nothing is applied
     * from its append until it is installed. */
    bool replacing;
    /* The store is unusable and the process is about to restart. Raft still runs, so
     * that leadership can be handed over, but nothing is applied any more. */
    bool halted;
    atomic_bool failed;
    bool failed_during_change; /* see check_may_change in pump.c */
    _Atomic uint64_t next_id;

    /* Raft's state as last reported, and the last applied entry. */
    uint64_t term;
    uint64_t leader; /* RAFT_NONE: not known */
    enum raft_role role;
    uint64_t applied;
    uint64_t applied_term;
    /* Committed entries have been waiting or applied without a break since then;
     * 0 if there are none. */
    uint64_t apply_since_ns;
    struct raft_conf_state conf;

    struct appends appends;
    struct sync_gate sync_gate;
    struct proposals proposals;
    struct intake intake;
    struct deferred_list deferred;
    struct reads reads;
    struct freshness freshness;
    struct availability availability;
    struct first_barrier first_barrier;
    struct startup_replay replay;
    struct leadership leadership;
    struct stall stall;
    struct follower_report reports[RAFT_CONF_CHANGES_MAX];
    struct transferees transferees;
    struct leader_priority priority;
    struct fast_failover fast_failover;
    struct engine_status status;
    struct engine_metrics metrics;
};

/* ---- replay.c: the entries that were committed before startup ---- */

/* At a backlog of this size, a replay waits and a follower that catches up drops appends. */
#define REPLAY_BACKLOG_BYTES ((uint64_t)16 << 20)

/* Returns whether committed entries wait to be applied, from the WAL or from Raft. */
bool engine_has_committed(const struct engine *engine);
/* Reports the end of the `flush` hook's work. Any thread. */
void engine_flushed(struct engine *engine);

/* ---- catch_up.c: the entries that this member has missed while it was down ---- */

/* Returns whether this member does not serve yet, and has already received more than
 * REPLAY_BACKLOG_BYTES. */
bool engine_lags_since_startup(const struct engine *engine);
/* Returns whether the append must be dropped. If so, the engine asks for it again later. */
bool engine_drops_to_catch_up(struct engine *engine,
                              const struct raft_message *append);

/* ---- engine.c: startup and shutdown ---- */

/* Initializes the queues and the eventfd. Call it before the WAL or Raft is
 * opened. */
int engine_init(struct engine *engine, uv_loop_t *loop,
                const struct engine_hooks *hooks, void *arg,
                struct errmsg *msg);
/* Creates Raft from the WAL's contents. `engine->conf` must be the
 * configuration at `applied`. */
int engine_open_raft(struct engine *engine, const struct wal_contents *contents,
                     uint64_t applied, uint64_t applied_term,
                     struct errmsg *msg);
/* Starts the engine on the loop. The first tick is one heartbeat interval later. */
void engine_start(struct engine *engine);
/* Stops the ticks. Pending and new requests and barriers fail with ERR_STOPPED. */
void engine_stop(struct engine *engine);
/* Call it after the transport has closed. Calls `ended` once all background
 * jobs and tasks have finished. */
void engine_detach(struct engine *engine, void (*ended)(void *arg));
/* Stops the WAL writer, frees Raft and closes the WAL. */
void engine_shut(struct engine *engine);
/* Closes the libuv handles, and then calls `ended`. */
void engine_close_handles(struct engine *engine, void (*ended)(void *arg));
void engine_free(struct engine *engine);

/* Reports an unrecoverable error. The first call logs it and calls the `fatal`
 * hook. Any thread. */
void engine_fail(struct engine *engine, const char *what, const char *why);
/* Returns whether the engine is stopping or has failed. No new work may start
 * then. */
static inline bool engine_ends(const struct engine *engine)
{
    return engine->stopping || engine->failed;
}

/* Returns a new id, made of the low 16 bits of the member id, the startup time
 * and a counter. Ids are unique across restarts (see start_ids), and among
 * members whose ids differ in those bits. Any thread. */
uint64_t engine_next_id(struct engine *engine);
/* Returns whether this member is the only voter. Main loop only. */
bool engine_is_sole_voter(const struct engine *engine);
uint64_t engine_election_ns(const struct engine *engine);
unsigned engine_election_ticks(const struct engine *engine);
/* Returns the request timeout: 5 s plus two election timeouts. */
uint64_t engine_timeout_ns(const struct engine *engine);

/* Queues `run` for the loop. Tasks run in order, also during shutdown. Any thread. */
void engine_run(struct engine *engine, struct loop_task *task);

/* ---- work.c: background jobs, which engine_detach waits for ---- */

/* Runs blocking work on libuv's pool, after earlier work of the same queue. */
void engine_work(struct engine *engine, struct node_work *work);

/* A long job with its own thread. Embedded in its owner, which sets the first three
 * fields and keeps it valid until `done` is called. */
struct engine_thread {
    const char *name;
    /* Runs on the thread. Shutdown waits for it, so its owner must make it return. */
    int (*run)(struct engine_thread *thread, struct errmsg *msg);
    /* Runs on the loop, after the thread has exited. May free or restart the job. */
    void (*done)(struct engine_thread *thread);

    bool running; /* from engine_start_thread until `done` is called */
    /* For `done`: the result of `run`, or the error of creating the thread. */
    int err;
    struct errmsg msg;

    /* Private to work.c. */
    struct engine *engine;
    pthread_t id;
    bool joinable;
    struct loop_task ended;
};
/* Starts the job, which must not be running. `done` is always called, but not before
 * this returns. */
void engine_start_thread(struct engine *engine, struct engine_thread *thread);

/* Keeps the engine open for another kind of asynchronous operation, until the matching
 * engine_release. */
void engine_hold(struct engine *engine);
void engine_release(struct engine *engine);
bool engine_is_held(const struct engine *engine);

/* ---- pump.c ---- */

/* Carries out Raft's updates until none is left or the time for applying is
 * used up. A nested call does nothing. */
void engine_pump(struct engine *engine);
/* Adopts the configuration of an installed snapshot, and the index and term at
 * which its image ends. Call it before engine_installed. */
void engine_jump(struct engine *engine, const struct raft_snapshot *snapshot,
                 uint64_t applied, uint64_t applied_term);
/* Reports the result of the `install` hook, and resumes the appends that waited. */
void engine_installed(struct engine *engine, bool failed);

/* ---- sync_gate.c ---- */

/* Blocks until every entry that was applied before the call is synced to the WAL. ERR_IO
 * if the WAL has failed. Any thread but the loop, until engine_free. */
int engine_await_wal(struct engine *engine, struct errmsg *msg);

/* ---- propose.c ---- */

/* Encodes the request and queues it for the loop. Any thread. */
void engine_propose(struct engine *engine, struct node_request *request);
/* Like engine_propose, but fails with ERR_NOT_LEADER unless this member is the
 * leader of `term` when the request reaches Raft. A leader's decision must not
 * enter the log through its successor. */
void engine_propose_in_term(struct engine *engine, struct node_request *request,
                            uint64_t term);
/* Proposes a request without the queue, but after any held requests. Its `id`,
 * `entry`, `conf_change` and `only_term` must be set. */
void engine_propose_now(struct engine *engine, struct node_request *request);

/* ---- respond.c ---- */

/* Return this member's pending request for a normal entry, or for the
 * configuration change with that id. NULL if there is none. */
struct node_request *engine_waiting(const struct engine *engine,
                                    const struct raft_entry *entry);
struct node_request *engine_waiting_for(const struct engine *engine,
                                        uint64_t id);
/* Completes an applied request and calls its `done`. Takes the contents of `body`. */
void engine_respond(struct engine *engine, struct node_request *request,
                    int err, struct buf *body);
/* Like engine_respond, but the caller sets `err` and calls `done` later. */
void engine_respond_later(struct engine *engine, struct node_request *request,
                          struct buf *body);

/* ---- internal_request.c: the member's own proposals ---- */

/* Proposes the message with root's permissions; a failure is only logged.
 * `only_term` is as for engine_propose_in_term, or 0 for any term. */
void engine_propose_internal(struct engine *engine, enum request_kind kind,
                             const ProtobufCMessage *message,
                             uint64_t only_term);

/* Proposes a former leader's message. Its transfer completes only after the result, or an
 * election timeout after the new leader is known, so that a shutdown does not drop it. */
void engine_propose_to_successor(struct engine *engine, enum request_kind kind,
                                 const ProtobufCMessage *message);

/* An internal request whose result the caller needs. Embed it in the callback's
 * context. */
struct internal_request {
    struct node_request request;
    struct buf payload;
    uint64_t only_term; /* as for engine_propose_internal */
};
void engine_propose_awaited(struct engine *engine,
                            struct internal_request *internal,
                            enum request_kind kind,
                            const ProtobufCMessage *message,
                            void (*done)(struct node_request *request));
/* Frees the payload and the response, and returns the enclosing struct. Call it
 * in the `done` of engine_propose_awaited. */
struct internal_request *internal_request_done(struct node_request *request);

/* ---- read.c ---- */

/* Returns whether every acknowledged write is readable without a barrier. Any
 * thread. */
bool engine_reads_free(const struct engine *engine);
/* Starts a read barrier. `done` is called once, with `err` set: before this
 * returns if engine_reads_free, otherwise on the loop. Any thread. */
void engine_barrier(struct engine *engine, struct node_barrier *barrier);
/* Calls `done` on the loop once the log is applied up to `index`. Fails with
 * ERR_TIMEOUT after 1 s, or at once if 1,000 such waits are pending. Any thread. */
void engine_await_index(struct engine *engine, struct node_barrier *barrier,
                        uint64_t index);

/* ---- freshness.c ---- */

/* Returns false if this member may be stale after a pause or a leader change. */
bool engine_is_fresh(const struct engine *engine);

/* ---- reports.c ---- */

/* Returns the largest backlog of the other members that a commit needs. Any thread. */
uint64_t engine_quorum_backlog_bytes(const struct engine *engine);

/* ---- transferee.c ---- */

/* Records since when this member's connection to the voter's registered URL has worked
 * (0: it does not), and whether the voter has a stream open to this member. Call it for
 * every voter on every tick. */
void engine_note_link(struct engine *engine, uint64_t id,
                      uint64_t dialed_since_ns, bool has_dialed);
/* For a leader: returns whether `id` is a voter without which the voters that have
 * responded within an election timeout form no quorum. */
bool engine_quorum_needs(const struct engine *engine, uint64_t id);

/* ---- fast_failover.c ---- */

/* Reports that a member's process has exited. If it was the leader and a majority
 * has seen the exit, a new leader is elected before the election timeout. */
void engine_died(struct engine *engine, uint64_t id);

/* ---- validate.c: messages from other members ---- */

/* Returns why the message is invalid, in the form of raft_refusal, or NULL. */
const char *engine_refusal(struct engine *engine,
                           const struct raft_message *message);
/* Validates the message and passes it to Raft. Returns the reason if it is
 * refused, and NULL if it is accepted, deferred or silently dropped. */
const char *engine_receive(struct engine *engine,
                           const struct raft_message *message);

/* ---- leadership.c: leadership transfer ---- */

void engine_move_leader(struct engine *engine, struct node_transfer *transfer);
/* Transfers leadership to the best connected voter (transferee.c): before a
 * shutdown, when the store is damaged, and for a MoveLeader with
 * CLUSTER_ANY_TRANSFEREE. Waits at most two election timeouts. ERR_NOT_LEADER;
 * ERR_UNHEALTHY if no other voter is connected. */
void engine_hand_over(struct engine *engine, struct node_transfer *transfer);
/* For the `leads` hook: returns whether a transfer has ended this member's leadership. */
bool engine_has_handed_over(const struct engine *engine);
/* Returns how many members, including this one, have been continuously
 * connected since `since_ns`. */
size_t engine_connected_since(const struct engine *engine, uint64_t since_ns,
                              bool voters_only);

#endif
