/* Encodes what members report to each other in fields of Raft messages that Raft does not
 * read. Pure functions.
 *
 *   message           | index         reject_hint  log_term      commit     reject
 *   ------------------+------------------------------------------------------------------
 *   MsgHeartbeat      | -             backlog      -             (Raft)     -
 *   MsgHeartbeatResp  | delay, in ms  backlog      priority + 1  dialed_by  clients wait
 *   MsgAppResp        | (Raft)        backlog      -             -          (Raft)
 *     with `reject`   | (Raft)        (Raft)       (Raft)        -          (Raft)
 *   MsgTimeoutNow     | 1 if manual   -            -             -          -
 *   MsgSnap           | image bytes   -            (repair)      -          -
 *
 * etcd ignores these fields and sends 0, as does a release that predates one of them. So 0
 * must always be a harmless value, and a field never changes its meaning. */
#ifndef CHORAD_NODE_HEALTH_REPORT_H
#define CHORAD_NODE_HEALTH_REPORT_H

#include "chorad/raft.h"

/* Decoded delays are capped at this value, so that sums of nanoseconds cannot overflow. */
#define HEALTH_REPORT_DELAY_MAX_MS UINT32_MAX

struct health_report {
    /* A follower's unflushed writes. From the leader: the backlog that limits the write
     * rate of all members. */
    uint64_t backlog_bytes;
    /* The longer of the follower's current stall and its last sync. */
    uint64_t delay_ms;
    /* The follower's --leader-priority, or 0 while it is unfit to lead. Below UINT64_MAX. */
    uint64_t priority;
    /* The voters that have a stream open to the follower, plus the follower itself. */
    uint64_t dialed_by;
    /* New clients of the follower wait to connect. */
    bool clients_are_waiting;
    /* Set by decoding if the message has no priority. `priority` is then 1, the flag's
     * default, and `dialed_by` is UINT64_MAX. */
    bool is_blank;
    /* An operator has asked for this leadership transfer. */
    bool is_manual;
    /* The size of the database image that follows the message; 0: unknown. */
    uint64_t image_bytes;
};

/* Returns whether the message carries `backlog_bytes`. */
bool health_report_has_backlog(const struct raft_message *message);

/* Stores the values that the message's type carries. Changes no field that Raft reads. */
void health_report_encode(const struct health_report *report,
                          struct raft_message *message);

/* Accepts any message. Values that its type does not carry are zero. */
struct health_report health_report_decode(const struct raft_message *message);

#endif
