/* Defines a member's Raft state and the functions that the core's files
 * share. */
#ifndef RAFT_INTERNAL_H
#define RAFT_INTERNAL_H

#include "chorad/base/clock.h"
#include "log.h"
#include "logger.h"
#include "readonly.h"
#include "tracker.h"
#include "types.h"

/* Maximum completed appends that are kept for reuse. */
#define SPARE_APPENDS 4

struct raft {
    uint64_t id;
    uint64_t term;
    uint64_t vote;
    enum raft_role role;
    uint64_t leader;
    uint64_t lead_transferee;
    bool is_learner;
    /* At least the index of the last configuration change that may be unapplied. Only
     * one change may be pending. */
    uint64_t pending_conf_index;
    /* Leader only: payload bytes that were proposed and are not yet applied. */
    uint64_t uncommitted_size;
    /* If the last append was rejected: the leader's entry that it had to follow, and that
     * leader's term. Otherwise the term is 0. */
    struct entry_id rejected;
    uint64_t rejected_in_term;
    /* From raft_init. It applies while the last entry has `initial_log_term`. */
    uint64_t min_campaign_term;
    uint64_t initial_log_term;

    /* A pre-candidate that has timed out as this term's candidate keeps its votes. */
    bool was_candidate;
    struct votes earlier_votes;

    struct rlog log;
    struct tracker trk;
    struct readonly reads;

    /* Ticks since the last election or leader message, and since the last
     * heartbeat. */
    unsigned election_elapsed;
    unsigned heartbeat_elapsed;
    unsigned election_timeout; /* randomized */

    /* Messages to send at once, and messages to send when the current state is
     * durable. */
    struct messages msgs;
    struct messages msgs_after_append;
    struct raft_read *read_states;
    size_t read_count;
    size_t read_cap;

    /* The arrays returned by the last update, valid until the next one. */
    struct messages shown_msgs;
    struct raft_read *shown_reads;
    size_t shown_read_count;
    size_t shown_read_cap;
    struct raft_soft_state prev_soft;
    struct raft_hard_state prev_hard;
    struct raft_append *spare;
    size_t spare_count;
    /* Synchronous mode: the work that raft_advance() completes. */
    bool advance_due;
    struct raft_append *advance_append;
    uint64_t advance_applied;

    struct raft_snapshot *snapshot;
    struct prng random;
    struct raft_config config;
    struct logger logger;
};

#define DEBUG(r, ...) RAFT_LOG(&(r)->logger, RAFT_LOG_DEBUG, __VA_ARGS__)
#define INFO(r, ...) RAFT_LOG(&(r)->logger, RAFT_LOG_INFO, __VA_ARGS__)
#define WARN(r, ...) RAFT_LOG(&(r)->logger, RAFT_LOG_WARN, __VA_ARGS__)

enum campaign { CAMPAIGN_PRE, CAMPAIGN_ELECTION, CAMPAIGN_TRANSFER };
/* The context of a vote request during a leader transfer. Voters may grant it even
 * while they have contact with the leader. */
#define CAMPAIGN_TRANSFER_CONTEXT "CampaignTransfer"

/* step.c: processes any message, including local ones, without validating it. */
int core_step(struct raft *r, const struct raft_message *m);

/* send.c */
/* Sets the sender and term and queues the message. Takes over its references. */
void core_send(struct raft *r, struct raft_message m);

/* role.c */
void core_become_follower(struct raft *r, uint64_t term, uint64_t leader);
/* Returns the term in which this member would campaign. */
uint64_t core_next_term(const struct raft *r);
void core_become_candidate(struct raft *r);
void core_become_pre_candidate(struct raft *r);
void core_resume_candidacy(struct raft *r);
void core_become_leader(struct raft *r);
/* Returns true if this member may campaign: a voter that has no snapshot
 * pending and is not replaying (raft_set_replaying). */
bool core_promotable(const struct raft *r);

/* election.c */
/* Starts a campaign, unless this member is the leader, is not promotable, or has a
 * committed configuration change to apply. */
void core_hup(struct raft *r, enum campaign campaign);
void core_handle_vote(struct raft *r, const struct raft_message *m);
int core_step_candidate(struct raft *r, const struct raft_message *m);

/* leader.c */
int core_step_leader(struct raft *r, const struct raft_message *m);

/* propose.c */
/* Implements raft_propose on the leader. Writes terms and indexes into the array. On
 * success, the log takes over the entries' references. */
int core_propose(struct raft *r, struct raft_entry *entries, size_t count);
bool core_append(struct raft *r, struct raft_entry *entries, size_t count);
void core_reduce_uncommitted(struct raft *r, uint64_t size);

/* replicate.c */
void core_bcast_append(struct raft *r);
void core_bcast_heartbeat(struct raft *r);
/* Sends the member its next append, or a snapshot if the entries are compacted. Sends
 * an empty append only with `if_empty`. Returns true if it sent a message. */
bool core_send_append(struct raft *r, struct progress *pr, bool if_empty);
/* Commits the entries that a quorum has. Returns true if the commit index
 * advanced. */
bool core_try_commit(struct raft *r);

/* follower.c */
int core_step_follower(struct raft *r, const struct raft_message *m);
void core_handle_append(struct raft *r, const struct raft_message *m);
void core_handle_heartbeat(struct raft *r, const struct raft_message *m);
void core_handle_snapshot(struct raft *r, const struct raft_message *m);

/* read.c */
void core_leader_read_index(struct raft *r, const struct raft_message *m);
/* Broadcasts heartbeats if reads have arrived since the last round. */
void core_ask_for_reads(struct raft *r);
/* Returns a new context for outgoing heartbeats, or NULL if no read waits. It holds
 * the round number, which the responses echo. */
struct shared *core_read_context(struct raft *r);
void core_read_acked(struct raft *r, struct progress *pr,
                     const struct shared *context);
/* Processes the reads that waited for the first commit of the leader's term. */
void core_release_reads(struct raft *r);
/* Responds to every read that a quorum has confirmed. Also needed after a
 * configuration change, which can shrink the quorum. */
void core_respond_to_reads(struct raft *r);
/* Adds a read at `index` to the next update. `e` holds the request's context. */
void core_push_read(struct raft *r, uint64_t index, const struct raft_entry *e);

/* own_removal.c */
/* Returns the commit index for the hard state. It is below this member's removal while
 * the other voters may still need this member. */
uint64_t core_storable_commit(const struct raft *r);

/* member.c */
/* Reacts to a configuration that has just become active. */
void core_config_changed(struct raft *r);
void core_applied_to(struct raft *r, uint64_t index, uint64_t size);

#endif
