/* Declares the table that counts client connections by holder, over all shards. The terms are
 * those of holder_rules.h. A function that takes a connection runs on that connection's shard. */
#ifndef CHORAD_CONNECTION_HOLDERS_H
#define CHORAD_CONNECTION_HOLDERS_H

#include "holder_rules.h"

#include "chorad/base/list.h"
#include "chorad/base/map.h"
#include "chorad/base/top_list.h"

#include <pthread.h>
#include <stdatomic.h>

struct connection;

/* A user or an address. It exists while it has a connection, which bounds the table. The counts
 * change only under the table's lock, and may be read without it. */
struct holder {
    struct map_node node;
    struct top_name name;      /* its kind is an enum holder_kind */
    atomic_size_t connections; /* of an address: also those that have a user */
    atomic_size_t places;
    atomic_size_t agents;   /* the places that agents' connections have */
    atomic_size_t renewing; /* those of connections that renewed leases */
    /* Of an address: until when its overdue arrivals are closed; see newcomers.c. */
    _Atomic uint64_t refusing_until_ns;
    struct list link; /* in holders.sizable, from HOLDER_PLACES_MIN places */
};

struct holders {
    pthread_mutex_t lock;
    struct map by_name;
    struct list sizable;
    atomic_size_t places;
    uint64_t squares; /* the sum of each holder's places squared */
    size_t places_max;
    uint64_t seed;
};

/* A connection's part. All of it is zero for a health check. */
struct holding {
    struct holder *address;
    struct holder *user; /* NULL: none */
    struct call_times calls;
    bool is_agents;
    bool has_place;
    bool is_identified; /* these two are as in struct newcomer_facts */
    bool has_stream;
};

void holders_init(struct holders *holders, size_t places_max);
void holders_close(struct holders *holders);
struct place_counts holders_count(struct holders *holders);
/* Returns the number of places that are taken beyond the limit. */
size_t holders_excess(const struct holders *holders);

/* Counts a client connection for its address, without a place. */
void holding_open(struct connection *c);
void holding_close(struct connection *c);
const struct holder *holder_of(const struct connection *c);
/* Decides again whether the connection is an agent's. Call it after input, and at the limit also
 * for silent connections. */
void holding_check_agent(struct connection *c);

/* Gives the connection a place, even beyond the limit. */
void holding_take_place(struct connection *c);
/* The same, but returns false if no place is free. */
bool holding_take_free_place(struct connection *c);
/* These take the place of a connection that is about to be closed. The first returns false
 * instead if the limit holds, so that two shards do not both evict for one arrival. The second
 * gives the place to `heir` in the same step, so that no other shard can take it. */
bool holding_free_excess_place(struct connection *c);
void holding_pass_place(struct connection *c, struct connection *heir);

#endif
