/* Judges each exit and each failed startup of a member by the reason that it gives. */
#ifndef SIM_EXITS_H
#define SIM_EXITS_H

#include "node/startup/decide.h"
#include "system/member.h"

/* Called with each decision of the startup table, by the life that made it. */
void exits_note_decision(const struct startup_facts *facts,
                         const struct startup_row *row);
/* Called when a record of the member's WAL is damaged. */
void exits_note_wal_damage(const struct member *m);

/* Each fails the run unless the faults so far justify the exit. */
void exits_check_fatal(const struct life *life, const char *why);
void exits_check_startup(const struct life *life, const char *why);
void exits_check_removed(const struct life *life);

/* Returns whether the reason names an I/O error that this life has met. */
bool exits_blame_disk(const struct life *life, const char *why);

/* Returns whether the member has exited, or waits, because its history id is not the
 * cluster's. The refusal of a recovery plan does not count. */
bool exits_blame_history(const struct member *m);
/* Returns whether two leaders of this run have chosen different first history ids. */
bool exits_first_histories_differ(void);

/* Returns whether the survivor's data may have the history id of a recovery. */
bool exits_recovery_has_history(void);
/* Call it when that data is discarded. */
void exits_forget_recovery(void);

#endif
