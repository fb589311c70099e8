/* Writes a new key again and again, and records which history acknowledged it. Unlike
 * history.c, it can judge a cluster whose history forks. */
#ifndef SIM_LEDGER_H
#define SIM_LEDGER_H

#include "sim.h"

void ledger_start(void);
void ledger_stop(void);
/* Returns the number of acknowledged writes. */
unsigned ledger_acknowledged(void);

/* Fails the run if the member lacks a write that its own history acknowledged, or a write
 * up to revision `kept` of `old_history`. Returns the highest revision of the other
 * acknowledged writes that it lacks, or 0. */
int64_t ledger_verify(struct life *life, uint64_t old_history, int64_t kept);

#endif
