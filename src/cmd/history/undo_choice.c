/* Chooses the delete or overwrite that "chorad history" offers to revert. undo itself skips the
 * keys that have changed since. */
#include "internal.h"

#include "chorad/base/hex.h"

#include <string.h>

/* The lengths of a generated lease ID in hexadecimal. */
#define LEASE_DIGITS_MIN 14
#define LEASE_DIGITS_MAX 16

bool history_has_method(const Chorad__AuditRecord *record, const char *method)
{
    return strcmp(record->method, method) == 0;
}

bool history_ends_lease(const Chorad__AuditRecord *record)
{
    return history_has_method(record, AUDIT_EXPIRY_METHOD) ||
           history_has_method(record, "LeaseRevoke");
}

/* etcd's clients name the key of a lock or an election NAME/LEASE, and release it with an
 * ordinary delete. A number without a letter is more likely a time. */
static bool ends_in_lease_id(const Chorad__AuditKey *key)
{
    size_t at = key->key.len;
    bool has_letter = false;

    while (at > 0 && hex_digit_value(key->key.data[at - 1]) >= 0)
        has_letter |= hex_digit_value(key->key.data[--at]) >= 10;
    return has_letter && at > 0 && key->key.data[at - 1] == '/' &&
           key->key.len - at >= LEASE_DIGITS_MIN &&
           key->key.len - at <= LEASE_DIGITS_MAX;
}

/* This is a guess, so it does not apply if the operator has asked for that very key. */
bool history_looks_like_unlock(const struct history_report *report,
                               const Chorad__AuditRecord *record)
{
    return !history_asks_for_key(report->query) && record->n_keys == 1 &&
           !audit_names_range(record) &&
           record->keys[0]->op == AUDIT_OP_DELETE &&
           ends_in_lease_id(record->keys[0]);
}

/* Whether a client has changed keys of the current timeline that undo could restore. */
bool history_is_revertible(const Chorad__AuditRecord *record)
{
    return record->revision >= 2 && !record->other_timeline &&
           !history_ends_lease(record) &&
           !history_has_method(record, "Unlock") &&
           !history_has_method(record, "Resign");
}

static bool is_deleted_again(const Chorad__AuditResponse *found, size_t at,
                             const Chorad__AuditKey *key)
{
    for (size_t i = at + 1; i < found->n_records; i++) {
        const Chorad__AuditRecord *later = found->records[i];

        for (size_t j = 0; j < later->n_keys && later->revision != 0; j++)
            if (later->keys[j]->op == AUDIT_OP_DELETE &&
                later->keys[j]->range_end.len == 0 &&
                audit_keys_overlap(later->keys[j], key))
                return true;
    }
    return false;
}

/* Returns false if the list already shows that undo would skip every key that the record has
 * deleted. An earlier delete is then the better offer. */
static bool leaves_key_to_restore(const Chorad__AuditResponse *found, size_t at)
{
    const Chorad__AuditRecord *record = found->records[at];

    for (size_t i = 0; i < record->n_keys; i++)
        if (record->keys[i]->op != AUDIT_OP_PUT &&
            (record->keys[i]->range_end.len > 0 ||
             !is_deleted_again(found, at, record->keys[i])))
            return true;
    return false;
}

/* Returns the folder directly under the prefix that contains the key, or nothing. */
static struct bytes subfolder_of(struct bytes prefix, struct bytes key)
{
    size_t start = prefix.len + (prefix.data[prefix.len - 1] != '/');
    const uint8_t *slash =
        key.len > start ? memchr(key.data + start, '/', key.len - start) : NULL;

    return bytes_of(key.data,
                    slash != NULL ? (size_t)(slash + 1 - key.data) : 0);
}

/* Returns whether the search is so broad that the delete is probably not what the operator looks
 * for: it covers all keys, or other folders than the one in which a single key was deleted. */
static bool is_incidental(const struct history_report *report,
                          const Chorad__AuditRecord *record)
{
    const Chorad__AuditResponse *found = report->found;
    struct bytes folder;

    if (history_asks_for_key(report->query) || report->query->user.len > 0)
        return false;
    if (report->prefix.len == 0 ||
        bytes_cmp(report->prefix, bytes_of_string("/")) == 0)
        return true;
    if (record->n_keys > 1 || audit_names_range(record))
        return false;
    folder = subfolder_of(report->prefix, codec_bytes(record->keys[0]->key));
    for (size_t i = 0; i < found->n_records; i++)
        if (found->records[i]->n_keys > 0 &&
            bytes_cmp(
                subfolder_of(report->prefix,
                             codec_bytes(found->records[i]->keys[0]->key)),
                folder) != 0)
            return true;
    return false;
}

const Chorad__AuditRecord *history_last_delete(
    const struct history_report *report)
{
    for (size_t i = report->found->n_records; i > 0; i--) {
        const Chorad__AuditRecord *record = report->found->records[i - 1];

        if (history_is_revertible(record) &&
            leaves_key_to_restore(report->found, i - 1) &&
            !history_looks_like_unlock(report, record))
            return is_incidental(report, record) ? NULL : record;
    }
    return NULL;
}

/* Returns the last record before `*end` that has a revision, and moves `*end` to it. */
static const Chorad__AuditRecord *previous_revision(
    const Chorad__AuditResponse *found, size_t *end)
{
    while (*end > 0) {
        const Chorad__AuditRecord *record = found->records[--*end];

        if (record->revision != 0 && !record->other_timeline)
            return record;
    }
    return NULL;
}

static bool is_single_put(const Chorad__AuditRecord *record)
{
    return record != NULL && record->n_keys == 1 &&
           !audit_has_deleted_key(record);
}

/* Reverting a put that has created the key would delete the key. A record without a version is
 * no such put if the key's previous change was a put too, which only a whole list shows. */
const Chorad__AuditRecord *history_last_overwrite(
    const struct history_report *report)
{
    size_t end = report->found->n_records;
    const Chorad__AuditRecord *last = previous_revision(report->found, &end);
    const Chorad__AuditRecord *before = previous_revision(report->found, &end);

    if (!history_asks_for_key(report->query) || !is_single_put(last))
        return NULL;
    if (last->keys[0]->version > 1)
        return last;
    return is_single_put(before) && report->query->user.len == 0 &&
                   before->revision > report->found->next_until_revision &&
                   before->revision > report->found->compacted_revision
               ? last
               : NULL;
}
