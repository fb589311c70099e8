/* Writes a new key again and again, and records which history acknowledged it. Unlike
 * history.c, it can judge a cluster whose history forks. */
#ifndef SIM_LEDGER_H
#define SIM_LEDGER_H

#include "sim.h"

void ledger_start(void);
void ledger_stop(void);
/* Returns the number of acknowledged writes. */
unsigned ledger_acknowledged(void);
/* Handles events until one more write is acknowledged. Fails the run after 20 s. */
void ledger_await_write(void);
bool ledger_has_key(struct bytes key);

/* Fails the run if the member lacks an acknowledged write. If it has a new history, it may
 * lack those of `old_history` after revision `kept`: returns the highest of these, or 0. */
int64_t ledger_verify(struct life *life, uint64_t old_history, int64_t kept);

#endif
