/* Counts client connections and their places by holder. The lock is taken when a connection
 * opens, closes, gets its user, first renews a lease, or begins or ceases to be an agent's. */
#include "holders.h"

#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"

#include <stdlib.h>

/* ---- the table ---- */

void holders_init(struct holders *holders, size_t places_max)
{
    CHECK(pthread_mutex_init(&holders->lock, NULL) == 0);
    list_init(&holders->sizable);
    holders->places_max = places_max;
    holders->seed = random_u64();
}

void holders_close(struct holders *holders)
{
    CHECK(holders->by_name.n == 0);
    map_close(&holders->by_name);
    pthread_mutex_destroy(&holders->lock);
}

struct place_counts holders_count(struct holders *holders)
{
    struct place_counts counts = {0};
    size_t highest = 0;

    pthread_mutex_lock(&holders->lock);
    counts.all = holders->places;
    counts.squares = holders->squares;
    LIST_FOR_EACH (link, &holders->sizable) {
        const struct holder *holder = container_of(link, struct holder, link);
        size_t weight = holder_weight(holder->places, holder->agents,
                                      holders_excess(holders));

        if (holder->places > counts.largest_non_fleet &&
            !holder_is_fleet(holder->places, holder->agents))
            counts.largest_non_fleet = holder->places;
        if (weight > highest) {
            highest = weight;
            counts.largest = holder->places;
            counts.largest_agents = holder->agents;
            counts.largest_renewing = holder->renewing;
        }
    }
    pthread_mutex_unlock(&holders->lock);
    return counts;
}

size_t holders_excess(const struct holders *holders)
{
    size_t places = holders->places;

    return places > holders->places_max ? places - holders->places_max : 0;
}

/* ---- under the lock ---- */

static struct holder *ref_holder(struct holders *holders, enum holder_kind kind,
                                 struct bytes text)
{
    struct top_name name;
    struct map_node *node;
    struct holder *holder;

    top_name_set(&name, holders->seed, kind, text);
    node = map_find(&holders->by_name, name.hash);
    if (node != NULL) {
        holder = container_of(node, struct holder, node);
    } else {
        holder = mem_zalloc(sizeof(*holder));
        holder->name = name;
        map_add(&holders->by_name, &holder->node, name.hash);
    }
    holder->connections++;
    return holder;
}

static void unref_holder(struct holders *holders, struct holder *holder)
{
    if (holder == NULL || --holder->connections > 0)
        return;
    map_remove(&holders->by_name, &holder->node);
    free(holder);
}

static void set_place(struct holders *holders, struct holding *holding,
                      bool has_place)
{
    struct holder *holder =
        holding->user != NULL ? holding->user : holding->address;

    if (holding->has_place == has_place)
        return;
    holding->has_place = has_place;
    if (has_place) {
        holders->places++;
        holders->squares += 2 * holder->places + 1;
        holder->agents += holding->is_agents;
        holder->renewing += holding->calls.first_renewal_ns != 0;
        if (++holder->places == HOLDER_PLACES_MIN)
            list_add(&holders->sizable, &holder->link);
    } else {
        holders->places--;
        holders->squares -= 2 * holder->places - 1;
        holder->agents -= holding->is_agents;
        holder->renewing -= holding->calls.first_renewal_ns != 0;
        if (holder->places-- == HOLDER_PLACES_MIN)
            list_remove(&holder->link);
    }
}

/* ---- one connection ---- */

static struct holders *lock_holders(const struct connection *c)
{
    struct holders *holders = &c->shard->shards->holders;

    pthread_mutex_lock(&holders->lock);
    return holders;
}

void holding_open(struct connection *c)
{
    struct bytes address = peer_without_port(connection_peer(c));
    struct holders *holders = lock_holders(c);

    c->holding.address = ref_holder(holders, HOLDER_ADDRESS, address);
    pthread_mutex_unlock(&holders->lock);
}

void holding_close(struct connection *c)
{
    struct holders *holders = lock_holders(c);

    set_place(holders, &c->holding, false);
    unref_holder(holders, c->holding.user);
    unref_holder(holders, c->holding.address);
    pthread_mutex_unlock(&holders->lock);
}

const struct holder *holder_of(const struct connection *c)
{
    return c->holding.user != NULL ? c->holding.user : c->holding.address;
}

void holding_take_place(struct connection *c)
{
    struct holders *holders = lock_holders(c);

    set_place(holders, &c->holding, true);
    pthread_mutex_unlock(&holders->lock);
}

bool holding_take_free_place(struct connection *c)
{
    struct holders *holders = lock_holders(c);

    if (holders->places < holders->places_max)
        set_place(holders, &c->holding, true);
    pthread_mutex_unlock(&holders->lock);
    return c->holding.has_place;
}

bool holding_free_excess_place(struct connection *c)
{
    struct holders *holders = lock_holders(c);

    if (holders_excess(holders) > 0)
        set_place(holders, &c->holding, false);
    pthread_mutex_unlock(&holders->lock);
    return !c->holding.has_place;
}

void holding_pass_place(struct connection *c, struct connection *heir)
{
    struct holders *holders = lock_holders(c);

    /* In this order, holders_excess never reads a count that is too high. */
    set_place(holders, &c->holding, false);
    set_place(holders, &heir->holding, true);
    pthread_mutex_unlock(&holders->lock);
}

bool connection_lacks_user(const struct connection *c)
{
    return c->holding.user == NULL && c->holding.address != NULL;
}

void connection_set_user(struct connection *c, struct bytes user)
{
    struct holders *holders = lock_holders(c);
    bool has_place = c->holding.has_place;

    CHECK(connection_lacks_user(c));
    set_place(holders, &c->holding, false);
    c->holding.user = ref_holder(holders, HOLDER_USER, user);
    set_place(holders, &c->holding, has_place);
    pthread_mutex_unlock(&holders->lock);
    c->holding.is_identified = true;
}

/* A stream keeps the credentials that it began with, so a stream without a user settles the
 * holder too. A unary call without a user may be a login. */
void connection_note_call(struct connection *c, bool lasts, bool has_users)
{
    c->holding.has_stream |= lasts;
    c->holding.is_identified |= lasts || !has_users;
    call_times_add(&c->holding.calls, c->shard->now_ns);
    holding_check_agent(c);
}

void connection_note_renewal(struct connection *c)
{
    bool has_place = c->holding.has_place;
    struct holders *holders;

    if (c->holding.calls.first_renewal_ns != 0)
        return;
    holders = lock_holders(c);
    set_place(holders, &c->holding, false);
    c->holding.calls.first_renewal_ns = c->shard->now_ns;
    set_place(holders, &c->holding, has_place);
    pthread_mutex_unlock(&holders->lock);
}

void holding_check_agent(struct connection *c)
{
    struct holding *holding = &c->holding;
    bool has_place = holding->has_place;
    struct holders *holders;

    if (holding->is_agents ==
        connection_is_agents(&holding->calls, c->shard->now_ns))
        return;
    holders = lock_holders(c);
    set_place(holders, holding, false);
    holding->is_agents = !holding->is_agents;
    set_place(holders, holding, has_place);
    pthread_mutex_unlock(&holders->lock);
}
