/* Holds the limits that a list of roles defines, and finds those of a key. Pure. */
#ifndef CHORAD_SPACE_LIMIT_TABLE_H
#define CHORAD_SPACE_LIMIT_TABLE_H

#include "chorad/space.h"

struct limit_entry {
    struct bytes prefix;
    struct bytes end;  /* of its range, as in a request */
    const char *label; /* the escaped prefix */
    uint64_t limit_bytes;
    struct limit_entry
        *parent; /* the limit of the longest shorter prefix, or NULL */
    /* The limit has room until mvcc_added_bytes reaches this. Any thread may set it. */
    _Atomic uint64_t fits_until;
    _Atomic uint64_t refusals;
};

/* Zeroed memory is an empty table. */
struct limit_table {
    struct limit_entry *entries; /* by prefix, after limit_table_finish */
    size_t n;
    size_t cap;
    struct arena arena;
};

/* Ignores a role that is no limit. A callback for auth_roles_with_prefix. */
void limit_table_add_role(void *table, struct bytes role);
/* Call it after the last role. Takes the counts of refusals over from `old`. */
void limit_table_finish(struct limit_table *table,
                        const struct limit_table *old);
void limit_table_close(struct limit_table *table);

/* Returns the limit with the longest prefix that the key has, or NULL. The key's other
 * limits are its ancestors. */
struct limit_entry *limit_table_find(const struct limit_table *table,
                                     struct bytes key);

#endif
