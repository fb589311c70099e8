/* Adds up counts by user and by address, and selects those with the most. */
#ifndef CHORAD_SERVICES_ADMIN_CLIENT_TABLE_H
#define CHORAD_SERVICES_ADMIN_CLIENT_TABLE_H

#include "services/recent_use.h"

#include "chorad/base/map.h"
#include "chorad_clients.pb-c.h"

/* These follow the values of enum recent_measure. */
enum {
    COUNT_CONNECTIONS = RECENT_MEASURES,
    COUNT_WATCHERS,
    COUNT_KEEP_ALIVES,
    CLIENT_COUNTS
};

/* Zeroed memory with a random seed is an empty table. */
struct client_table {
    struct map by_name;
    struct arena arena;
    uint64_t seed;
};

/* Returns the client's CLIENT_COUNTS counts, which start at 0. */
uint64_t *client_table_counts(struct client_table *table, enum holder_kind kind,
                              struct bytes name);
/* Sets the response's `clients`, which belong to the table. */
void client_table_select(struct client_table *table,
                         Chorad__TopClientsResponse *out);
void client_table_close(struct client_table *table);

#endif
