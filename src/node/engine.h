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
 * 2. Entries are applied in index order, and none twice.
 * 3. Appends return to Raft in the order of submission, and after the sync that
 *    they require. Those after a snapshot wait until it is installed.
 * 4. A request is proposed again only if it can no longer commit: an entry of a
 *    later term has been applied without it, and no snapshot was installed in
 *    between. Configuration changes and requests bound to one term are never
 *    proposed again.
 * 5. A barrier joins only a round that starts after it has arrived.
 * 6. After engine_fail, nothing more is applied and the member stops.
 * 7. Only the loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_H
#define CHORAD_NODE_ENGINE_H

#include "chorad/base/metrics.h"
#include "chorad/node_request.h"
#include "chorad/raft.h"
#include "chorad/wal.h"
#include <protobuf-c/protobuf-c.h>
#include <uv.h>

struct engine_config {
    uint64_t member_id;
    uint64_t heartbeat_ms;
    uint64_t election_ms;
    bool pre_vote;
    bool election_tick_advance; /* shorten the first wait for a leader */
    bool priority_requests;     /* revokes go on where too much is unapplied */
};

/* What the engine needs of the rest of the member; all of them are set, and
 * called on the loop but for `fatal`. None may call engine_pump, nor step Raft,
 * but for those that say so. */
struct engine_hooks {
    /* Raft's messages for other members, which are taken over. */
    void (*send)(void *arg, struct raft_message *messages, size_t n);
    /* Applies a committed entry. engine_waiting finds its pending request, and
     * engine_respond completes it. False: only a part is applied, and the engine calls
     * again with the same entry after the loop has served its other work. */
    bool (*apply)(void *arg, const struct raft_entry *entry, uint64_t now_ns);
    /* All that one update of Raft's has committed is applied. */
    void (*applied)(void *arg);
    /* Raft asks for nothing more for now. */
    void (*idle)(void *arg);
    /* The log says that this member goes on with a snapshot; it is put in the
     * place of what there is, and engine_installed follows. */
    void (*install)(void *arg, const struct raft_snapshot *snapshot);
    /* This member leads now, or does no more. */
    void (*leads)(void *arg, bool leads);
    /* It leads and has applied an entry of its own term, so that it has all
     * that was ever acknowledged. May come several times in a term. */
    void (*caught_up)(void *arg);
    /* A tick has passed: what else the member does by the clock. May
     * propose. */
    void (*tick)(void *arg, uint64_t now_ns);
    /* Since when (monotonic ns) that member has been reachable; 0: it isn't. */
    uint64_t (*active_since)(void *arg, uint64_t id);
    /* The id was a member once. */
    bool (*is_removed)(void *arg, uint64_t id);
    /* What is applied reaches the disk fast enough to take more. */
    bool (*has_room)(void *arg);
    /* Gives a request that the member makes itself the right to everything. */
    void (*authorize)(void *arg, struct node_request *request);
    /* Before each attempt to propose the request: may replace its entry with one that
     * older members can apply. An error fails the request. */
    int (*adapt)(void *arg, struct node_request *request);
    /* Any thread, once: the member can't go on. */
    void (*fatal)(void *arg, const char *why);
};

/* ---- the state, by the file that keeps it ---- */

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
    struct queue queue;        /* node_request.node; from any thread */
    struct node_request *held; /* until they may be proposed */
    struct node_request **held_tail;
    struct waiting waiting; /* proposed, not applied yet */
    uint64_t lost_before;   /* of these, what was proposed in an earlier term is
                               in no log that counts; 0: none of them */
    atomic_bool batching;   /* the end of a sync wakes the loop for them */
};

/* deferred.c: other members' proposals that nobody could take. */
struct deferred_list {
    struct deferred *first;
    uint64_t bytes;
};

/* read.c: those that wait for the round under way, those for the next one, and
 * those whose index is known, but not applied yet. */
struct reads {
    struct queue queue; /* node_barrier.node; from any thread */
    struct node_barrier *round;
    struct node_barrier *next;
    struct node_barrier *index;
    size_t awaiting; /* of these, whoever gave the index himself */
    uint64_t round_id;
    uint64_t round_started_ns;
    /* Any thread: a single voter that leads and has applied an entry of its
     * term; what is applied is all that was ever acknowledged. */
    atomic_bool free;
    bool alone; /* as it was when all that was committed had been applied */
};

/* freshness.c: how often this member may have missed something, and up to which
 * of these it has caught up. */
struct freshness {
    uint64_t gaps;
    uint64_t asked;
    uint64_t closed;
    bool is_asking;
    struct node_barrier barrier;
    uint64_t last_tick_ns;
    uint64_t awake_since_ns;
};

/* leadership.c */
struct leadership {
    uint64_t since_ns; /* when this member got to lead last */
    struct node_transfer *transfers;
    bool gives_up;      /* at the next tick */
    bool campaigned;    /* alone, at the start */
    bool ticks_settled; /* the first wait for a leader isn't to be shortened */
    uint64_t opened_ns;
};

/* work.c: jobs that wait for a thread of the queue. */
struct work_queue {
    struct list waiting;
    unsigned running;
};

/* fast_failover.c */
struct fast_failover {
    uv_timer_t timer;
    uint64_t term; /* that of the leader that has died */
    unsigned tries;
};

/* pump.c: appends on their way through the log's thread. */
struct appends {
    struct queue done;   /* append.back; from the log's thread */
    struct append *last; /* with the log's thread; NULL: none */
    struct append *idle; /* riders with no job to ride on */
    /* Whose snapshot is being installed; or NULL. The metrics read it. */
    struct append *_Atomic installed;
    struct append *behind_install; /* written, in order */
    struct append **behind_install_tail;
};

/* For other threads. */
struct engine_status {
    _Atomic uint64_t leader;
    _Atomic uint64_t term;
    _Atomic uint64_t commit;
    _Atomic uint64_t applied;
    atomic_bool is_leader;
};

struct engine_metrics {
    struct metric *leader_changes;
    struct metric *failed;
    struct metric *read_failed;
    struct metric *read_slow;
};

struct engine {
    struct engine_config config;
    const struct engine_hooks *hooks;
    void *arg;

    uv_loop_t *loop;
    uv_timer_t tick;
    struct wake wake;
    struct queue tasks;     /* node_task.node; from any thread */
    struct queue_node *due; /* taken out of it, to be run next */
    unsigned works;         /* that have to come back before the end */
    struct work_queue work_queues[NODE_QUEUES];
    atomic_bool stop_works; /* long ones should end */
    void (*ended)(void *arg);
    int handles; /* open ones, while closing */

    struct raft *raft;
    struct wal *wal;
    struct wal_writer *writer;
    struct arena scratch; /* of an entry that is looked at */

    bool stopping;
    bool detached; /* from the other members: about to close */
    bool pumping;
    bool applying;  /* the entry after `applied` is half applied */
    bool replacing; /* a snapshot of the leader's takes the state's place:
                       nothing is applied from its append on */
    /* The store is unusable and the process is about to restart. Raft still runs, so
     * that leadership can be handed over, but nothing is applied any more. */
    bool halted;
    atomic_bool failed;
    _Atomic uint64_t next_id;

    /* What Raft has told, and what is applied of it. */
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
    struct proposals proposals;
    struct deferred_list deferred;
    struct reads reads;
    struct freshness freshness;
    struct leadership leadership;
    struct fast_failover fast_failover;
    struct engine_status status;
    struct engine_metrics metrics;
};

/* ---- engine.c: the beginning and the end ---- */

/* What has to be there before anything is opened. */
int engine_init(struct engine *engine, uv_loop_t *loop,
                const struct engine_hooks *hooks, void *arg,
                struct errmsg *msg);
/* Raft over what the log holds; `conf` is the configuration at `applied`. */
int engine_open_raft(struct engine *engine, const struct wal_contents *contents,
                     uint64_t applied, uint64_t applied_term,
                     struct errmsg *msg);
/* The loop begins to serve: the first tick comes after a heartbeat. */
void engine_start(struct engine *engine);
/* What waits is answered ERR_STOPPED, new requests are refused so. */
void engine_stop(struct engine *engine);
/* The transport is gone. `ended` is called when no work is under way any
 * more. */
void engine_detach(struct engine *engine, void (*ended)(void *arg));
/* Lets go of the log and of Raft. */
void engine_shut(struct engine *engine);
/* `ended` is called when the handles are closed. */
void engine_close_handles(struct engine *engine, void (*ended)(void *arg));
void engine_free(struct engine *engine);

/* The member can't go on. Any thread. */
void engine_fail(struct engine *engine, const char *what, const char *why);
/* Nothing new is begun any more. */
static inline bool engine_ends(const struct engine *engine)
{
    return engine->stopping || engine->failed;
}

/* A fresh id: unique among members and over restarts. Any thread. */
uint64_t engine_next_id(struct engine *engine);
/* For how long a request may take. */
uint64_t engine_timeout_ns(const struct engine *engine);

/* Any thread; `run` is called on the loop, in order, also while stopping. */
void engine_run(struct engine *engine, struct node_task *task);
/* Runs blocking work on libuv's pool, after earlier work of the same queue. */
void engine_work(struct engine *engine, struct node_work *work);

/* ---- pump.c ---- */

/* Carries out what Raft asks for until it asks for nothing. */
void engine_pump(struct engine *engine);
/* Before engine_installed: what there is now is that of a snapshot, whose image
 * ends at `applied`. */
void engine_jump(struct engine *engine, const struct raft_snapshot *snapshot,
                 uint64_t applied, uint64_t applied_term);
/* The snapshot that `install` was called for is in its place, or can't be. */
void engine_installed(struct engine *engine, bool failed);

/* ---- propose.c ---- */

/* Any thread. */
void engine_propose(struct engine *engine, struct node_request *request);
/* Dropped (ERR_NOT_LEADER) unless this member leads in that term when its turn
 * comes: what a leader decides must not reach the log through its successor. */
void engine_propose_in_term(struct engine *engine, struct node_request *request,
                            uint64_t term);
/* Proposes a request whose id, entry, kind of entry and term are set, behind
 * those that wait. */
void engine_propose_now(struct engine *engine, struct node_request *request);
/* Who waits for this normal entry; or for a change of the configuration with
 * that id. NULL: nobody here. */
struct node_request *engine_waiting(const struct engine *engine,
                                    const struct raft_entry *entry);
struct node_request *engine_waiting_for(const struct engine *engine,
                                        uint64_t id);
/* It is applied, with that answer, whose bytes are taken. */
void engine_respond(struct engine *engine, struct node_request *request,
                    int err, struct buf *body);
/* As engine_respond, but it is the caller who calls `done`, later. */
void engine_respond_later(struct engine *engine, struct node_request *request,
                          struct buf *body);

/* ---- internal_request.c: what the member itself proposes ---- */

/* With all rights; nobody waits for the answer. With a term:
 * engine_propose_in_term; 0: any. */
void engine_propose_internal(struct engine *engine, enum request_kind kind,
                             const ProtobufCMessage *message,
                             uint64_t only_term);

/* One whose answer matters: embedded in what the callback is to find. */
struct internal_request {
    struct node_request request;
    struct buf payload;
};
void engine_propose_awaited(struct engine *engine,
                            struct internal_request *internal,
                            enum request_kind kind,
                            const ProtobufCMessage *message,
                            void (*done)(struct node_request *request));
/* In the callback: frees what the two functions have made. */
struct internal_request *internal_request_done(struct node_request *request);

/* ---- read.c ---- */

/* Whether all that was ever acknowledged can be read here and now, without a
 * barrier. Any thread. */
bool engine_reads_free(const struct engine *engine);
/* Any thread. `done` is called once, with `err` set: from inside this while
 * reads are free, else on the loop. */
void engine_barrier(struct engine *engine, struct node_barrier *barrier);
/* Any thread. `done` comes when the log has been applied up to `index`, or
 * after a second with ERR_TIMEOUT. */
void engine_await_index(struct engine *engine, struct node_barrier *barrier,
                        uint64_t index);

/* ---- freshness.c ---- */

/* False: this member may have missed something. */
bool engine_is_fresh(const struct engine *engine);

/* ---- fast_failover.c ---- */

/* The process of that member has ended: if it led, another one takes over before
 * the election timeout where a majority has seen the same. */
void engine_died(struct engine *engine, uint64_t id);

/* ---- validate.c: what other members say ---- */

/* Why no member sends the message, as raft_refusal has it; NULL: it may. */
const char *engine_refusal(struct engine *engine,
                           const struct raft_message *message);
/* Gives it to Raft unless there is a reason not to, which is returned. */
const char *engine_receive(struct engine *engine,
                           const struct raft_message *message);

/* ---- leadership.c: handing it on ---- */

void engine_move_leader(struct engine *engine, struct node_transfer *transfer);
/* Before a stop: to whom it has been connected for longest, if it leads. Waits
 * an election timeout for it at most. */
void engine_hand_over(struct engine *engine, struct node_transfer *transfer);
/* To how many of the members, itself counted in, there has been a connection
 * without a break since then. */
size_t engine_connected_since(const struct engine *engine, uint64_t since_ns,
                              bool voters_only);

#endif
