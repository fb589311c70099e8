/* Builds a table of limits from arbitrary role names, one on each line, and checks it
 * against a linear search. */
#include "chorad/base/check.h"
#include "state/space/limit_table.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(struct bytes prefix, enum space_scope scope,
                             uint64_t limit_bytes)
{
    struct buf parsed = {0};
    enum space_scope parsed_scope;
    uint64_t bytes;
    char *role;

    if (limit_bytes == NO_LIMIT)
        return;
    role = space_limit_role(prefix, scope, limit_bytes);
    CHECK(space_limit_parse_role(bytes_of_string(role), &parsed, &parsed_scope,
                                 &bytes) == 0);
    CHECK(bytes_cmp(bytes_of(parsed.data, parsed.len), prefix) == 0);
    CHECK(parsed_scope == scope);
    CHECK(bytes == limit_bytes);
    buf_close(&parsed);
    free(role);
}

static void check_search(const struct limit_table *table, struct bytes key)
{
    const struct limit_entry *found = limit_table_find(table, key);

    for (size_t i = table->n; i-- > 0;) {
        if (!bytes_has_prefix(key, table->entries[i].prefix))
            continue;
        CHECK(found == &table->entries[i]);
        found = found->parent;
    }
    CHECK(found == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct limit_table table = {0};
    struct buf role = {0};

    for (size_t at = 0, len; at < size; at += len + 1) {
        const uint8_t *end = memchr(data + at, '\n', size - at);

        len = end != NULL ? (size_t)(end - data) - at : size - at;
        role.len = 0;
        buf_printf(&role, SPACE_LIMIT_ROLE_PREFIX);
        buf_append(&role, data + at, len);
        limit_table_add_role(&table, bytes_of(role.data, role.len));
    }
    limit_table_finish(&table, &(struct limit_table){0});
    for (size_t i = 0; i < table.n; i++) {
        struct bytes prefix = table.entries[i].prefix;

        check_round_trip(prefix, SPACE_WHOLE_PREFIX,
                         table.entries[i].limit_bytes);
        check_round_trip(prefix, SPACE_EACH_FOLDER,
                         table.entries[i].folder_limit_bytes);
        check_search(&table, prefix);
        check_search(&table, bytes_of(prefix.data, prefix.len - 1));
        check_search(&table, table.entries[i].end);
    }
    limit_table_close(&table);
    buf_close(&role);
    return 0;
}
