/* The network between the members, and what the faults may do to it. */
#ifndef SIM_NET_H
#define SIM_NET_H

#include "sim.h"

struct peer_fetch;
struct raft_message;

struct net_faults {
    unsigned lose;      /* permille of messages */
    unsigned duplicate; /* permille */
    uint64_t delay_ns;  /* up to twice as long, and now and then much longer */
    bool reorder;       /* else each link keeps the order */
};
extern struct net_faults net_faults;

/* Nothing goes from one slot to the other, in this direction. */
void net_cut(unsigned from, unsigned to, bool cut);
void net_heal(void);
/* Returns whether a link of this slot is cut or refused. */
bool net_is_disturbed(unsigned slot);

/* All connections between the two members have ended, because one of them has
 * or because of something between: who still runs looks whether the other one's
 * port is open. */
void net_reset(unsigned slot, uint64_t id, unsigned other, uint64_t other_id);
/* Something between refuses connections to that slot's port, until net_heal. */
void net_refuse(unsigned from, unsigned to);

/* peer_fetch for a member that is starting. Blocks its task. */
int net_fetch(struct peer_fetch *fetch);

/* The life is over: what it had asked for is forgotten. */
void net_life_ended(const struct life *life);
/* The life with that member id that is up, or NULL. */
struct life *net_life(uint64_t member_id);

#endif
