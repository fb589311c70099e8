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
/* `chorad snapshot restore` with a new token. Returns false if the command refuses. */
bool command_restore(const struct member *m);

#endif
