/* Decides which connection is closed at the limit on client connections. Pure.
 *
 * A connection's *holder* is its user, or its address while it has no user. The limit is a
 * number of *places*. A *newcomer* is a connection that was accepted while no place was free and
 * one holder had by far the most. It is served, but has no place yet, because only its first
 * call shows its user.
 *
 *   accepted --> newcomer --+--> placed    A place is free, or a connection is closed for it.
 *                           `--> refused   It is closed, and its client has to connect again.
 *
 * Refusals keep the listener's backlog moving, so that clients behind those of a large holder
 * are accepted.
 *
 * A healthy fleet with one user, or behind one proxy, can have more connections than a leaker. Its
 * agents would lose their leases if they were displaced. An *agent's connection* renews leases and
 * keeps making calls, whereas a leaked one makes no call after its task. A holder with enough of
 * those is a *fleet*. While the largest holder is a fleet, no holder has by far the most: the next
 * one may be healthy too, and must not pay for the fleet's growth. The backlog then stops moving,
 * so a running client must keep its idle connections too: it could not connect again. */
#ifndef CHORAD_CONNECTION_HOLDER_RULES_H
#define CHORAD_CONNECTION_HOLDER_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A holder with fewer places never has by far the most. */
#define HOLDER_PLACES_MIN 16

struct place_counts {
    size_t all;
    size_t largest;          /* of one holder */
    size_t largest_agents;   /* those of its connections that are agents' */
    size_t largest_renewing; /* those that have renewed leases */
    size_t largest_non_fleet;
    /* The sum of each holder's places squared. */
    uint64_t squares;
};

enum holder_rank {
    HOLDER_EVEN,   /* no holder has by far the most */
    HOLDER_SMALL,  /* it has far fewer than the largest */
    HOLDER_LARGE,  /* it has too many to displace the largest */
    HOLDER_LARGEST /* it has by far the most; equal holders share this rank */
};

/* The times of one connection's calls. Each is 0 until there is such a call. */
struct call_times {
    uint64_t first_renewal_ns;
    uint64_t first_late_ns; /* some seconds after the first renewal */
    uint64_t last_ns;
};

void call_times_add(struct call_times *calls, uint64_t now_ns);
bool connection_is_agents(const struct call_times *calls, uint64_t now_ns);

bool holder_is_fleet(size_t places, size_t agents);
/* The largest holder is the one with the highest weight. `excess` is the number of places that
 * are taken beyond the limit. */
size_t holder_weight(size_t places, size_t agents, size_t excess);

enum holder_rank holder_rank_of(const struct place_counts *counts,
                                size_t places);
bool holder_is_large(enum holder_rank rank);

struct idle_facts {
    size_t places;       /* of the connection's holder */
    size_t renewing;     /* those of them that have renewed leases */
    bool is_established; /* it has made a call, or has begun HTTP/2 */
    uint64_t idle_ns;
};

/* Whether an idle connection, past its grace period, may be closed for another one. */
bool holder_loses_idle(const struct place_counts *counts,
                       const struct idle_facts *facts);

struct newcomer_facts {
    enum holder_rank rank;
    bool is_identified; /* no later call is expected to change its holder */
    bool has_stream;    /* it has made a call that can last, such as a watch */
    bool is_idle;       /* no request is in progress, and no input is unread */
    uint64_t queued_ns; /* in the listener's backlog */
    uint64_t served_ns; /* since then */
};

enum newcomer_step { NEWCOMER_WAITS, NEWCOMER_PLACED, NEWCOMER_REFUSED };

/* For a newcomer that has found no free place. If it is placed, another connection must go. */
enum newcomer_step newcomer_next_step(const struct newcomer_facts *facts);

/* Whether the backlog grows faster than newcomers can be identified. */
bool newcomer_is_overdue(uint64_t queued_ns);

#endif
