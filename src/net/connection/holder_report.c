/* Reports the holders of client connections to other modules. */
#include "internal.h"

struct bytes connection_holder_name(const struct connection *c,
                                    enum holder_kind kind)
{
    const struct holder *holder =
        kind == HOLDER_USER ? c->holding.user : c->holding.address;

    return holder != NULL ? bytes_of(holder->name.data, holder->name.len)
                          : (struct bytes){0};
}

struct connection_totals shard_visit_holders(struct shard *shard,
                                             holder_visit_cb visit, void *arg)
{
    struct shards *shards = shard->shards;
    struct holders *holders = &shards->holders;
    struct connection_totals totals = {.max = shards->config.max_connections};

    pthread_mutex_lock(&holders->lock);
    for (struct map_node *node = map_each(&holders->by_name, NULL);
         node != NULL; node = map_each(&holders->by_name, node)) {
        const struct holder *holder = container_of(node, struct holder, node);

        if (holder->name.kind == HOLDER_ADDRESS)
            totals.open += holder->connections;
        visit(arg, holder->name.kind,
              bytes_of(holder->name.data, holder->name.len),
              holder->connections);
    }
    pthread_mutex_unlock(&holders->lock);
    return totals;
}
