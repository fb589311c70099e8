/* Defines struct engine, and declares the functions that only the engine's files call. */
#ifndef CHORAD_NODE_ENGINE_INTERNAL_H
#define CHORAD_NODE_ENGINE_INTERNAL_H

#include "chorad/base/units.h"
#include "node/engine.h"
#include "parts.h"

/* A follower with a slow disk stays current only while this many appends cover two of its
 * syncs. It is half of the transport's queue, because a commit message may follow each append. */
#define INFLIGHT_MESSAGES 2048

struct engine {
    struct module_flags flags;
    bool priority_requests; /* see engine_new */
    uint64_t member_id;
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
    bool applying;    /* the entry after `applied` is half applied */
    bool apply_waits; /* the `may_apply` hook has refused that entry */
    /* A snapshot from the leader is replacing the state; nothing is applied
     * from its append until it is installed. */
    bool replacing;
    /* The store is unusable and the process is about to restart. Raft still runs, so
     * that leadership can be handed over, but nothing is applied any more. */
    bool halted;
    bool defers_self_election;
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
    bool clients_are_waiting;   /* at this member */
    uint64_t clients_waited_ns; /* at any member, most recently; 0: never */
    struct transferees transferees;
    struct leader_priority priority;
    struct fast_failover fast_failover;
    struct engine_status status;
    struct engine_metrics metrics;
};

/* ---- engine.c ---- */

/* Releases what engine_init has acquired, but not the struct itself. */
void engine_close(struct engine *engine);

/* ---- wake.c ---- */

int wake_open(struct wake *wake, void (*turn)(void *arg), void *arg,
              struct errmsg *msg);
/* Registers with the loop. Call it after starting any prepare handle that
 * writes a pass's output, because libuv runs the newest handle first. */
void wake_start(struct wake *wake, uv_loop_t *loop);
/* Makes the loop call `turn` soon. Call it after queuing work. Any thread. */
void wake_up(struct wake *wake);
/* Schedules another call of `turn` for leftover work, after the loop has polled
 * its sockets and timers. */
void wake_again(struct wake *wake);
/* Calls `turn` at once. Only the loop's own callbacks may use it. */
void wake_now(struct wake *wake);
void wake_close(struct wake *wake);

/* ---- pending.c ---- */

void waiting_init(struct waiting *waiting);
void waiting_close(struct waiting *waiting);
void waiting_add(struct waiting *waiting, struct node_request *request);
struct node_request *waiting_find(const struct waiting *waiting, uint64_t id);
void waiting_remove(struct waiting *waiting, struct node_request *request);

/* ---- common.c ---- */

/* A disk counts as stalled after this time. A write may wait for two syncs, so it can time
 * out if each takes this long. */
uint64_t engine_stall_limit_ns(const struct engine *engine);

/* Runs queued tasks for up to `for_ns`, but at least one. Returns true if more
 * may be queued. */
bool engine_run_tasks(struct engine *engine, uint64_t for_ns);

/* ---- pump.c ---- */

/* Processes the appends that the WAL writer has finished. */
void engine_take_appended(struct engine *engine);

/* The time limit for applying entries in one step. Heartbeats, votes and other clients
 * wait meanwhile. */
#define APPLY_NS NS_PER_MS
/* Applies the entry after `applied`, or a slice of it (`applying`). Returns false if
 * `applied` has not advanced. */
bool engine_apply_next(struct engine *engine, const struct raft_entry *entry,
                       uint64_t now_ns);

/* ---- replay.c ---- */

/* Call it when Raft has been opened. */
void engine_begin_replay(struct engine *engine,
                         const struct wal_contents *contents);
/* Applies entries of the replay for a short time. Returns true if it can continue at once. */
bool engine_continue_replay(struct engine *engine);
/* Ends the replay, if there is one. Call it also when a snapshot takes its place. */
void engine_end_replay(struct engine *engine);
/* Starts a flush if the store's backlog is at least half of REPLAY_BACKLOG_BYTES, so that
 * it overlaps with applying. */
void engine_flush_backlog(struct engine *engine);

/* ---- apply_wait.c ---- */

/* Returns whether the entry after `applied` may be applied now. If not, a wait begins. */
bool engine_may_apply(struct engine *engine, const struct raft_entry *entry);
/* Ends the wait if possible. Call it at the start of each pump. */
void engine_check_apply_wait(struct engine *engine);

/* ---- catch_up.c ---- */

/* Call it after applying. It may leave an update in Raft. */
void engine_continue_catch_up(struct engine *engine);

/* ---- sync_gate.c ---- */

void sync_gate_init(struct sync_gate *gate);
void sync_gate_close(struct sync_gate *gate);
/* Records the result of the append with that number. WAL writer thread. */
void sync_gate_report(struct sync_gate *gate, uint64_t append, bool failed);

/* ---- submit.c ---- */

/* The limits of one batch of proposals. A follower forwards a batch as one
 * message. */
#define BATCH_MAX 1024
#define BATCH_BYTES ((size_t)1 << 20)

/* Proposes the requests' entries and sets their `term`. After an error, none is in a log. */
int engine_submit(struct engine *engine, struct node_request *const *batch,
                  size_t n);

/* ---- respond.c ---- */

/* Releases the entry of a request that is in no list, and calls its `done`. */
void engine_finish_request(struct node_request *request, int err);

/* ---- lost_requests.c ---- */

/* Records that an entry of `term` was applied. Requests from earlier terms that
 * still wait can never commit. They will be proposed again, with the exceptions
 * that is_lost lists. */
void engine_lose_before(struct engine *engine, uint64_t term);
/* Prevents waiting requests from being proposed again, because an installed
 * snapshot may already contain them. */
void engine_forget_terms(struct engine *engine);
/* Proposes the lost requests, as far as Raft accepts them. Proposing must be possible. */
void engine_propose_lost(struct engine *engine);

/* ---- propose.c ---- */

/* Drains the request queue, and proposes, holds or refuses each request. */
void engine_take_requests(struct engine *engine);
/* Updates `sync_wakes_loop`. Call it after an append is submitted or has returned, and
 * before the request queue is drained. */
void engine_choose_wakeup(struct engine *engine);
/* Returns whether the store's backlog blocks proposals. */
bool engine_store_is_full(const struct engine *engine);
/* Proposes lost and held requests, if proposing is possible now. */
void engine_release_held(struct engine *engine);
void engine_expire_requests(struct engine *engine, uint64_t now_ns);
/* Fails all waiting and held requests with `err`. */
void engine_fail_requests(struct engine *engine, int err);

/* ---- intake.c ---- */

void engine_open_intake(struct engine *engine);
/* Returns whether the caller must wake the loop. Any thread. */
bool engine_queue_proposal(struct engine *engine, struct node_request *request);
/* Reports the load to the policy, and may start a pause. Call it before each pump. */
void engine_update_intake(struct engine *engine);
/* Ends a pause whose time is over or whose batch is full, and proposes what it deferred.
 * Returns false if a pause continues. */
bool engine_resume_intake(struct engine *engine);
/* Ends a pause at once, and proposes nothing. */
void engine_end_pause(struct engine *engine);

/* ---- deferred.c ---- */

/* Returns whether a proposal must wait: the intake is paused, the store's backlog is too
 * large, or Raft would discard its configuration change. */
bool engine_must_defer(const struct engine *engine,
                       const struct raft_message *message);
/* Stores a copy of a proposal that Raft cannot accept now. */
void engine_defer(struct engine *engine, const struct raft_message *message);
/* Passes deferred proposals to Raft, in order, while it accepts them. */
void engine_release_deferred(struct engine *engine);
/* Drops the deferred proposals that expire by `now_ns`; UINT64_MAX drops all. */
void engine_expire_deferred(struct engine *engine, uint64_t now_ns);

/* ---- read.c ---- */

void engine_take_barriers(struct engine *engine);
/* Gives the current round's barriers their index, if `reads` has its result. */
void engine_reads_ready(struct engine *engine, const struct raft_read *reads,
                        size_t n);
/* Completes the barriers whose index is applied. */
void engine_release_barriers(struct engine *engine);
void engine_expire_barriers(struct engine *engine, uint64_t now_ns);
void engine_fail_barriers(struct engine *engine, int err);
/* Repeats the current round's ReadIndex request after a leader change. */
void engine_ask_again(struct engine *engine);

/* ---- freshness.c ---- */

/* Marks this member as possibly stale. */
void engine_lose_freshness(struct engine *engine);
/* Detects a pause since the last tick. Call it before updating `last_tick_ns`. */
void engine_check_sleep(struct engine *engine);
/* Starts this member's own read barrier, unless it is pending or there is no leader. */
void engine_ask_leader(struct engine *engine);
/* The same, only if this member may be stale. */
void engine_refresh(struct engine *engine);

/* ---- health_samples.c ---- */

/* Call it on every tick, after engine_check_stall. */
void engine_check_availability(struct engine *engine);
/* Records that this member has passed a read barrier, or has become leader. */
void engine_confirm_availability(struct engine *engine);
/* Records that this member has learned of another member's leadership. */
void engine_reset_leaderless_time(struct engine *engine);
/* Call it on every tick, and when a leader is found. */
void engine_check_stage(struct engine *engine, uint64_t now_ns);
/* Records that every write from before this member's startup is applied. */
void engine_begin_serving(struct engine *engine);

/* ---- leadership.c ---- */

/* Records the role and leader that Raft reports. Must not step Raft. */
void engine_note_leader(struct engine *engine,
                        const struct raft_soft_state *soft);
/* Sends waiting proposals and reads to the new leader. Call it after Raft's
 * update has been carried out. */
void engine_follow_leader(struct engine *engine);
/* Starts a transfer in Raft. `manual`: an operator has asked for it. The caller pumps. */
void engine_transfer(struct engine *engine, uint64_t to, bool manual);
void engine_check_transfers(struct engine *engine, uint64_t now_ns);
/* At startup, skips most of the first election timeout once a majority is
 * reachable. */
void engine_settle_ticks(struct engine *engine, uint64_t now_ns);
/* Starts an election at once if this member is the only voter. Returns whether
 * it did. */
bool engine_campaign_alone(struct engine *engine);

/* ---- transferee.c ---- */

/* Returns the voter's record, and creates it if there is none. */
struct transferee *engine_transferee(struct engine *engine, uint64_t id);
/* Recognizes a transfer in an accepted message. */
void engine_expect_leader(struct engine *engine,
                          const struct raft_message *message);
/* Call it on every tick, before any transfer. */
void engine_check_transferees(struct engine *engine, uint64_t now_ns);
/* Returns whether the follower is a reachable, stable and current voter. */
bool engine_may_receive_leadership(const struct engine *engine,
                                   const struct raft_progress_status *follower);
typedef bool (*transferee_filter)(const struct engine *engine,
                                  const struct raft_progress_status *follower);
/* For a leader that cannot stay. Returns the connected voter with the best rank
 * (transferee.c) among those that qualify (NULL: all), or RAFT_NONE. */
uint64_t engine_choose_transferee(const struct engine *engine,
                                  transferee_filter qualifies);

/* ---- stall.c ---- */

/* Measures this member's stall. A leader that has stalled for an election timeout hands
 * over if a quorum has faster disks. Call it on every tick. */
void engine_check_stall(struct engine *engine, uint64_t now_ns);
bool engine_may_campaign(const struct engine *engine);
/* Advances Raft's timers, unless a slow disk holds back this member's election. */
void engine_tick_raft(struct engine *engine);

/* ---- reports.c ---- */

/* Adds this member's report to an outgoing message. */
void engine_write_report(const struct engine *engine,
                         struct raft_message *message);
/* Records the report in an accepted message. */
void engine_read_report(struct engine *engine,
                        const struct raft_message *message);
/* On the leader, recomputes engine_quorum_backlog_bytes. Call it on every tick. */
void engine_update_backlog(struct engine *engine);
/* Returns the follower's latest report, which is all zero if there is none. */
const struct follower_report *engine_report_of(const struct engine *engine,
                                               uint64_t id);
/* Returns false also if the follower has not reported. */
bool engine_delay_is_below(const struct engine *engine, uint64_t id,
                           uint64_t limit_ns);

/* ---- priority.c ---- */

/* Updates what this member reports. A leader may start a transfer. Call it on every tick. */
void engine_check_priority(struct engine *engine, uint64_t now_ns);
/* Keeps leadership from returning soon after this leader has stalled. */
void engine_suspend_priority(struct engine *engine, uint64_t now_ns);

/* ---- fast_failover.c ---- */

void engine_fast_failover_open(struct engine *engine);

/* ---- metrics.c ---- */

void engine_metrics_open(struct engine *engine);
void engine_metrics_close(struct engine *engine);

#endif
