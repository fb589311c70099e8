/* Runs chorad's offline commands on the simulated machines. Each returns when it has ended,
 * and fails the run if the command fails. */
#ifndef SIM_COMMANDS_H
#define SIM_COMMANDS_H

#include "member.h"

struct recovered {
    struct member *chosen;
    bool loses_nothing; /* as the plan has told the operator */
};

/* `chorad recover inspect` on the slots in the mask, then `plan` and `apply`. */
struct recovered command_recover(unsigned slots);

/* Saves a snapshot of a running member. Returns a revision that it includes. */
int64_t command_save_snapshot(struct life *life);

/* What `chorad backup restore` has printed. */
struct restored_point {
    uint64_t revision;
    uint64_t new_revision;
    /* Set by the caller: the reply if the command asks for --history, or 0. */
    uint64_t history_if_asked;
    /* The flags that repeat the restore. */
    char history[17];
    uint64_t index;
    char bump[21];
};

/* Restores a member with a new token, and with its --wal-dir if `names_wal_dir`. Returns
 * false if the command refuses. Without a `point`, this is `chorad snapshot restore`.
 * Otherwise it is `chorad backup restore`: a zeroed point is set to the latest one, and any
 * other is repeated. */
bool command_restore(const struct member *m, struct restored_point *point,
                     bool names_wal_dir);

#endif
