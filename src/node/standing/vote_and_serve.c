/* Decides whether a member may exchange Raft messages, vote and serve clients. */
#include "node/standing/vote_and_serve.h"

static enum standing_messages decide_messages(
    const struct standing_facts *facts)
{
    if (facts->awaits_founders || facts->awaits_admission ||
        facts->awaits_own_url || facts->lost_entries || facts->is_copy)
        return STANDING_NO_MESSAGES;
    /* A removed member has stepped down, so it sends no appends or heartbeats.
     * It still accepts them, because they may commit its removal and so
     * complete a pending request for that removal. */
    if (facts->is_removed)
        return STANDING_LISTENS;
    /* With a WAL that lacks acknowledged entries, its vote could elect a leader
     * that lacks them too. */
    if (facts->loss_suspected || facts->wal_unchecked)
        return STANDING_NO_VOTES;
    /* After an election it could no longer follow a restore (node/other_clusters.h). */
    if (facts->awaits_peers)
        return STANDING_NO_VOTES;
    return STANDING_ALL_MESSAGES;
}

static enum standing_id decide_id(const struct standing_facts *facts)
{
    if (facts->is_removed)
        return STANDING_ID_REMOVED;
    if (facts->diverged)
        return STANDING_ID_DIVERGED;
    /* A conflict between two histories is left to the operator. */
    if (facts->refused_as_replaced &&
        (facts->has_no_history || facts->founded_alone))
        return STANDING_ID_REPLACED;
    return STANDING_ID_VALID;
}

/* Returns why the member is excluded, or NULL. */
static const char *decide_exclusion(const struct standing_facts *facts)
{
    if (facts->is_removed)
        return "this member has been removed from the cluster";
    if (facts->is_copy)
        return "this process is a copy of a member that runs at its registered "
               "peer URL";
    if (facts->lost_entries)
        return "this member has lost entries that it acknowledged";
    return NULL;
}

struct standing_verdict standing_decide(const struct standing_facts *facts)
{
    const char *exclusion = decide_exclusion(facts);

    return (struct standing_verdict){
        .messages = decide_messages(facts),
        .id = decide_id(facts),
        .is_excluded = exclusion != NULL,
        .refusal = exclusion != NULL ? exclusion : facts->data_refusal,
    };
}

bool standing_allows(enum standing_messages messages,
                     enum raft_message_type type)
{
    if (messages == STANDING_LISTENS)
        return type == RAFT_MSG_APP || type == RAFT_MSG_HEARTBEAT;
    if (messages == STANDING_NO_VOTES)
        return type != RAFT_MSG_VOTE && type != RAFT_MSG_PRE_VOTE &&
               type != RAFT_MSG_TIMEOUT_NOW;
    return messages == STANDING_ALL_MESSAGES;
}
