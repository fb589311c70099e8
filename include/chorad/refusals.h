/* Remembers which clients a member has recently refused, and why. Pure.
 *
 * Invariants
 *   1. Each reason has its own rows, so a client without credentials cannot displace the
 *      refusal of a certificate that a trusted CA has signed.
 *   2. A row is reused only after REFUSAL_RECENT_S. A refusal that finds none is only counted.
 *   3. One user has at most REFUSAL_ADDRESSES_MAX rows of a reason with an address, and one
 *      without, which counts its other addresses. */
#ifndef CHORAD_REFUSALS_H
#define CHORAD_REFUSALS_H

#include "chorad/base/mem.h"

/* gRPC's clients retry at least every 2 minutes. */
#define REFUSAL_RECENT_S 300
#define REFUSAL_ROWS_MAX 64 /* for each reason */
#define REFUSAL_ADDRESSES_MAX 4
#define REFUSAL_TEXT_MAX 64 /* a longer user name or address is cut */

/* These are also the numbers in proto/chorad_clients.proto. */
enum refusal_reason {
    /* A trusted CA has signed the user's name, or the client has a token. */
    REFUSAL_REVOKED,
    REFUSAL_ON_CRL,
    REFUSAL_EXPIRED,
    REFUSAL_NOT_YET_VALID,
    REFUSAL_NAME_NOT_ALLOWED,
    REFUSAL_NO_USER,
    /* The client has only claimed the name. */
    REFUSAL_UNTRUSTED,
    REFUSAL_WRONG_PASSWORD,
    REFUSAL_LOGIN_NO_USER,
    REFUSAL_TOKEN, /* the name is that of the connection's first user */
    REFUSAL_REASONS
};

static inline bool refusal_name_is_claimed(enum refusal_reason reason)
{
    return reason >= REFUSAL_UNTRUSTED;
}

struct client_refusal {
    enum refusal_reason reason;
    struct bytes user; /* empty: unknown */
    struct bytes
        address; /* without a port; empty in a row that counts several */
};

struct refusal_row;

/* Zeroed memory is an empty table. */
struct refusal_table {
    struct refusal_row *rows[REFUSAL_REASONS]; /* allocated on first use */
};

/* Times are seconds of a monotonic clock. */
void refusal_table_add(struct refusal_table *table,
                       struct client_refusal refusal, uint64_t now_s);
/* Visits the recent rows. `count` covers the time since the row's last pause of
 * REFUSAL_RECENT_S, and `age_s` is that of its latest refusal. */
typedef void (*refusal_cb)(void *arg, struct client_refusal refusal,
                           uint64_t count, uint64_t age_s);
void refusal_table_visit(const struct refusal_table *table, uint64_t now_s,
                         refusal_cb visit, void *arg);
void refusal_table_close(struct refusal_table *table);

#endif
