/* Tracks when the leader last heard from each member. */
#include "internal.h"

#include "chorad/base/clock.h"

#define SILENT_ELECTIONS 2

/* If the table is full, the member that has been silent longest is replaced. */
static void note_heard(struct members *members, uint64_t id)
{
    struct heard_member *heard = members->heard;
    size_t oldest = 0;
    size_t i = 0;

    for (; i < members->heard_count && heard[i].id != id; i++)
        if (heard[i].at_ns < heard[oldest].at_ns)
            oldest = i;
    if (i == IDENTITY_MEMBERS_MAX)
        i = oldest;
    else if (i == members->heard_count)
        members->heard_count++;
    heard[i] = (struct heard_member){id, clock_mono_ns()};
}

void members_note_message(struct members *members,
                          const struct raft_message *message)
{
    if (message->type == RAFT_MSG_HEARTBEAT_RESP ||
        message->type == RAFT_MSG_PRE_VOTE)
        note_heard(members, message->from);
}

bool members_is_silent(const struct members *members, uint64_t id)
{
    const struct engine *engine = members->engine;
    uint64_t since_ns = engine_leader_since_ns(engine);

    if (since_ns < engine_awake_since_ns(engine))
        since_ns = engine_awake_since_ns(engine);
    for (size_t i = 0; i < members->heard_count; i++)
        if (members->heard[i].id == id && members->heard[i].at_ns > since_ns)
            since_ns = members->heard[i].at_ns;
    return id != members->domain->member_id &&
           clock_mono_ns() - since_ns >=
               SILENT_ELECTIONS * engine_election_ns(engine);
}
