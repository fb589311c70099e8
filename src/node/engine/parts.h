/* Defines the parts of struct engine. Each comment names the file that owns the part. */
#ifndef CHORAD_NODE_ENGINE_PARTS_H
#define CHORAD_NODE_ENGINE_PARTS_H

#include "chorad/base/metrics.h"
#include "chorad/base/queue.h"
#include "chorad/batching.h"
#include "node/engine.h"
#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

/* wake.c */
struct wake {
    uv_poll_t poll;
    uv_prepare_t before_poll;
    int fd;
    atomic_uint state;
    void (*turn)(void *arg);
    void *arg;
};

/* work.c: jobs that wait for a thread of the queue. */
struct work_queue {
    struct list waiting;
    unsigned running;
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
    uint64_t longest_pause_ns; /* between two ticks */
    uint64_t awake_since_ns;
};

/* replay.c and catch_up.c */
struct startup_replay {
    bool active;
    struct wal_reread *reread; /* for the entries before Raft's log */
    atomic_bool flushing;
    struct raft_message
        dropped; /* owns nothing; `from` is RAFT_NONE if unset */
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

/* fast_failover.c */
struct fast_failover {
    uv_timer_t timer;
    uint64_t term; /* the term of the leader that exited */
    unsigned tries;
    bool has_seen_exit; /* cleared when a leader is known again */
};

/* status.c: a copy of Raft's state that other threads may read. */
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

/* metrics.c */
struct engine_metrics {
    struct metric *leader_changes;
    struct metric *failed;
    struct metric *read_failed;
    struct metric *read_slow;
    struct metric *disk_stall;
    struct metric *recent_sync;
};

#endif
