/* Builds the undo command of "chorad history", and the advice around it. Operators paste that
 * command under stress, so it reverts one revision and nothing else. */
#include "internal.h"

#include "chorad/base/quote.h"

#include <inttypes.h>

/* An argument ends at a zero byte. */
static void shorten_to_shared(struct bytes *prefix, struct bytes key)
{
    size_t len = 0;

    while (len < prefix->len && len < key.len && key.data[len] != 0 &&
           prefix->data[len] == key.data[len])
        len++;
    prefix->len = len;
}

/* The longest prefix of the keys shown, so that undo reads and changes little else. */
static struct bytes undo_prefix_of(const struct history_report *report,
                                   const Chorad__AuditRecord *record)
{
    struct bytes prefix = codec_bytes(record->keys[0]->key);

    for (size_t i = 0; i < record->n_keys; i++) {
        shorten_to_shared(&prefix, codec_bytes(record->keys[i]->key));
        if (record->keys[i]->range_end.len > 0)
            shorten_to_shared(&prefix, codec_bytes(record->keys[i]->range_end));
    }
    return prefix.len > report->prefix.len ? prefix : report->prefix;
}

/* A transaction may also have created longer keys, which the list does not show, and which the
 * undo of its puts would delete. */
static bool needs_preview(const Chorad__AuditRecord *record)
{
    return !audit_has_deleted_key(record) && !history_has_method(record, "Put");
}

void history_put_undo_command(struct buf *out,
                              const struct history_report *report,
                              const Chorad__AuditRecord *record)
{
    buf_printf(out, "chorad undo");
    buf_append(out, report->connection_flags.data,
               report->connection_flags.len);
    buf_printf(out, " --prefix ");
    quote_shell_word(out, undo_prefix_of(report, record));
    buf_printf(out, " --to-revision %" PRId64 " --until-revision %" PRId64,
               record->revision - 1, record->revision);
    if (audit_has_deleted_key(record) &&
        !history_has_method(record, "DeleteRange"))
        buf_printf(out, " --only-deletes");
    if (!needs_preview(record))
        buf_printf(out, " --yes");
}

static bool shows_lease_end(const Chorad__AuditResponse *found)
{
    for (size_t i = 0; i < found->n_records; i++)
        if (found->records[i]->n_keys > 0 &&
            found->records[i]->keys[0]->range_end.len == 0 &&
            history_ends_lease(found->records[i]))
            return true;
    return false;
}

/* Names the newest delete that was passed over for `chosen`, which may be NULL. */
static void put_skipped_unlock(struct buf *out,
                               const struct history_report *report,
                               const Chorad__AuditRecord *chosen)
{
    for (size_t i = report->found->n_records;
         i > 0 && report->found->records[i - 1] != chosen; i--) {
        const Chorad__AuditRecord *record = report->found->records[i - 1];

        if (!history_is_revertible(record) ||
            !history_looks_like_unlock(report, record))
            continue;
        buf_printf(out,
                   "\nRevision %" PRId64 " looks like the release of a lock. "
                   "To undo it all the same, run \"chorad history\" with its "
                   "key.\n",
                   record->revision);
        return;
    }
}

static void put_delete_advice(struct buf *out,
                              const struct history_report *report,
                              const Chorad__AuditRecord *record)
{
    if (audit_names_range(record) && report->query->key.len > 0) {
        buf_printf(
            out,
            "Revision %" PRId64
            " may also have deleted keys that are not shown. Its request was ",
            record->revision);
        history_put_text(out, record->request);
        buf_printf(out, ".\n");
    }
    buf_printf(
        out,
        "This command restores the keys under its prefix that revision %" PRId64
        " deleted. Omit --yes for a preview.\n",
        record->revision);
}

static bool shows_revertible(const Chorad__AuditResponse *found)
{
    for (size_t i = 0; i < found->n_records; i++)
        if (history_is_revertible(found->records[i]))
            return true;
    return false;
}

void history_put_undo_advice(struct buf *out,
                             const struct history_report *report)
{
    const Chorad__AuditRecord *overwrite = history_last_overwrite(report);
    const Chorad__AuditRecord *record =
        overwrite != NULL ? overwrite : history_last_delete(report);

    if (shows_lease_end(report->found))
        buf_printf(out, "\nA key that ended with its lease cannot be restored "
                        "by undo. Its owner must write it again.\n");
    put_skipped_unlock(out, report, record);
    if (record == NULL && !history_asks_for_key(report->query) &&
        shows_revertible(report->found))
        buf_printf(out, "\nTo undo a delete or an overwrite, run \"chorad "
                        "history\" with its key.\n");
    if (record == NULL)
        return;
    buf_printf(out, "\n");
    if (overwrite != NULL)
        buf_printf(
            out, "If revision %" PRId64 " was a mistake, this command %s\n",
            record->revision,
            needs_preview(record)
                ? "previews its undo. That also covers the longer keys that "
                  "the revision has written, so read it before you add --yes."
                : "reverts it. Omit --yes for a preview.");
    else
        put_delete_advice(out, report, record);
    if (record->revision <= report->found->compacted_revision)
        buf_printf(out,
                   "The old values are compacted, so it needs a continuous "
                   "backup: this host's, or --backup-url.\n");
    if (report->needs_password)
        buf_printf(out, "It asks for the password, unless you add --password "
                        "or set ETCDCTL_PASSWORD.\n");
    history_put_undo_command(out, report, record);
    buf_printf(out, "\n");
}
