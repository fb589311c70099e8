/* Implements the table from which chorad.Clients/Top responds. */
#include "client_table.h"

#define TOP_CLIENTS 5
#define SELECTED_CLIENTS_MAX ((size_t)2 * CLIENT_COUNTS * TOP_CLIENTS)

struct client_row {
    struct map_node node;
    struct top_name name;
    uint64_t counts[CLIENT_COUNTS];
    bool is_selected;
};

uint64_t *client_table_counts(struct client_table *table, enum holder_kind kind,
                              struct bytes name)
{
    struct top_name key;
    struct map_node *node;
    struct client_row *row;

    top_name_set(&key, table->seed, kind, name);
    node = map_find(&table->by_name, key.hash);
    if (node != NULL)
        return container_of(node, struct client_row, node)->counts;
    row = arena_zalloc(&table->arena, sizeof(*row));
    row->name = key;
    map_add(&table->by_name, &row->node, key.hash);
    return row->counts;
}

/* Inserts the row into a list that is sorted by one count, and drops the last row. */
static void rank_client_row(struct client_row *top[TOP_CLIENTS],
                            struct client_row *row, int count)
{
    for (int i = 0; i < TOP_CLIENTS && row != NULL; i++) {
        struct client_row *other = top[i];

        if (row->counts[count] > (other != NULL ? other->counts[count] : 0)) {
            top[i] = row;
            row = other;
        }
    }
}

static void select_client_row(struct client_table *table,
                              struct client_row *row,
                              Chorad__TopClientsResponse *out)
{
    Chorad__ClientUsage *usage;

    if (row == NULL || row->is_selected)
        return;
    row->is_selected = true;
    usage = arena_alloc(&table->arena, sizeof(*usage));
    chorad__client_usage__init(usage);
    usage->name = (ProtobufCBinaryData){row->name.len, row->name.data};
    usage->is_user = row->name.kind == HOLDER_USER;
    usage->connections = row->counts[COUNT_CONNECTIONS];
    usage->watchers = row->counts[COUNT_WATCHERS];
    usage->keep_alive_streams = row->counts[COUNT_KEEP_ALIVES];
    usage->lease_grants = row->counts[RECENT_GRANTS];
    usage->long_lease_grants = row->counts[RECENT_LONG_GRANTS];
    usage->large_txn_bytes = row->counts[RECENT_LARGE_TXN_BYTES];
    usage->failed_txn_bytes = row->counts[RECENT_FAILED_TXN_BYTES];
    out->clients[out->n_clients++] = usage;
}

void client_table_select(struct client_table *table,
                         Chorad__TopClientsResponse *out)
{
    struct client_row *top[CLIENT_COUNTS][2][TOP_CLIENTS] = {0};

    for (struct map_node *node = map_each(&table->by_name, NULL); node != NULL;
         node = map_each(&table->by_name, node)) {
        struct client_row *row = container_of(node, struct client_row, node);

        for (int count = 0; count < CLIENT_COUNTS; count++)
            rank_client_row(top[count][row->name.kind], row, count);
    }
    out->clients =
        arena_alloc(&table->arena, sizeof(void *) * SELECTED_CLIENTS_MAX);
    for (int count = 0; count < CLIENT_COUNTS; count++)
        for (int i = 0; i < TOP_CLIENTS; i++) {
            select_client_row(table, top[count][HOLDER_USER][i], out);
            select_client_row(table, top[count][HOLDER_ADDRESS][i], out);
        }
}

void client_table_close(struct client_table *table)
{
    map_close(&table->by_name);
    arena_close(&table->arena);
}
