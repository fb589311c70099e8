/* Transfers leadership, and tracks which voters are fit to receive it.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_LEADERSHIP_H
#define CHORAD_NODE_ENGINE_LEADERSHIP_H

#include "chorad/node_request.h"
#include "chorad/raft.h"

struct engine;

/* ---- leadership.c: leadership transfer ---- */

void engine_move_leader(struct engine *engine, struct node_transfer *transfer);
/* Transfers leadership to the best connected voter (transferee.c): before a
 * shutdown, when the store is damaged, and for a MoveLeader with
 * CLUSTER_ANY_TRANSFEREE. Waits at most two election timeouts. ERR_NOT_LEADER;
 * ERR_UNHEALTHY if no other voter is connected. */
void engine_hand_over(struct engine *engine, struct node_transfer *transfer);
/* While `defers` is true, a sole voter does not campaign. */
void engine_defer_self_election(struct engine *engine, bool defers);
/* For the `leads` hook: returns whether a transfer has ended this member's leadership. */
bool engine_has_handed_over(const struct engine *engine);
/* Returns how many members, including this one, have been continuously
 * connected since `since_ns`. */
size_t engine_connected_since(const struct engine *engine, uint64_t since_ns,
                              bool voters_only);

/* ---- reports.c ---- */

/* Returns the largest backlog of the other members that a commit needs. Any thread. */
uint64_t engine_quorum_backlog_bytes(const struct engine *engine);

/* ---- reports.c ---- */

/* Records whether new clients of this member wait to connect. A follower reports that to
 * its leader. */
void engine_set_clients_waiting(struct engine *engine, bool are_waiting);
/* Returns when this member or a follower last said that its clients wait; 0: never. */
uint64_t engine_clients_waited_ns(const struct engine *engine);

/* ---- transferee.c ---- */

/* Records since when this member's connection to the voter's registered URL has worked
 * (0: it does not), and whether the voter has a stream open to this member. Call it for
 * every voter on every tick. */
void engine_note_link(struct engine *engine, uint64_t id,
                      uint64_t dialed_since_ns, bool has_dialed);
/* For a leader: returns whether `id` is a voter without which the voters that have
 * responded within an election timeout form no quorum. */
bool engine_quorum_needs(const struct engine *engine, uint64_t id);

/* ---- fast_failover.c ---- */

/* Reports that a member's process has exited. If it was the leader and a majority
 * has seen the exit, a new leader is elected before the election timeout. */
void engine_died(struct engine *engine, uint64_t id);

#endif
