/* Implements the hash tables of leases by id and of their attached keys. */
#include "internal.h"

#include "chorad/base/map.h"

#include <stdlib.h>
#include <string.h>

/* Clients choose the ids and the keys, and mustn't choose the bucket with them. */
static size_t id_bucket(const struct lessor *lessor, int64_t id, size_t buckets)
{
    return (size_t)map_hash(lessor->seed, bytes_of(&id, sizeof(id))) &
           (buckets - 1);
}

/* All of it is compared before the keys are. */
static uint32_t item_hash(const struct lessor *lessor, struct bytes key)
{
    return (uint32_t)map_hash(lessor->seed, key);
}

struct lease *lease_find(const struct lessor *lessor, int64_t id)
{
    if (lessor->lease_count == 0)
        return NULL;
    struct lease *lease =
        lessor->leases[id_bucket(lessor, id, lessor->lease_buckets)];
    while (lease != NULL && lease->id != id)
        lease = lease->hash_next;
    return lease;
}

/* All at once: it is seldom, and a lease is a pointer here. */
static void grow_leases(struct lessor *lessor)
{
    size_t buckets = lessor->lease_buckets ? lessor->lease_buckets * 2 : 64;
    struct lease **table = mem_zalloc(buckets * sizeof(struct lease *));

    for (size_t i = 0; i < lessor->lease_buckets; i++) {
        struct lease *next;
        for (struct lease *l = lessor->leases[i]; l != NULL; l = next) {
            size_t at = id_bucket(lessor, l->id, buckets);
            next = l->hash_next;
            l->hash_next = table[at];
            table[at] = l;
        }
    }
    free(lessor->leases);
    lessor->leases = table;
    lessor->lease_buckets = buckets;
}

void lease_insert(struct lessor *lessor, struct lease *lease)
{
    if (lessor->lease_count >= lessor->lease_buckets)
        grow_leases(lessor);
    size_t at = id_bucket(lessor, lease->id, lessor->lease_buckets);
    lease->hash_next = lessor->leases[at];
    lessor->leases[at] = lease;
    metric_set(lessor->present, (double)++lessor->lease_count);
}

void lease_take_out(struct lessor *lessor, struct lease *lease)
{
    struct lease **at =
        &lessor->leases[id_bucket(lessor, lease->id, lessor->lease_buckets)];

    while (*at != lease)
        at = &(*at)->hash_next;
    *at = lease->hash_next;
    metric_set(lessor->present, (double)--lessor->lease_count);
}

/* The table mustn't grow meanwhile. */
struct lease *lease_next(const struct lessor *lessor, size_t *bucket,
                         const struct lease *lease)
{
    if (lease != NULL && lease->hash_next != NULL)
        return lease->hash_next;
    if (lease != NULL)
        (*bucket)++;
    for (; *bucket < lessor->lease_buckets; (*bucket)++)
        if (lessor->leases[*bucket] != NULL)
            return lessor->leases[*bucket];
    return NULL;
}

struct lease_item *item_find(const struct lessor *lessor, struct bytes key)
{
    if (lessor->item_count == 0)
        return NULL;
    uint32_t hash = item_hash(lessor, key);
    struct lease_item *item = *item_bucket(lessor, hash);
    while (item != NULL && !(item->hash == hash && item->len == key.len &&
                             memcmp(item->key, key.data, key.len) == 0))
        item = item->hash_next;
    return item;
}

static void grow_items(struct lessor *lessor)
{
    size_t buckets = lessor->item_buckets ? lessor->item_buckets * 2 : 64;
    struct lease_item **table =
        mem_zalloc(buckets * sizeof(struct lease_item *));

    for (size_t i = 0; i < lessor->item_buckets; i++) {
        struct lease_item *next;
        for (struct lease_item *it = lessor->items[i]; it != NULL; it = next) {
            next = it->hash_next;
            it->hash_next = table[it->hash & (buckets - 1)];
            table[it->hash & (buckets - 1)] = it;
        }
    }
    free(lessor->items);
    lessor->items = table;
    lessor->item_buckets = buckets;
}

/* It is in two lists: a delete looks for it by its key, a revocation by its
 * lease. */
void item_attach(struct lessor *lessor, struct lease *lease, struct bytes key)
{
    if (lessor->item_count >= lessor->item_buckets)
        grow_items(lessor);
    struct lease_item *item = mem_alloc(sizeof(*item) + key.len);
    item->hash = item_hash(lessor, key);
    item->len = (uint32_t)key.len;
    memcpy(item->key, key.data, key.len);

    struct lease_item **at = item_bucket(lessor, item->hash);
    item->hash_next = *at;
    *at = item;
    lessor->item_count++;

    item->lease = lease;
    item->next = lease->items;
    item->prev = &lease->items;
    if (item->next != NULL)
        item->next->prev = &item->next;
    lease->items = item;
    lease->item_count++;
}

void item_detach(struct lessor *lessor, struct lease_item *item)
{
    struct lease_item **at = item_bucket(lessor, item->hash);

    while (*at != item)
        at = &(*at)->hash_next;
    *at = item->hash_next;
    lessor->item_count--;

    permit_leave_out(item->lease, item);
    *item->prev = item->next;
    if (item->next != NULL)
        item->next->prev = item->prev;
    item->lease->item_count--;
    free(item);
}
