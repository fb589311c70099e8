/* Indexes proposed requests by id and by age until their entries are applied. */
#include "internal.h"

void waiting_init(struct waiting *waiting)
{
    *waiting = (struct waiting){.last = &waiting->first};
}

void waiting_close(struct waiting *waiting)
{
    map_close(&waiting->by_id);
}

void waiting_add(struct waiting *waiting, struct node_request *request)
{
    /* Ids are counters and need no hashing. */
    map_add(&waiting->by_id, &request->in_map, request->id);
    atomic_fetch_add_explicit(&waiting->count, 1, memory_order_relaxed);

    request->next = NULL;
    request->prev = waiting->last;
    *waiting->last = request;
    waiting->last = &request->next;
}

struct node_request *waiting_find(const struct waiting *waiting, uint64_t id)
{
    struct map_node *node = map_find(&waiting->by_id, id);

    return node != NULL ? container_of(node, struct node_request, in_map)
                        : NULL;
}

void waiting_remove(struct waiting *waiting, struct node_request *request)
{
    map_remove(&waiting->by_id, &request->in_map);
    atomic_fetch_sub_explicit(&waiting->count, 1, memory_order_relaxed);

    *request->prev = request->next;
    if (request->next != NULL)
        request->next->prev = request->prev;
    else
        waiting->last = request->prev;
}
