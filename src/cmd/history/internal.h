/* Declares the parts of `chorad history`. All but command.c are pure. */
#ifndef CHORAD_CMD_HISTORY_INTERNAL_H
#define CHORAD_CMD_HISTORY_INTERNAL_H

#include "chorad/audit.h"
#include "cmd/history.h"

struct history_report {
    const Chorad__AuditQuery *query;
    const Chorad__AuditResponse *found;
    struct bytes prefix; /* with which every key of the query begins */
    /* The flags with which `chorad undo` reaches the same cluster, each after a blank. */
    struct bytes connection_flags;
    bool needs_password;
};

/* ---- notes.c ---- */

/* Appends a sentence, and a newline, for each reason why the list may be incomplete. */
void history_put_notes(struct buf *out, const struct history_report *report);

/* ---- undo_advice.c ---- */

/* Returns whether the record's keys were deleted with their lease. */
bool history_ends_lease(const Chorad__AuditRecord *record);
/* Returns the newest delete that is worth reverting, or NULL. */
const Chorad__AuditRecord *history_last_delete(
    const struct history_report *report);
void history_put_undo_command(struct buf *out,
                              const struct history_report *report,
                              const Chorad__AuditRecord *record);
/* Appends what can be undone, and ends with that command. */
void history_put_undo_advice(struct buf *out,
                             const struct history_report *report);

/* ---- print.c ---- */

/* Appends a server's text. It is escaped if a terminal could act on it. */
void history_put_text(struct buf *out, const char *text);
void history_print_table(struct buf *out, const struct history_report *report);
void history_print_json(struct buf *out, const struct history_report *report);

#endif
