/* What must hold at every step, whoever crashes: one leader a term; a leader
 * has all that is committed; what is committed never changes and is the same
 * everywhere; entries of one term and index are the same; what a member has
 * promised to others it still knows after a crash; equal indexes have equal
 * revisions; watchers see every change once and in order. */
#ifndef SIM_RULES_H
#define SIM_RULES_H

#include "chorad/mvcc.h"
#include "chorad/wal.h"
#include "history.h"
#include "sim.h"

struct raft_message;

/* A second history begins, so logs and terms are no longer compared across members. */
void rules_end(void);

/* After each event of the life. */
void rules_step(struct life *life);
/* Before a message goes out. */
void rules_sent(const struct life *life, const struct raft_message *m);
/* Before one is given to the life. */
void rules_arrived(const struct life *life, const struct raft_message *m);
/* The life has a reason to take its leader for dead. */
void rules_left(const struct life *life);

/* Before a member deletes a file. */
void rules_unlinks(const char *path);
/* Whether the life is open and serves clients, or would if it were sound. */
bool rules_has_caught_up(const struct life *life);
/* Returns the id of the term's leader, or 0. */
uint64_t rules_leader_of(uint64_t term);
/* Returns the highest term that has had a leader. */
uint64_t rules_latest_led_term(void);
bool rules_have_ended(void);

/* Fails the run if a read has failed although the member's store is sound. */
void rules_read_ended(const struct life *life, int err);

/* A life shows the changes of a revision (encoded events, as watchers get
 * them). */
void rules_changes(const struct life *life, int64_t rev, struct bytes events);
/* All changes that anybody has shown so far, by revision from 2 on. */
const struct history_event *rules_events(size_t *n);
/* Up to which revision. */
int64_t rules_revision(void);
/* Elections and committed entries so far. */
uint64_t rules_elections(void);
uint64_t rules_committed(void);

#endif
