/* Defines the leader's view of one member, and the window of appends in flight
 * to it. */
#ifndef RAFT_PROGRESS_H
#define RAFT_PROGRESS_H

#include "chorad/raft.h"

struct inflight {
    uint64_t index; /* the last entry in the message */
    uint64_t bytes;
};

/* A ring of append messages that haven't been acknowledged, in order. It
 * grows up to `size`. */
struct inflights {
    size_t start;
    size_t count;
    uint64_t bytes;
    size_t size;
    uint64_t max_bytes; /* 0: no limit */
    struct inflight *ring;
    size_t ring_len;
};

void inflights_init(struct inflights *in, size_t size, uint64_t max_bytes);
void inflights_close(struct inflights *in);
/* Must not be full. */
void inflights_add(struct inflights *in, uint64_t index, uint64_t bytes);
/* Forgets messages whose last entry is at or below `index`. */
void inflights_free_to(struct inflights *in, uint64_t index);
bool inflights_full(const struct inflights *in);
void inflights_reset(struct inflights *in);

struct progress {
    uint64_t id;
    /* The member's log is known to match the leader's up to this index. */
    uint64_t match;
    /* The next entry to send; always > match. Entries between the two are in
     * flight. */
    uint64_t next;
    /* The highest commit index in flight to the member. */
    uint64_t sent_commit;
    enum raft_progress_state state;
    /* SNAPSHOT: the index of the snapshot that was sent. */
    uint64_t pending_snapshot;
    /* The newest round of read heartbeats that the member has acknowledged. */
    uint64_t read_round;
    /* The member has responded since the last quorum check. Always true for the
     * leader. */
    bool recent_active;
    /* Appends wait for the next response: a probe is in flight, or the window is
     * full. */
    bool flow_paused;
    /* The heartbeat interval has passed since the last check for lost appends. */
    bool probe_due;
    bool is_learner;
    struct inflights inflights;
};

void progress_become_probe(struct progress *pr);
void progress_become_replicate(struct progress *pr);
void progress_become_snapshot(struct progress *pr, uint64_t index);
/* Records a sent append with `entries` entries and `bytes` payload bytes. */
void progress_sent_entries(struct progress *pr, size_t entries, uint64_t bytes);
/* Returns true if sending `commit` could advance the member's commit index. */
bool progress_can_bump_commit(const struct progress *pr, uint64_t commit);
/* Records an acknowledgement up to `index`. Returns true if `match` advanced. */
bool progress_update(struct progress *pr, uint64_t index);
/* Lowers `next` after the member rejected the append that follows index `rejected`.
 * `hint` is its last index that may match. Returns false if the rejection is
 * stale. */
bool progress_decrease(struct progress *pr, uint64_t rejected, uint64_t hint);
bool progress_paused(const struct progress *pr);

/* Formats "StateProbe match=0 next=1 ..." into `buf`, truncating it. Returns
 * `buf`. */
const char *progress_text(const struct progress *pr, char *buf, size_t size);

#endif
