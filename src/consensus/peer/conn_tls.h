/* Runs TLS inside a connection, so that the rest of the module sees plaintext.
 *
 *   conn.c       the socket; hands over ciphertext, and writes it
 *   conn_tls.c   an open session between the socket and the connection's user
 *   handshake.c  what comes before: workers, names, refusals
 *   lookup.c     names and addresses, for handshake.c
 *
 * The loop thread only, but for the handshake's steps, which have the session
 * and the buffers `in` and `out` to themselves: the socket isn't read then. */
#ifndef CHORAD_PEER_CONN_TLS_H
#define CHORAD_PEER_CONN_TLS_H

#include "chorad/base/list.h"
#include "chorad/tls.h"
#include "conn.h"
#include "lookup.h"
#include "work.h"

/* What all connections of one loop share. Zeroed memory but for `tls` and
 * handshake_ms before its first use. */
struct net_tls {
    struct tls *tls;
    uint64_t handshake_ms;
    uint8_t *plain;      /* what one read of a socket has become */
    struct list waiting; /* handshakes, for a worker */
    unsigned working;
    uint64_t logged_at_ms; /* since when refusals are logged */
    unsigned logged;       /* and how many were */
    uint64_t suppressed;
};

/* `tls` is the caller's and outlives it. */
struct net_tls *net_tls_new(struct tls *tls);
/* When the net is closed. NULL is fine. */
void net_tls_free(struct net_tls *all);

enum conn_tls_state {
    CONN_TLS_SHAKING,
    CONN_TLS_RESOLVING, /* the names of the other side's address */
    CONN_TLS_OPEN,
    CONN_TLS_REFUSED, /* open for a moment, for the other side to read why */
};

struct conn_tls {
    struct conn *conn; /* NULL: closed while a worker had the session */
    struct net *net;
    struct tls_session *session; /* made by the first step */
    enum conn_tls_state state;
    char *host; /* that was dialed; NULL: this is the server's side */
    void (*opened)(void *arg); /* for the one who has dialed */
    void *arg;
    struct buf in;     /* ciphertext of the handshake */
    struct buf out;    /* ciphertext that isn't being written yet */
    struct buf flying; /* that is */
    size_t responses;  /* bytes put while the socket took none */
    int failed;        /* an error of a write, to be told by the reader */
    bool lent;         /* conn_write's bytes are still on their way */
    bool finishing;    /* our direction ends behind them */

    /* The handshake's. */
    struct net_work work;
    struct list link;      /* while it waits for a worker */
    struct net_timer late; /* once it is open: for the next check */
    struct lookup lookup;
    size_t given; /* of `in`, to the last step */
    size_t used;  /* of those, by it */
    int err;      /* of the last step */
    bool waiting;
    bool working;
    bool heard; /* a step has had bytes */
};

/* ---- conn_tls.c ---------------------------------------------------------- */

/* Ciphertext has come. */
void conn_tls_input(struct conn *conn, struct bytes in);
/* The socket has ended or failed: returns what is to be told of it. */
const char *conn_tls_ended(struct conn *conn, const char *why);
/* conn_write and conn_finish with TLS. */
int conn_tls_write(struct conn *conn, const uv_buf_t *pieces, size_t count);
void conn_tls_finish(struct conn *conn);
/* A write that the socket hadn't taken at once is through. */
void conn_tls_written(struct conn *conn);
/* The session's output. */
void conn_tls_put(void *arg, struct bytes ciphertext);
/* Writes what is in `out`. An error of libuv's. */
int conn_tls_push(struct conn *conn);
/* Says farewell, if the socket takes it; the memory stays. */
void conn_tls_close(struct conn *conn);
void conn_tls_free(struct conn_tls *t);

/* ---- handshake.c --------------------------------------------------------- */

/* The client's side, with `host` to be in the certificate. `opened` comes
 * later, once, or the connection ends by its events, which are set. */
void conn_connect_tls(struct conn *conn, const char *host,
                      void (*opened)(void *arg), void *arg);
void handshake_take(struct conn_tls *t, struct bytes in);
void handshake_ended(struct conn_tls *t, const char *why);
/* The connection is being closed. */
void handshake_cancel(struct conn_tls *t);

#endif
