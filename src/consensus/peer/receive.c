/* Verifies the sender of a message before the node receives it. The node
 * validates the content. */
#include "internal.h"

#include "chorad/base/log.h"

/* Returns true for types that keep their original `from` when another member
 * forwards them. */
static bool keeps_first_sender(enum raft_message_type type)
{
    return type == RAFT_MSG_PROP || type == RAFT_MSG_READ_INDEX ||
           type == RAFT_MSG_TRANSFER_LEADER;
}

const char *peers_wrong_sender(const struct peers *peers, uint64_t sender,
                               const struct raft_message *m)
{
    if (m->to != peers->self.member_id)
        return "wrong-receiver";
    if (raft_message_is_local(m->type))
        return "local-type";
    if (m->from == RAFT_NONE)
        return "no-sender";
    /* `from` must be the sender, except in a forwarded message, where it may be
     * any known member. */
    if (m->from != sender && !keeps_first_sender(m->type))
        return "wrong-sender";
    if (m->from != sender && m->from != peers->self.member_id &&
        peers_find_member(peers, m->from) == NULL)
        return "wrong-sender";
    return NULL;
}

const char *peers_receive(struct peers *peers, uint64_t sender,
                          const struct raft_message *m)
{
    const char *why;

    if (peers->closing)
        return NULL;
    why = peers_wrong_sender(peers, sender, m);
    /* A snapshot must arrive through /raft/snapshot, followed by its
     * database. */
    if (why == NULL && m->type == RAFT_MSG_SNAP)
        why = "snapshot-without-database";
    if (why == NULL)
        why = peers->config.received(peers->config.arg, m);
    if (why != NULL)
        peers_refused(peers, why, sender, m, "");
    return why;
}

void peers_notify_removed(struct peers *peers, uint64_t by, bool verified)
{
    if (peers->closing ||
        (peers->config.accepts_refusal != NULL &&
         !peers->config.accepts_refusal(peers->config.arg, by)))
        return;
    if (!peers->notified_removed) {
        peers->notified_removed = true;
        log_warn("the member has been permanently removed from the cluster",
                 LOG_HEX("local-member-id", peers->self.member_id),
                 LOG_HEX("remote-peer-id", by));
        peers->config.removed(peers->config.arg);
    }
    if (verified && peers->config.removal_verified != NULL)
        peers->config.removal_verified(peers->config.arg);
}

enum peers_verdict peers_admit(const struct peers *peers, uint64_t from,
                               const struct http1_reader *head)
{
    if (peers->config.admit == NULL)
        return PEERS_ACCEPT;
    return peers->config.admit(peers->config.arg, from,
                               http1_value(head, WIRE_IDENTITY));
}

enum peers_verdict peers_judge_process(const struct peers *peers, uint64_t from,
                                       const struct http1_reader *head,
                                       bool at_url)
{
    uint64_t process_id = wire_process_id(head);

    if (peers->config.judge_process == NULL || process_id == 0)
        return PEERS_ACCEPT;
    return peers->config.judge_process(peers->config.arg, from, process_id,
                                       at_url);
}
