/* Declares the parts of `chorad history`. All but command.c are pure. */
#ifndef CHORAD_CMD_HISTORY_INTERNAL_H
#define CHORAD_CMD_HISTORY_INTERNAL_H

#include "chorad/audit.h"
#include "cmd/history.h"

struct history_report {
    const Chorad__AuditQuery *query;
    const Chorad__AuditResponse *found;
    struct bytes prefix; /* with which every key of the query begins */
    const char *user;    /* of the query, without a password that it may have */
    /* The flags with which `chorad undo` reaches the same cluster, each after a blank. */
    struct bytes connection_flags;
    bool needs_password;
    /* This machine's clock after the response. `query->now` is that before the request. */
    uint64_t received_ms;
};

static inline bool history_asks_for_key(const Chorad__AuditQuery *query)
{
    return query->key.len > 0 && query->range_end.len == 0;
}

/* ---- since.c ---- */

/* Reads the value of --since. ERR_INVALID. */
int history_parse_since(const char *text, uint64_t now_ms, uint64_t *since_ms,
                        struct errmsg *msg);
/* Returns whether the key is probably meant as part of a time of day, such as "am" or "CET". */
bool history_key_continues_since(const char *since, const char *key);
/* Returns the value of --since with the arguments that continue it, and removes those from
 * `*args`. ssh drops the quotes of "2h ago". The caller frees the result. */
char *history_join_since(const char *since, char ***args, int *n_args,
                         uint64_t now_ms);

/* ---- coverage.c ---- */

/* Returns whether the store has every change that the query asks for. */
bool history_store_covers(const struct history_report *report);
/* Returns the time before which some member lacks the kind's records. It is 0 if all that were
 * searched have them for the query's whole period. */
uint64_t history_records_begin(const struct history_report *report,
                               Chorad__AuditKind kind);
/* Returns whether the list has a revision without a record, or needs more than the store. */
bool history_depends_on_records(const struct history_report *report);
/* Returns whether the list may lack something if records of this kind are missing. */
bool history_needs_kind(const struct history_report *report,
                        Chorad__AuditKind kind);
/* Returns whether the lines that a gap has lost could change the list. */
bool history_gap_matters(const struct history_report *report,
                         const Chorad__AuditRecord *gap);
/* Returns whether the member runs 0.4.0, and the list may lack something for that reason. */
bool history_member_is_too_old(const struct history_report *report,
                               const Chorad__AuditMember *member);
/* Returns the newest removal of a member whose records could change the list, or NULL. */
const Chorad__AuditRecord *history_removal(const struct history_report *report);
/* Returns whether the list is known to lack no change and no author. */
bool history_is_complete(const struct history_report *report);

/* ---- notes.c ---- */

/* Appends a sentence, and a newline, for each reason why the list may be incomplete. */
void history_put_notes(struct buf *out, const struct history_report *report);

/* ---- undo_choice.c ---- */

bool history_has_method(const Chorad__AuditRecord *record, const char *method);
bool history_is_revertible(const Chorad__AuditRecord *record);
bool history_looks_like_unlock(const struct history_report *report,
                               const Chorad__AuditRecord *record);
/* Returns whether the record's keys were deleted with their lease. */
bool history_ends_lease(const Chorad__AuditRecord *record);
/* Returns the newest delete that is worth reverting, or NULL. */
const Chorad__AuditRecord *history_last_delete(
    const struct history_report *report);
/* Returns the last change of the asked key if that has overwritten a value, or else NULL. */
const Chorad__AuditRecord *history_last_overwrite(
    const struct history_report *report);

/* ---- undo_advice.c ---- */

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

/* ---- print_json.c ---- */

void history_print_json(struct buf *out, const struct history_report *report);

#endif
