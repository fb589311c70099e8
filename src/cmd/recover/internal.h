/* Declares the functions that the "chorad recover" commands share. */
#ifndef CHORAD_CMD_RECOVER_INTERNAL_H
#define CHORAD_CMD_RECOVER_INTERNAL_H

#include "cmd/check.h"
#include "cmd/recover.h"

#include "chorad/recovery.h"

/* ---- inspect.c ---- */

struct inspect_options {
    struct data_dirs dirs;
    bool progress;
};

extern const struct flag inspect_flags[];
#define INSPECT_FLAGS(options, field)                                          \
    FLAGS_SHARED(inspect_flags, struct inspect_options, options, field)

/* Checks the directory and describes it. Damage is not an error: it is reported in
 * report->problem. A sound directory stays locked until check_close, which the caller
 * calls in any case. */
int recover_inspect(struct check *check, const struct inspect_options *options,
                    struct recovery_report *report, struct errmsg *msg);

/* Writes a report or plan to standard output, and frees `text`. */
int recover_write_result(struct buf *text, struct errmsg *msg);

/* ---- summary.c ---- */

/* Prints one line for each report. */
void recover_print_reports(FILE *out, const struct recovery_plan *plan);
/* Prints the chosen member, what the plan keeps and what it may lose. */
void recover_print_outcome(FILE *out, const struct recovery_plan *plan);
/* Prints how the revision changes. Call it after recovery_set_revision. */
void recover_print_revision(FILE *out, const struct recovery_plan *plan);
/* Prints instructions for the members that were not chosen. */
void recover_print_others(FILE *out, const struct recovery_plan *plan);

#endif
