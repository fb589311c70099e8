/* Holds the limits that a list of roles defines, and finds those of a key. Pure. */
#ifndef CHORAD_SPACE_LIMIT_TABLE_H
#define CHORAD_SPACE_LIMIT_TABLE_H

#include "limited_folder.h"

#define NO_LIMIT UINT64_MAX

/* The writes that this member has refused at one limit. */
struct refusal_record {
    _Atomic uint64_t count;
    _Atomic uint64_t last_bytes;
    _Atomic uint64_t last_ns;
};

/* The limits of one prefix. At most one of the two is NO_LIMIT. */
struct limit_entry {
    struct bytes prefix;
    struct bytes end; /* of its range, as in a request */
    uint64_t limit_bytes;
    uint64_t folder_limit_bytes;
    struct limit_entry
        *parent; /* the entry of the longest shorter prefix, or NULL */
    /* The limit has room until mvcc_added_bytes reaches this. Any thread may set it. */
    _Atomic uint64_t fits_until;
    struct refusal_record refusals; /* at `limit_bytes` */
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
/* Call it after the last role. Takes the records of refusals over from `old`. */
void limit_table_finish(struct limit_table *table,
                        const struct limit_table *old);
void limit_table_close(struct limit_table *table);

/* Returns the entry with the longest prefix that the key has, or NULL. The key's other
 * entries are its ancestors. */
struct limit_entry *limit_table_find(const struct limit_table *table,
                                     struct bytes key);
/* Returns the entry of exactly that prefix, or NULL. */
struct limit_entry *limit_table_get(const struct limit_table *table,
                                    struct bytes prefix);
/* Returns the limit that the folder inherits, or NO_LIMIT. `entry` is the result of
 * limit_table_find for any key in the folder. */
uint64_t limit_inherited_by(const struct limit_entry *entry,
                            struct limited_folder folder);

#endif
