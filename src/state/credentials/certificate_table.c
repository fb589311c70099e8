/* Implements the table of certificates as a sorted array. */
#include "chorad/certificate_table.h"

#include "chorad/base/utf8.h"

#include <stdlib.h>
#include <string.h>

static size_t find_place(const struct certificate_table *table,
                         struct bytes user)
{
    size_t low = 0;
    size_t high = table->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (bytes_cmp(table->entries[middle].record.user, user) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void replace_record(struct certificate_entry *entry,
                           const struct certificate_record *record)
{
    struct bytes user = entry->record.user;

    entry->record = *record;
    entry->record.user = user;
}

/* Returns the user's entry, which is `record` if there was none. NULL: it is not kept. */
static struct certificate_entry *find_or_add(
    struct certificate_table *table, const struct certificate_record *record)
{
    struct bytes user = record->user;
    size_t at = find_place(table, user);
    struct certificate_entry *entry;

    if (at < table->n && bytes_cmp(table->entries[at].record.user, user) == 0)
        return &table->entries[at];
    if (table->n == CERTIFICATE_TABLE_MAX || user.len == 0 ||
        !utf8_is_valid(user))
        return NULL;
    table->entries =
        mem_grow(table->entries, &table->cap, table->n + 1, sizeof(*entry));
    entry = &table->entries[at];
    memmove(entry + 1, entry, (table->n++ - at) * sizeof(*entry));
    *entry = (struct certificate_entry){.record = *record};
    entry->record.user.data = (const uint8_t *)mem_printf(
        "%.*s", (int)user.len, (const char *)user.data);
    return entry;
}

void certificate_table_note_issue(struct certificate_table *table,
                                  const struct certificate_record *record)
{
    struct certificate_entry *entry = find_or_add(table, record);

    if (entry != NULL && certificate_is_newer(record, &entry->record))
        replace_record(entry, record);
}

void certificate_table_keep_earliest(struct certificate_table *table,
                                     const struct certificate_record *record)
{
    struct certificate_entry *entry = find_or_add(table, record);

    if (entry != NULL && record->until_s < entry->record.until_s)
        replace_record(entry, record);
}

static void note_other_ca(struct certificate_entry *entry, uint64_t ca_id,
                          uint64_t used_s)
{
    entry->other_ca_id = ca_id;
    entry->other_until_s = used_s + CERTIFICATE_REPLACED_S;
}

void certificate_table_note_use(struct certificate_table *table,
                                const struct certificate_record *record,
                                uint64_t now_s)
{
    struct certificate_entry *entry = find_or_add(table, record);

    if (entry == NULL)
        return;
    if (record->until_s > entry->record.until_s &&
        now_s < entry->used_s + CERTIFICATE_REPLACED_S) {
        if (record->ca_id != entry->record.ca_id)
            note_other_ca(entry, record->ca_id, now_s);
        return;
    }
    if (record->ca_id != entry->record.ca_id)
        note_other_ca(entry, entry->record.ca_id, entry->used_s);
    replace_record(entry, record);
    entry->used_s = now_s;
}

bool certificate_entry_ca_in_use(const struct certificate_entry *entry,
                                 bool is_revoked, uint64_t now_s,
                                 uint64_t *ca_id)
{
    bool uses_own =
        !is_revoked && now_s < entry->used_s + CERTIFICATE_REPLACED_S;
    bool uses_other = now_s < entry->other_until_s;

    *ca_id = uses_own ? entry->record.ca_id : entry->other_ca_id;
    if (uses_own && uses_other)
        *ca_id = 0;
    return uses_own || uses_other;
}

static void free_entry(const struct certificate_entry *entry)
{
    free((void *)(uintptr_t)entry->record.user.data);
}

void certificate_table_forget_unused(struct certificate_table *table,
                                     uint64_t now_s)
{
    size_t kept = 0;

    for (size_t i = 0; i < table->n; i++)
        if (now_s < table->entries[i].used_s + CERTIFICATE_UNUSED_S)
            table->entries[kept++] = table->entries[i];
        else
            free_entry(&table->entries[i]);
    table->n = kept;
}

void certificate_table_close(struct certificate_table *table)
{
    for (size_t i = 0; i < table->n; i++)
        free_entry(&table->entries[i]);
    free(table->entries);
    *table = (struct certificate_table){0};
}
