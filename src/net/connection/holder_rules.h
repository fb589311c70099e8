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
 * are accepted. */
#ifndef CHORAD_CONNECTION_HOLDER_RULES_H
#define CHORAD_CONNECTION_HOLDER_RULES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A holder with fewer places never has by far the most. */
#define HOLDER_PLACES_MIN 16

struct place_counts {
    size_t all;
    size_t largest; /* of one holder */
    size_t
        largest_renewing; /* those of its connections that have renewed leases */
    /* The sum of each holder's places squared. Holders below HOLDER_PLACES_MIN are left out. */
    uint64_t squares;
    /* The sums of the times at which all connections, and those of the largest holder, were opened. */
    uint64_t all_opened_ms;
    uint64_t largest_opened_ms;
};

enum holder_rank {
    HOLDER_EVEN,   /* no holder has by far the most */
    HOLDER_SMALL,  /* it has at most two thirds as many as the largest */
    HOLDER_LARGE,  /* it has nearly as many */
    HOLDER_LARGEST /* it has by far the most; equal holders share this rank */
};

enum holder_rank holder_rank_of(const struct place_counts *counts,
                                size_t places);
bool holder_is_large(enum holder_rank rank);

/* Whether the largest holder renews leases, was there before the others grew, and leaves them a
 * tenth of the places. It is then more likely a fleet beside a leaker than a leaker itself. */
bool largest_holder_is_established(const struct place_counts *counts);

/* Whether an idle connection, past its grace period, may be closed for another one. */
bool holder_loses_idle(const struct place_counts *counts, enum holder_rank rank,
                       uint64_t idle_ns);
/* The same for a connection that is in use. */
bool holder_loses_active(const struct place_counts *counts,
                         enum holder_rank rank, bool renews_leases);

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
