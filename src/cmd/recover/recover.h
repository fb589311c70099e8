/* Declares the functions that the "chorad recover" commands share. */
#ifndef CHORAD_CMD_RECOVER_RECOVER_H
#define CHORAD_CMD_RECOVER_RECOVER_H

#include "cmd/check.h"
#include "cmd/recover.h"

#include "chorad/recovery.h"

/* ---- recover_inspect.c ---- */

/* Checks the directory and describes it. Damage is not an error: it is reported in
 * report->problem. A sound directory stays locked until check_close, which the caller
 * calls in any case. */
int recover_inspect(struct check *check, const struct options *options,
                    struct recovery_report *report, struct errmsg *msg);

/* Writes a report or plan to standard output, and frees `text`. */
int recover_write_result(struct buf *text, struct errmsg *msg);

/* ---- recover_summary.c ---- */

/* One line for each report. */
void recover_print_reports(FILE *out, const struct recovery_plan *plan);
/* The choice, what it keeps and what it may lose. */
void recover_print_outcome(FILE *out, const struct recovery_plan *plan);
/* What happens to the revision, after recovery_set_revision. */
void recover_print_revision(FILE *out, const struct recovery_plan *plan);
/* What to do with the members that were not chosen. */
void recover_print_others(FILE *out, const struct recovery_plan *plan);

#endif
