/* Formats the output of "chorad history -w json". */
#include "internal.h"

#include "chorad/base/json_writer.h"

#include <string.h>

static void write_history_notes(struct json_writer *w,
                                const struct history_report *report)
{
    struct buf notes = {0};

    history_put_notes(&notes, report);
    json_begin_array(w, "notes");
    for (size_t at = 0, len; at < notes.len; at += len + 1) {
        const uint8_t *end = memchr(notes.data + at, '\n', notes.len - at);

        len = (size_t)(end - notes.data) - at;
        json_write_bytes(w, NULL, bytes_of(notes.data + at, len));
    }
    json_end_array(w);
    buf_close(&notes);
}

static void write_history_members(struct json_writer *w,
                                  const Chorad__AuditResponse *found)
{
    json_begin_array(w, "members");
    for (size_t i = 0; i < found->n_members; i++) {
        const Chorad__AuditMember *member = found->members[i];

        json_begin_object(w, NULL);
        json_write_hex(w, "id", member->id, 1);
        json_write_string(w, "name", member->name);
        if (member->error[0] != '\0')
            json_write_string(w, "error", member->error);
        json_write_u64(w, "gaps", member->n_gaps);
        json_write_u64(w, "damaged_lines", member->damaged_lines);
        json_end_object(w);
    }
    json_end_array(w);
}

static void write_undo_command(struct json_writer *w, const char *name,
                               const struct history_report *report,
                               const Chorad__AuditRecord *record)
{
    struct buf command = {0};

    if (record == NULL)
        return;
    history_put_undo_command(&command, report, record);
    json_write_bytes(w, name, bytes_of(command.data, command.len));
    buf_close(&command);
}

void history_print_json(struct buf *out, const struct history_report *report)
{
    const Chorad__AuditResponse *found = report->found;
    struct json_writer w = {.out = out, .after_value = true};

    buf_printf(out, "{\"changes\":[");
    for (size_t i = 0; i < found->n_records; i++) {
        buf_append(out, ",", i > 0);
        audit_format(out, found->records[i]);
    }
    buf_printf(out, "]");
    write_history_members(&w, found);
    json_write_i64(&w, "revision", found->revision);
    json_write_i64(&w, "compacted_revision", found->compacted_revision);
    json_write_bool(&w, "has_more", found->has_more);
    json_write_i64(&w, "next_until_revision", found->next_until_revision);
    json_write_bool(&w, "is_complete", history_is_complete(report));
    write_history_notes(&w, report);
    write_undo_command(&w, "undo", report, history_last_delete(report));
    write_undo_command(&w, "undo_overwrite", report,
                       history_last_overwrite(report));
    json_end_object(&w);
    buf_printf(out, "\n");
}
