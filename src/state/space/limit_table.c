/* Builds the table of limits from the names of roles, and searches it. */
#include "limit_table.h"

#include "chorad/base/key_prefix.h"

#include <stdlib.h>

/* Copies the buffer's bytes to the arena, with a terminator, and empties the buffer. */
static struct bytes keep_bytes(struct arena *arena, struct buf *buf)
{
    size_t len = buf->len;

    buf_append(buf, "", 1);
    buf->len = 0;
    return bytes_of(arena_dup(arena, buf->data, len + 1), len);
}

void limit_table_add_role(void *arg, struct bytes role)
{
    struct limit_table *table = arg;
    struct limit_entry entry = {0};
    struct buf text = {0};

    if (space_limit_parse_role(role, &text, &entry.limit_bytes) == 0) {
        entry.prefix = keep_bytes(&table->arena, &text);
        key_prefix_end(&text, entry.prefix);
        entry.end = keep_bytes(&table->arena, &text);
        space_escape_prefix(&text, entry.prefix);
        entry.label = (const char *)keep_bytes(&table->arena, &text).data;
        table->entries =
            mem_grow(table->entries, &table->cap, table->n + 1, sizeof(entry));
        table->entries[table->n++] = entry;
    }
    buf_close(&text);
}

static int compare_limit_entries(const void *a, const void *b)
{
    const struct limit_entry *x = a;
    const struct limit_entry *y = b;
    int order = bytes_cmp(x->prefix, y->prefix);

    if (order != 0)
        return order;
    return (x->limit_bytes > y->limit_bytes) -
           (x->limit_bytes < y->limit_bytes);
}

/* `entry` is the last one that does not sort after the key. Every prefix of the key that has
 * a limit is also a prefix of that entry's. */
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
        const struct limit_entry *before = limit_table_find(old, entry.prefix);

        /* The lowest limit of a prefix comes first. */
        if (last != NULL && bytes_cmp(last->prefix, entry.prefix) == 0)
            continue;
        entry.parent = nearest_ancestor(last, entry.prefix);
        if (before != NULL && before->prefix.len == entry.prefix.len)
            entry.refusals = atomic_load(&before->refusals);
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
