/* Declares the functions that the files of src/node/members share. */
#ifndef CHORAD_NODE_MEMBERS_INTERNAL_H
#define CHORAD_NODE_MEMBERS_INTERNAL_H

#include "node/members.h"

/* ---- promote.c ---- */

void members_promote(struct members *members, struct node_change *change);

/* ---- peers.c ---- */

void members_forget_peer(struct members *members, uint64_t id);

/* ---- processes.c ---- */

/* How long a registered peer URL may take to name its process. */
uint64_t members_process_timeout_ms(const struct members *members);
/* Returns a request for MEMBERS_PROCESS_PATH, without its recipient and callback. */
struct peers_call members_process_call(const struct members *members);
/* Returns the process id in the response to it, or 0 unless that process has the id and
 * the data directory of member `id`, and this member's history. */
uint64_t members_read_process(const struct members *members, uint64_t id,
                              unsigned status, struct bytes body);
/* Call for each message from the member. */
void members_note_process_heard(struct members *members, uint64_t id);
/* Frees the records of processes whose members are no longer peers. */
void members_prune_processes(struct members *members);

/* ---- own_url.c ---- */

/* Call once the transport is open. */
void members_await_own_url(struct members *members);
/* Call on every tick. */
void members_check_own_url(struct members *members);

/* ---- advertised.c ---- */

/* Call on every tick, once the membership is current. */
void members_check_advertised(struct members *members);

/* ---- standing.c ---- */

/* Takes this process out of Raft and refuses clients, or ends that. */
void members_set_copy(struct members *members, bool is_copy);

/* ---- metrics.c ---- */

/* Updates the metric series that are labeled with member ids and versions. */
void members_metrics_update(struct members *members);

#endif
