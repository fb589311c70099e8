/* Implements the Raft consensus algorithm as a pure state machine with the
 * semantics of etcd's raft. It has no clock, does no I/O, and draws random
 * numbers only from a seed.
 *
 * Terms
 *
 *   term        A numbered period with at most one leader.
 *   entry       An element of the log, identified by its index and term.
 *   voter       A member that counts towards a quorum. A learner receives the
 *               log but does not count.
 *   quorum      A majority of the voters; in a joint configuration, a majority
 *               of both the old and the new voters.
 *   hard state  The term, vote and commit index, which are stored on disk.
 *   committed   An entry that every later leader is guaranteed to have.
 *   applied     A committed entry that the state machine has executed.
 *   snapshot    A state machine image that replaces the log up to its index.
 *   update      The work that the core hands to its caller.
 *   append      The part of an update that must be written to disk.
 *
 * Algorithm
 *
 * A voter without leader contact for a randomized election timeout requests
 * votes for the next term. With `pre_vote` it first checks that it could win,
 * without raising its term. With the votes of a quorum it becomes leader and
 * appends an empty entry. The leader sends its entries to every member. A
 * follower accepts them if its log contains the entry that precedes them, and
 * overwrites conflicting entries; otherwise the leader retries from an earlier
 * index, or sends a snapshot if that index is compacted. An entry of the
 * leader's term commits, with all entries before it, once a quorum has it on
 * disk.
 *
 * The caller passes in events and then takes one `struct raft_update`, which
 * lists what to persist, send and apply, and which reads may proceed:
 *
 *       events -> raft_tick, raft_step, raft_propose, raft_read_index, ...
 *                         |
 *                    raft_update()  ------------------------------+
 *                         |                                       |
 *    messages: send now   |  committed: apply, then      append: to the WAL
 *                         |  raft_applied()              writer, then
 *                         |                              raft_append_done()
 *                         +---------> next raft_update() <--------+
 *
 * With `async_storage`, which the node uses, several appends may be in flight,
 * and a leader sends entries while its own copy is still being written.
 * Without it, the caller completes one update (persist, then send, then apply)
 * and calls raft_advance().
 *
 * Invariants
 *
 * 1. A member votes at most once in a term, and only for a candidate whose log
 *    is at least as up to date as its own.
 * 2. Two logs that share an entry are identical up to that entry.
 * 3. A committed entry is never overwritten, and the commit index of a running
 *    member never decreases. Only committed entries are applied, in order.
 * 4. A message that promises durability (an append or vote response, or the
 *    leader's acknowledgement of its own entries) waits in `struct raft_append`
 *    until raft_append_done(). Appends must reach the disk and be returned in
 *    the order in which they were taken.
 * 5. A configuration change takes effect when it is applied. The leader accepts
 *    no second change until the first is applied.
 * 6. One `struct raft` belongs to one thread. Only a `struct raft_append` and
 *    references to `struct shared` payloads may cross threads.
 *
 * Sources: Ongaro, "Consensus: Bridging Theory and Practice", 2014 (chapter 3
 * basics, 3.10 leader transfer, 4.3 joint consensus, 6.4 ReadIndex, 9.6
 * pre-vote). Behaviour and log lines follow go.etcd.io/raft/v3 3.6. */
#ifndef CHORAD_RAFT_H
#define CHORAD_RAFT_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct raft;

/* ---- entries, hard state and snapshots ----------------------------------- */

/* "No member": no leader, no vote. Never a valid id. */
#define RAFT_NONE UINT64_C(0)
/* Senders of RAFT_MSG_STORAGE_APPEND_RESP; never valid member ids. */
#define RAFT_APPEND_THREAD UINT64_MAX
#define RAFT_APPLY_THREAD (UINT64_MAX - 1)
#define RAFT_NO_LIMIT UINT64_MAX

/* Numbers as on the wire (raftpb.EntryType). */
enum raft_entry_type {
    RAFT_ENTRY_NORMAL = 0,
    RAFT_ENTRY_CONF_CHANGE = 1,
    RAFT_ENTRY_CONF_CHANGE_V2 = 2,
};

/* One log entry. `data` points anywhere into `owner`, so many entries can share one
 * received buffer. Without a payload, `owner` is NULL and `len` is 0; `data` is then
 * NULL for an absent payload and non-NULL for an empty one. Each retained copy of the
 * struct holds one reference on `owner`. */
struct raft_entry {
    uint64_t term;
    uint64_t index;
    const uint8_t *data;
    uint32_t len;
    enum raft_entry_type type;
    struct shared *owner;
};

/* Takes one more reference for a copy of the entry. */
static inline void raft_entry_ref(const struct raft_entry *entry)
{
    if (entry->owner != NULL)
        shared_ref(entry->owner);
}

static inline void raft_entry_unref(const struct raft_entry *entry)
{
    if (entry->owner != NULL)
        shared_unref(entry->owner);
}

/* Returns an entry with term and index 0 and a copy of `data`. The caller owns its
 * reference. */
struct raft_entry raft_entry_new(enum raft_entry_type type, const void *data,
                                 size_t len);

/* Returns the size as an encoded raftpb.Entry, counting fields that are 0. All byte
 * limits use this size, except max_uncommitted_size and max_inflight_bytes, which
 * count only payloads. */
uint64_t raft_entry_size(const struct raft_entry *entry);

/* The persistent state other than entries and snapshot. Zeroed means "none yet". */
struct raft_hard_state {
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
};

/* A sorted set of member ids; zeroed memory is the empty set. `ids` is
 * malloc'ed. */
struct raft_ids {
    uint64_t *ids;
    size_t count;
};

bool raft_ids_has(const struct raft_ids *set, uint64_t id);
/* Inserts the id in order, unless the set already contains it. */
void raft_ids_add(struct raft_ids *set, uint64_t id);
void raft_ids_remove(struct raft_ids *set, uint64_t id);
struct raft_ids raft_ids_copy(const struct raft_ids *set);
void raft_ids_close(struct raft_ids *set);

/* A configuration as it is stored (raftpb.ConfState). Joint if
 * voters_outgoing isn't empty. Zeroed memory is the empty configuration. */
struct raft_conf_state {
    struct raft_ids voters;
    struct raft_ids learners;
    struct raft_ids voters_outgoing;
    /* Voters that become learners when the joint state is left. */
    struct raft_ids learners_next;
    /* The leader leaves the joint configuration automatically after applying it. */
    bool auto_leave;
};

struct raft_conf_state raft_conf_state_copy(const struct raft_conf_state *cs);
void raft_conf_state_close(struct raft_conf_state *cs);
bool raft_conf_state_equal(const struct raft_conf_state *a,
                           const struct raft_conf_state *b);

/* The log position and configuration of a state machine image. Reference counted, and
 * immutable once shared. */
struct raft_snapshot {
    atomic_uint refs;
    uint64_t index;
    uint64_t term;
    struct raft_conf_state conf_state;
    /* Opaque; the core passes it on. NULL for none. */
    struct shared *data;
};

/* Returns a snapshot with one reference. Copies `cs` (NULL: empty) and takes over one
 * reference on `data`, which may be NULL. */
struct raft_snapshot *raft_snapshot_new(uint64_t index, uint64_t term,
                                        const struct raft_conf_state *cs,
                                        struct shared *data);
struct raft_snapshot *raft_snapshot_ref(struct raft_snapshot *snapshot);
/* Accepts NULL. */
void raft_snapshot_unref(struct raft_snapshot *snapshot);

/* ---- configuration changes ----------------------------------------------- */

/* Numbers as on the wire (raftpb.ConfChangeType). */
enum raft_conf_change_type {
    RAFT_CONF_ADD_NODE = 0,
    RAFT_CONF_REMOVE_NODE = 1,
    RAFT_CONF_UPDATE_NODE = 2,
    RAFT_CONF_ADD_LEARNER = 3,
};

/* raftpb.ConfChangeTransition. */
enum raft_conf_transition {
    /* One change: simple. Several: joint, left automatically. */
    RAFT_CONF_AUTO = 0,
    RAFT_CONF_JOINT_IMPLICIT = 1,
    /* Joint until an empty change is proposed. */
    RAFT_CONF_JOINT_EXPLICIT = 2,
};

struct raft_conf_single {
    enum raft_conf_change_type type;
    uint64_t node_id;
};

#define RAFT_CONF_CHANGES_MAX 128

/* A raftpb.ConfChange (v1: exactly one change, automatic, with `id`) or a
 * raftpb.ConfChangeV2. Zeroed memory is the change that leaves the joint
 * state. `context` is opaque and borrowed. */
struct raft_conf_change {
    bool v1;
    uint64_t id; /* v1 only */
    enum raft_conf_transition transition;
    size_t change_count;
    struct raft_conf_single changes[RAFT_CONF_CHANGES_MAX];
    struct bytes context;
};

/* Decodes an entry of type CONF_CHANGE or CONF_CHANGE_V2; `cc->context` then
 * points into the entry. ERR_CORRUPT for bytes that don't decode and for
 * more than RAFT_CONF_CHANGES_MAX changes. */
int raft_conf_change_decode(struct raft_conf_change *cc,
                            enum raft_entry_type type, const uint8_t *data,
                            size_t len);
/* Returns an entry with the change in etcd's encoding. The caller owns its
 * reference. */
struct raft_entry raft_conf_change_entry(const struct raft_conf_change *cc);

/* ---- messages ------------------------------------------------------------ */

/* Numbers as on the wire (raftpb.MessageType). */
enum raft_message_type {
    RAFT_MSG_HUP = 0,
    RAFT_MSG_BEAT = 1,
    RAFT_MSG_PROP = 2,
    RAFT_MSG_APP = 3,
    RAFT_MSG_APP_RESP = 4,
    RAFT_MSG_VOTE = 5,
    RAFT_MSG_VOTE_RESP = 6,
    RAFT_MSG_SNAP = 7,
    RAFT_MSG_HEARTBEAT = 8,
    RAFT_MSG_HEARTBEAT_RESP = 9,
    RAFT_MSG_UNREACHABLE = 10,
    RAFT_MSG_SNAP_STATUS = 11,
    RAFT_MSG_CHECK_QUORUM = 12,
    RAFT_MSG_TRANSFER_LEADER = 13,
    RAFT_MSG_TIMEOUT_NOW = 14,
    RAFT_MSG_READ_INDEX = 15,
    RAFT_MSG_READ_INDEX_RESP = 16,
    RAFT_MSG_PRE_VOTE = 17,
    RAFT_MSG_PRE_VOTE_RESP = 18,
    RAFT_MSG_STORAGE_APPEND = 19,
    RAFT_MSG_STORAGE_APPEND_RESP = 20,
    RAFT_MSG_STORAGE_APPLY = 21,
    RAFT_MSG_STORAGE_APPLY_RESP = 22,
    RAFT_MSG_FORGET_LEADER = 23,
};
#define RAFT_MSG_TYPES 24

/* raftpb.Message. The fields that each type uses:
 *
 *   PROP                entries, for the leader of the term (term 0, which
 *                       etcd sends: for any leader)
 *   APP                 log_term/index before the entries, entries, commit
 *   APP_RESP            index acknowledged, or: reject, index rejected,
 *                       reject_hint/log_term of the last entry that may match
 *   VOTE, PRE_VOTE      log_term/index of the candidate's last entry,
 *                       context "CampaignTransfer" during a leader transfer
 *   SNAP                snapshot
 *   HEARTBEAT(_RESP)    commit, context (while reads wait), which is echoed
 *   READ_INDEX          entries[0].data: the request's context
 *   READ_INDEX_RESP     the same, and index
 *   TRANSFER_LEADER     from: the transfer target
 *   STORAGE_APPEND_RESP index/log_term of the last entry written, snapshot
 */
struct raft_message {
    enum raft_message_type type;
    bool reject;
    uint64_t to;
    uint64_t from;
    uint64_t term;
    uint64_t log_term;
    uint64_t index;
    uint64_t commit;
    uint64_t reject_hint;
    /* A malloc'ed array, each entry with its reference. */
    struct raft_entry *entries;
    size_t entry_count;
    /* One reference, or NULL. */
    struct raft_snapshot *snapshot;
    /* One reference, or NULL. */
    struct shared *context;
};

/* Releases everything that the message owns and zeroes it. */
void raft_message_close(struct raft_message *message);
/* Returns a copy with its own entry array and its own references. */
struct raft_message raft_message_copy(const struct raft_message *message);
/* Returns etcd's name for the type, such as "MsgApp". Never NULL. */
const char *raft_message_type_name(enum raft_message_type type);
/* Returns true for types that must never arrive from the network. */
bool raft_message_is_local(enum raft_message_type type);

/* ---- settings ------------------------------------------------------------ */

enum raft_log_level {
    RAFT_LOG_DEBUG,
    RAFT_LOG_INFO,
    RAFT_LOG_WARN,
    RAFT_LOG_ERROR,
    RAFT_LOG_FATAL, /* the member aborts right after */
};

/* One line without newline, valid during the call. */
typedef void (*raft_log_cb)(void *arg, enum raft_log_level level,
                            const char *line);

enum raft_read_option {
    /* The leader confirms its leadership with a round of heartbeats. */
    RAFT_READ_SAFE,
    /* The leader relies on its lease. Requires check_quorum and bounded clock
     * drift. */
    RAFT_READ_LEASE,
};

struct raft_config {
    uint64_t id;
    /* Ticks. An election starts after [election_tick, 2 * election_tick - 1]
     * ticks without a leader. election_tick > heartbeat_tick > 0. */
    unsigned election_tick;
    unsigned heartbeat_tick;
    /* Maximum bytes of entries in one append message; 0: one entry per message. */
    uint64_t max_size_per_msg;
    /* Maximum bytes of entries returned for applying and not yet reported as applied;
     * 0: same as max_size_per_msg. */
    uint64_t max_committed_size;
    /* Maximum append messages and payload bytes in flight to one peer. A byte limit
     * of 0 means no limit. */
    size_t max_inflight_msgs;
    uint64_t max_inflight_bytes;
    /* Maximum uncommitted payload bytes that a leader accepts; 0: no limit. */
    uint64_t max_uncommitted_size;
    /* With async_storage, committed entries are returned for applying before they are
     * on this member's disk, while less than this many payload bytes and no
     * configuration change wait for the disk. 0: never. */
    uint64_t max_unsynced_apply_size;
    bool check_quorum;
    bool pre_vote;
    bool async_storage;
    bool disable_proposal_forwarding;
    bool disable_conf_change_validation;
    bool step_down_on_removal;
    /* With async_storage, requests votes before the candidate's term, vote and log
     * are durable. Unsafe: after a crash, it can campaign in the same term with a
     * shorter log, and count votes that were granted to the longer one. For
     * comparison with etcd, which does this. */
    bool early_vote_requests;
    /* Forwards proposals without a term, so that the leader of a later term can also
     * accept them. For comparison with etcd, which does this. */
    bool termless_proposals;
    /* Sends each proposal at once, and responds to appends that only advance the
     * commit index. For comparing with etcd, which does it. */
    bool eager_messages;
    /* Takes a heartbeat's commit index even if the log ends in an earlier term. Unsafe
     * for a directory that was rolled back. For comparison with etcd, which does this. */
    bool unchecked_commits;
    /* Ignores votes that arrive after the candidate's timeout, so that no election
     * completes on disks that slow. For comparison with etcd, which does this. */
    bool ignores_late_votes;
    /* Sends no commit index in vote requests. For comparison with etcd, which sends none. */
    bool commitless_vote_requests;
    enum raft_read_option read_option;
    uint64_t seed;
    /* Lines below log_level are not formatted. `log` may be NULL. */
    raft_log_cb log;
    void *log_arg;
    enum raft_log_level log_level;
};

/* Sets the defaults: election_tick 10, heartbeat_tick 1, max_size_per_msg 512 KiB,
 * max_inflight_msgs 512, max_uncommitted_size 1 GiB, check_quorum, pre_vote,
 * async_storage and RAFT_LOG_INFO. The caller must set `id` and `seed`. */
void raft_config_init(struct raft_config *config);

/* The stored state at startup. All pointers are borrowed. Zeroed memory describes a
 * member that has never run. */
struct raft_init {
    /* The commit index may lag; it is raised to `applied`. */
    struct raft_hard_state hard_state;
    /* The entry before entries[0]; entries up to here are compacted away.
     * 0/0 when the log starts at 1. */
    uint64_t base_index;
    uint64_t base_term;
    /* The configuration at index `applied`. */
    const struct raft_conf_state *conf_state;
    /* The newest snapshot that can be sent, or NULL. */
    struct raft_snapshot *snapshot;
    /* Contiguous from base_index + 1; the core takes its own references. */
    const struct raft_entry *entries;
    size_t entry_count;
    /* The last applied index. 0 is treated as base_index. */
    uint64_t applied;
    /* The member campaigns in this term or a later one, until its log has an entry of a
     * newer leader. Skipping terms is as safe as losing the elections in them. */
    uint64_t min_campaign_term;
};

/* Creates a follower in the stored term. `msg` may be NULL. ERR_INVALID: `config` is
 * invalid. ERR_CORRUPT: the stored state is inconsistent (entries with gaps or
 * decreasing terms, commit or applied outside the log, an invalid configuration). */
int raft_new(struct raft **out, const struct raft_config *config,
             const struct raft_init *init, struct errmsg *msg);
/* Frees the member. The caller frees outstanding appends with raft_append_close. */
void raft_free(struct raft *raft);

/* Starts a new cluster by appending one committed CONF_CHANGE entry per member, at
 * indexes 1..n of term 1. `changes` are v1 ADD_NODE changes with a context for the
 * state machine; every founding member must pass the same list. raft_update() returns
 * the entries as usual. The configuration is active at once, and applying them again
 * is harmless. ERR_INVALID if the log is not empty or `count` is 0. */
int raft_bootstrap(struct raft *raft, const struct raft_conf_change *changes,
                   size_t count);

/* ---- events -------------------------------------------------------------- */
/* Each of these may produce work for the next raft_update(). */

/* Advances the election and heartbeat timers by one tick. */
void raft_tick(struct raft *raft);

/* Refusal reason: a heartbeat commits more than this member can have acknowledged. */
#define RAFT_COMMIT_BEYOND_LOG "commit-beyond-log"
/* Refusal reason: entries conflict with locally committed entries. */
#define RAFT_CONTRADICTS_COMMITTED "contradicts-committed"

/* Validates a message from the network. Returns NULL, or a reason from a fixed set,
 * such as "commit-beyond-log"; the caller must then discard the message. Call it
 * before raft_step(), which assumes that peers follow Raft and aborts the process if
 * they do not. Messages from correct members always pass, even if they are delayed,
 * stale, duplicated or reordered, or if the sender lags, has restarted or is etcd.
 * The caller validates payloads. */
const char *raft_refusal(const struct raft *raft,
                         const struct raft_message *message);

/* Processes a message from a peer, or one of an append's responses. The message is
 * borrowed; the core takes the references that it needs. The caller must have
 * verified `from` and checked raft_refusal(). Errors need no handling beyond optional
 * logging. ERR_INVALID: a local type from the network, or a malformed message.
 * ERR_MEMBER_NOT_FOUND: a response from a member outside the configuration.
 * ERR_AGAIN: a forwarded proposal was dropped. */
int raft_step(struct raft *raft, const struct raft_message *message);

/* Proposes a batch of entries, using their type, data, len and owner. A leader
 * appends them and writes their terms and indexes into the array. A follower forwards
 * them and sets both to 0. A configuration change that is not allowed now is replaced
 * by an empty normal entry, even if the call then fails.
 *
 * The core takes over the entries' references only on success; the caller always
 * keeps the array. ERR_AGAIN: dropped because no leader is known, leadership is being
 * transferred, this member was removed, or too much is uncommitted. ERR_INVALID: a
 * configuration change does not decode. */
int raft_propose(struct raft *raft, struct raft_entry *entries, size_t count);
/* Like raft_propose, for one configuration change. */
int raft_propose_conf_change(struct raft *raft,
                             const struct raft_conf_change *cc);
/* Returns true if this member is the leader and its log may contain an unapplied
 * configuration change. Another change would then be replaced by an empty entry. */
bool raft_is_reconfiguring(const struct raft *raft);

/* Applies a committed configuration change. Call it for each such entry that the
 * application accepts, in order, before raft_applied() for that entry. Copies the new
 * configuration to `out` (may be NULL), which the caller closes. ERR_INVALID: the
 * change is invalid for the current configuration, which stays unchanged. */
int raft_apply_conf_change(struct raft *raft, const struct raft_conf_change *cc,
                           struct raft_conf_state *out);

/* Requests an index for a linearizable read (ReadIndex). The result is a
 * `struct raft_read` with the same context, which must have at least 1 byte and be
 * unique among pending requests. There is no result if no leader is known or
 * leadership is lost, so the caller must retry after a timeout. A sole voter that has
 * committed an entry of its term responds in the next update. */
void raft_read_index(struct raft *raft, const void *context, size_t len);

/* Starts an election now (refused, with a log line, if not a voter). */
void raft_campaign(struct raft *raft);
/* Starts a pre-vote, even if `pre_vote` is off. An election follows only if a quorum
 * grants it. */
void raft_pre_campaign(struct raft *raft);
/* Transfers leadership to `to`. A follower forwards the request to the leader. */
void raft_transfer_leader(struct raft *raft, uint64_t to);
/* Makes a follower forget its leader, so that it can vote for another member at once.
 * Ignored with RAFT_READ_LEASE. */
void raft_forget_leader(struct raft *raft);
/* Makes a leader a follower in the same term, e.g. because its disk stalls. Has no
 * effect in other roles. */
void raft_step_down(struct raft *raft);
/* Reports that a peer has refused this member as removed. With async_storage, one of an even
 * number of voters applies its own removal only after this call. */
void raft_report_removed(struct raft *raft);
/* Returns whether the log has such a removal, which has not been reported yet. */
enum raft_own_removal {
    RAFT_NO_OWN_REMOVAL,
    RAFT_OWN_REMOVAL_APPENDED,
    RAFT_OWN_REMOVAL_COMMITTED
};
enum raft_own_removal raft_own_removal(const struct raft *raft);
/* Reports that sending to the peer failed. The leader returns to probing it. */
void raft_report_unreachable(struct raft *raft, uint64_t id);
/* Makes the leader's next quorum check count the peer, as if it had responded. Unsafe with
 * RAFT_READ_LEASE. */
void raft_report_active(struct raft *raft, uint64_t id);
/* The last index that the peer has acknowledged to this leader; 0 in other roles. */
uint64_t raft_match(const struct raft *raft, uint64_t id);
/* Makes a leader forget the peer's acknowledgements after `index`, and probe its log
 * again. The commit index stays. */
void raft_lower_match(struct raft *raft, uint64_t id, uint64_t index);
/* Reports the result of sending a snapshot to the peer. */
void raft_report_snapshot(struct raft *raft, uint64_t id, bool ok);

/* ---- updates ------------------------------------------------------------- */

enum raft_role {
    RAFT_FOLLOWER,
    RAFT_CANDIDATE,
    RAFT_LEADER,
    RAFT_PRE_CANDIDATE,
};
/* Returns etcd's name for the role, such as "StateFollower". Never NULL. */
const char *raft_role_name(enum raft_role role);

struct raft_soft_state {
    uint64_t leader;
    enum raft_role role;
};

/* Reads requested with `context` may be served once `index` is applied. */
struct raft_read {
    uint64_t index;
    struct shared *context; /* the core's; valid as long as the update */
};

/* Work for the WAL writer, to be done in this order:
 *  1. if `snapshot`: install it; it replaces log and state machine;
 *  2. write the entries: entries[0].index may be at or below the last one
 *     written, which is then overwritten and truncated;
 *  3. write the hard state. Without must_sync, this is optional if the append
 *     contains only a new commit index, because the next append repeats it;
 *  4. if must_sync or `snapshot`: make it durable;
 * then pass it to raft_append_done(). Appends must complete in order, and several
 * may share one sync. An append that needs no sync (only a new commit index or
 * responses) must still complete after all earlier ones, because its responses may
 * acknowledge their writes. It is self-contained, so another thread may read it. */
struct raft_append {
    bool has_hard_state; /* changed since the previous append */
    bool must_sync;
    struct raft_hard_state hard_state;
    struct raft_snapshot *snapshot;
    struct raft_entry *entries;
    size_t entry_count;
    /* Messages that raft_append_done() sends, or handles locally if addressed to this
     * member, once this append and all earlier ones are durable. */
    struct raft_message *responses;
    size_t response_count;
    /* Private to the core. */
    size_t entry_cap;
    size_t response_cap;
    struct raft_append *next;
};

/* The work produced since the last update. The core owns the arrays. They are valid
 * until the next event or raft_update(), except that raft_apply_conf_change() may be
 * called while iterating over `committed`. The caller owns `append` until
 * raft_append_done(). */
struct raft_update {
    /* The leader or the role changed since the last update. */
    bool has_soft_state;
    struct raft_soft_state soft_state;
    const struct raft_read *reads;
    size_t read_count;
    /* Messages to peers. In async mode, send them at once; otherwise after `append`
     * is durable. To keep one, copy the struct and zero the original. */
    struct raft_message *messages;
    size_t message_count;
    /* NULL: nothing to persist. */
    struct raft_append *append;
    /* Entries to apply in order; then call raft_applied() for the last one. They are
     * durable locally once `append` and all earlier appends are. In async mode they
     * already are, unless max_unsynced_apply_size is set, and so is a commit index
     * that covers each configuration change among them. */
    const struct raft_entry *committed;
    size_t committed_count;
};

/* Returns true if raft_update() has work to return. Cheap. */
bool raft_has_update(const struct raft *raft);
/* Returns true if the next update contains entries to apply. */
bool raft_has_committed(const struct raft *raft);

/* Moves the pending work into `update`. In synchronous mode, raft_advance() must be
 * called before the next call. */
void raft_update(struct raft *raft, struct raft_update *update);

/* Async mode: reports that the append is complete (see `struct raft_append`), and
 * frees or recycles it. Its local responses are handled at once; those to peers
 * appear in the next update. */
void raft_append_done(struct raft *raft, struct raft_append *append);
/* Frees an append that will not be passed to raft_append_done(), e.g. at shutdown. */
void raft_append_close(struct raft_append *append);

/* Async mode: reports that an update's committed entries have been applied. `index`
 * is the last entry of that update. Updates must be reported in order. */
void raft_applied(struct raft *raft, uint64_t index);
/* Reports that the last update was applied only up to `index`. A later update returns
 * the remaining entries again. Call it before raft_applied(`index`). */
void raft_give_back(struct raft *raft, uint64_t index);

/* Reports whether the caller is still applying entries up to raft_init's `applied` from its
 * own storage. Meanwhile no entries are returned for applying, and the member does not
 * campaign, because its configuration may be outdated. Set it before the first event. */
void raft_set_replaying(struct raft *raft, bool replaying);
/* While `suspended`, no entries are returned for applying. The member still campaigns, unless
 * a configuration change is among them. */
void raft_suspend_applying(struct raft *raft, bool suspended);

/* Synchronous mode: reports that all work of the last update is complete. */
void raft_advance(struct raft *raft);

/* ---- log and snapshots --------------------------------------------------- */

/* The log from first_index to last_index is in memory. */
uint64_t raft_first_index(const struct raft *raft);
uint64_t raft_last_index(const struct raft *raft);
/* Returns the last index before the entries that wait for the disk. */
uint64_t raft_synced_index(const struct raft *raft);
/* Returns the first index of the longest log suffix whose size is at most `bytes`, or
 * last_index + 1 if the last entry alone is larger. Takes time proportional to the
 * number of entries before the result. */
uint64_t raft_first_within(const struct raft *raft, uint64_t bytes);
/* Gets an entry's term. ERR_NOTFOUND unless first_index - 1 <= index <=
 * last_index. */
int raft_term_at(const struct raft *raft, uint64_t index, uint64_t *term);
/* Returns the entry, borrowed until the next event, or NULL if it is not in
 * memory. */
const struct raft_entry *raft_entry_at(const struct raft *raft, uint64_t index);

/* Drops the entries up to and including `index`. index <= applied, and a
 * snapshot at or after `index` must have been set if there are peers.
 * ERR_INVALID: compacted already, or not applied and written yet. */
int raft_compact(struct raft *raft, uint64_t index);

/* Sets the snapshot to send to members that need compacted entries, replacing the
 * previous one. Takes over the reference. The sender of a SNAP message should
 * substitute a newer snapshot, because a member rejects one from before it joined. */
void raft_set_snapshot(struct raft *raft, struct raft_snapshot *snapshot);

/* ---- status -------------------------------------------------------------- */

struct raft_status {
    uint64_t id;
    uint64_t term;
    uint64_t vote;
    uint64_t commit;
    uint64_t applied;
    uint64_t leader;
    uint64_t lead_transferee;
    enum raft_role role;
    bool is_learner;
    uint64_t uncommitted_size;
    uint64_t unsynced_size; /* payload bytes that wait for the disk */
};

void raft_status(const struct raft *raft, struct raft_status *status);
/* Returns the active configuration, borrowed until the next raft_apply_conf_change()
 * or message. voters_outgoing is empty unless it is joint. */
const struct raft_conf_state *raft_conf_state(const struct raft *raft);

enum raft_progress_state {
    /* At most one append per heartbeat, to find the last matching entry. */
    RAFT_PROGRESS_PROBE,
    /* Appends stream without waiting. */
    RAFT_PROGRESS_REPLICATE,
    /* Waiting for a snapshot to arrive. */
    RAFT_PROGRESS_SNAPSHOT,
};

/* The leader's view of one member, which may be the leader itself. */
struct raft_progress_status {
    uint64_t id;
    uint64_t match;
    uint64_t next;
    enum raft_progress_state state;
    uint64_t pending_snapshot;
    size_t inflight_msgs;
    bool inflight_full;
    bool recent_active;
    bool is_learner;
    bool paused;
};

/* Fills `out` with at most `max` members, sorted by id, and returns the total number
 * of members. Returns 0 unless this member is the leader. */
size_t raft_progress(const struct raft *raft, struct raft_progress_status *out,
                     size_t max);

#endif
