/* Builds the table of limits from the names of roles, and searches it. */
#include "limit_table.h"

#include "chorad/base/key_prefix.h"

#include <stdlib.h>

/* Copies the buffer's bytes to the arena, and empties the buffer. */
static struct bytes keep_bytes(struct arena *arena, struct buf *buf)
{
    size_t len = buf->len;

    buf->len = 0;
    return bytes_of(arena_dup(arena, buf->data, len), len);
}

void limit_table_add_role(void *arg, struct bytes role)
{
    struct limit_table *table = arg;
    struct buf text = {0};
    enum space_scope scope;
    uint64_t bytes;

    if (space_limit_parse_role(role, &text, &scope, &bytes) == 0) {
        struct limit_entry entry = {
            .limit_bytes = scope == SPACE_WHOLE_PREFIX ? bytes : NO_LIMIT,
            .folder_limit_bytes =
                scope == SPACE_EACH_FOLDER ? bytes : NO_LIMIT};

        entry.prefix = keep_bytes(&table->arena, &text);
        key_prefix_end(&text, entry.prefix);
        entry.end = keep_bytes(&table->arena, &text);
        table->entries =
            mem_grow(table->entries, &table->cap, table->n + 1, sizeof(entry));
        table->entries[table->n++] = entry;
    }
    buf_close(&text);
}

static int compare_limit_entries(const void *a, const void *b)
{
    return bytes_cmp(((const struct limit_entry *)a)->prefix,
                     ((const struct limit_entry *)b)->prefix);
}

static void keep_lower_limits(struct limit_entry *entry,
                              const struct limit_entry *other)
{
    if (entry->limit_bytes > other->limit_bytes)
        entry->limit_bytes = other->limit_bytes;
    if (entry->folder_limit_bytes > other->folder_limit_bytes)
        entry->folder_limit_bytes = other->folder_limit_bytes;
}

/* `entry` is the last one that does not sort after the key. Every prefix of the key that has
 * an entry is also a prefix of that entry's. */
static struct limit_entry *nearest_ancestor(struct limit_entry *entry,
                                            struct bytes key)
{
    while (entry != NULL && !bytes_has_prefix(key, entry->prefix))
        entry = entry->parent;
    return entry;
}

void limit_table_finish(struct limit_table *table,
                        const struct limit_table *old)
{
    struct limit_entry *last = NULL;
    size_t all = table->n;

    if (all > 0)
        qsort(table->entries, all, sizeof(*table->entries),
              compare_limit_entries);
    table->n = 0;
    for (size_t i = 0; i < all; i++) {
        struct limit_entry entry = table->entries[i];
        const struct limit_entry *before = limit_table_get(old, entry.prefix);

        if (last != NULL && bytes_cmp(last->prefix, entry.prefix) == 0) {
            keep_lower_limits(last, &entry);
            continue;
        }
        entry.parent = nearest_ancestor(last, entry.prefix);
        if (before != NULL)
            entry.refusals = before->refusals;
        last = &table->entries[table->n++];
        *last = entry;
    }
}

void limit_table_close(struct limit_table *table)
{
    free(table->entries);
    arena_close(&table->arena);
}

struct limit_entry *limit_table_find(const struct limit_table *table,
                                     struct bytes key)
{
    size_t lo = 0;
    size_t hi = table->n;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;

        if (bytes_cmp(table->entries[mid].prefix, key) <= 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo > 0 ? nearest_ancestor(&table->entries[lo - 1], key) : NULL;
}

struct limit_entry *limit_table_get(const struct limit_table *table,
                                    struct bytes prefix)
{
    struct limit_entry *entry = limit_table_find(table, prefix);

    return entry != NULL && entry->prefix.len == prefix.len ? entry : NULL;
}

uint64_t limit_inherited_by(const struct limit_entry *entry,
                            struct limited_folder folder)
{
    for (; entry != NULL && entry->prefix.len != folder.prefix_len;
         entry = entry->parent)
        if (entry->prefix.len == folder.name.len &&
            entry->limit_bytes != NO_LIMIT)
            return NO_LIMIT;
    return entry != NULL ? entry->folder_limit_bytes : NO_LIMIT;
}
