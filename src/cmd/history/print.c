/* Formats the table of "chorad history". */
#include "internal.h"

#include "chorad/audit_rules.h"
#include "chorad/base/quote.h"

#include <inttypes.h>
#include <string.h>

void history_put_text(struct buf *out, const char *text)
{
    struct bytes bytes = bytes_of_string(text);

    if (quote_is_printable(bytes))
        buf_append(out, bytes.data, bytes.len);
    else
        quote_escape(out, bytes);
}

/* Keys come last, so that a long or wide one shifts no column. */
enum history_column {
    COLUMN_REVISION,
    COLUMN_TIME,
    COLUMN_USER,
    COLUMN_ADDRESS,
    COLUMN_ACTION,
    HISTORY_COLUMNS
};

/* A longer cell only shifts its own row. */
#define HISTORY_WIDTH_MAX 40

/* The rows are made twice: first without `out`, to measure the columns. */
struct history_table {
    const Chorad__AuditResponse *found;
    struct buf *out;
    struct buf cell;
    size_t widths[HISTORY_COLUMNS];
};

static void end_history_cell(struct history_table *t,
                             enum history_column column)
{
    size_t len = t->cell.len;

    if (len > t->widths[column] && len <= HISTORY_WIDTH_MAX)
        t->widths[column] = len;
    if (t->out != NULL) {
        buf_append(t->out, t->cell.data, len);
        buf_printf(t->out, "%*s  ",
                   (int)(len < t->widths[column] ? t->widths[column] - len : 0),
                   "");
    }
    t->cell.len = 0;
}

static void put_origin_cell(struct history_table *t, enum history_column column,
                            const Chorad__AuditRecord *record, const char *text)
{
    const char *none = record->time == 0 ? "?" : "-";

    history_put_text(&t->cell, text[0] != '\0' ? text : none);
    end_history_cell(t, column);
}

static void put_action_cell(struct history_table *t,
                            const Chorad__AuditRecord *record,
                            const Chorad__AuditKey *key)
{
    struct audit_rule rule;

    if (audit_describe_rule(record, t->found, &rule))
        buf_printf(&t->cell, "%s", rule.action);
    else if (strcmp(record->method, AUDIT_EXPIRY_METHOD) == 0)
        buf_printf(&t->cell, "lease expiry");
    else if (history_ends_lease(record))
        buf_printf(&t->cell, "lease revoke");
    else
        history_put_text(&t->cell,
                         key != NULL ? audit_op_name(key->op) : record->method);
    audit_rule_close(&rule);
    if (record->time != 0 && strcmp(record->result, "ok") != 0) {
        buf_printf(&t->cell, " (");
        history_put_text(&t->cell, record->result);
        buf_printf(&t->cell, ")");
    }
    end_history_cell(t, COLUMN_ACTION);
}

static void put_subject(const struct history_table *t,
                        const Chorad__AuditRecord *record,
                        const Chorad__AuditKey *key)
{
    struct buf *out = t->out;
    struct audit_rule rule;

    if (audit_describe_rule(record, t->found, &rule))
        buf_append(out, rule.subject.data, rule.subject.len);
    else if (key == NULL)
        history_put_text(out,
                         record->request[0] != '\0' ? record->request : "-");
    else
        quote_shell_word(out, codec_bytes(key->key));
    audit_rule_close(&rule);
    if (key != NULL && key->range_end.len > 0) {
        buf_printf(out, " up to ");
        quote_shell_word(out, codec_bytes(key->range_end));
    }
    if (key != NULL && key->count > 0)
        buf_printf(out, " (%" PRIu64 " of the keys in this range)", key->count);
    if (record->count > 0)
        buf_printf(out, " (further requests like this: %" PRIu64 ")",
                   record->count);
    if (record->error[0] != '\0') {
        buf_printf(out, "  ");
        history_put_text(out, record->error);
    }
    buf_printf(out, "\n");
}

static void put_history_row(struct history_table *t,
                            const Chorad__AuditRecord *record,
                            const Chorad__AuditKey *key)
{
    if (record->revision == 0)
        buf_printf(&t->cell, "-");
    else
        buf_printf(&t->cell,
                   record->other_timeline ? "(%" PRId64 ")" : "%" PRId64,
                   record->revision);
    end_history_cell(t, COLUMN_REVISION);
    if (record->time != 0)
        audit_format_time(&t->cell, record->time);
    else
        buf_printf(&t->cell, "?");
    end_history_cell(t, COLUMN_TIME);
    put_origin_cell(t, COLUMN_USER, record, record->user);
    put_origin_cell(t, COLUMN_ADDRESS, record, record->address);
    put_action_cell(t, record, key);
    if (t->out != NULL)
        put_subject(t, record, key);
}

static void put_history_rows(struct history_table *t)
{
    const Chorad__AuditResponse *found = t->found;
    static const char *const titles[HISTORY_COLUMNS] = {
        "REVISION", "TIME", "USER", "ADDRESS", "ACTION"};

    for (enum history_column column = 0; column < HISTORY_COLUMNS; column++) {
        buf_printf(&t->cell, "%s", titles[column]);
        end_history_cell(t, column);
    }
    if (t->out != NULL)
        buf_printf(t->out, "KEY\n");
    for (size_t i = 0; i < found->n_records; i++) {
        const Chorad__AuditRecord *record = found->records[i];

        if (record->n_keys == 0)
            put_history_row(t, record, NULL);
        for (size_t j = 0; j < record->n_keys; j++)
            put_history_row(t, record, record->keys[j]);
    }
}

static bool asks_for_folder(const Chorad__AuditQuery *query)
{
    return history_asks_for_key(query) &&
           query->key.data[query->key.len - 1] == '/';
}

/* Repeats the query, because a word may have been taken for the key, or --user for a login. */
static void put_searched_keys(struct buf *out,
                              const struct history_report *report)
{
    const Chorad__AuditQuery *query = report->query;

    if (report->prefix.len > 0) {
        buf_printf(out, " for the %s ",
                   query->range_end.len > 0 ? "prefix" : "key");
        quote_shell_word(out, report->prefix);
    } else {
        buf_printf(out, " for any key");
    }
    if (query->since > 0) {
        buf_printf(out, " since ");
        audit_format_time(out, query->since);
    }
    if (query->until_revision > 0)
        buf_printf(out, " up to revision %" PRId64, query->until_revision);
    else if (query->since == 0)
        buf_printf(out, " at any time");
}

static void put_no_change(struct buf *out, const struct history_report *report)
{
    const Chorad__AuditQuery *query = report->query;
    bool is_complete = history_is_complete(report);

    buf_printf(out, is_complete
                        ? "No change"
                        : "The records are incomplete, and show no change");
    if (query->user.len > 0) {
        buf_printf(out, " by the user ");
        history_put_text(out, report->user);
    }
    if (is_complete)
        buf_printf(out, " was found");
    put_searched_keys(out, report);
    buf_printf(out, ".%s\n",
               asks_for_folder(query) ? " To include the keys under that name, "
                                        "pass it as --prefix."
                                      : "");
}

void history_print_table(struct buf *out, const struct history_report *report)
{
    struct history_table table = {.found = report->found};
    struct buf notes = {0};

    put_history_rows(&table);
    table.out = out;
    if (report->found->n_records > 0)
        put_history_rows(&table);
    else
        put_no_change(out, report);
    history_put_notes(&notes, report);
    buf_append(out, "\n", notes.len > 0);
    buf_append(out, notes.data, notes.len);
    history_put_undo_advice(out, report);
    buf_close(&table.cell);
    buf_close(&notes);
}
