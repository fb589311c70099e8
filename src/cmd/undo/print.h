/* Prints the progress and the result of "chorad undo", as text or as one JSON
 * object. Keys are printed as they are decided, so memory use is constant. */
#ifndef CHORAD_CMD_UNDO_PRINT_H
#define CHORAD_CMD_UNDO_PRINT_H

#include "chorad/undo.h"

struct undo_printer {
    const struct undo_run *run;
    bool json;
    bool from_backup;         /* the target revision */
    uint64_t foreign_history; /* of the target revision; 0: the cluster's */
    int64_t start_revision;
    uint64_t printed_keys;
};

void undo_print_begin(const struct undo_printer *printer);
/* The `report` callback of a run; its argument is the printer. */
void undo_print_key(void *arg, enum undo_action action, struct bytes key,
                    int64_t lease);
/* `failure` is NULL if the run was complete. */
void undo_print_end(const struct undo_printer *printer,
                    const struct undo_result *result,
                    const struct errmsg *failure);

#endif
