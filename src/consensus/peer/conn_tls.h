/* Runs TLS inside a connection, so that the rest of the module sees plaintext.
 *
 *   conn.c       the socket; hands over ciphertext, and writes it
 *   conn_tls.c   an open session between the socket and the connection's user
 *   handshake.c  the handshake: worker threads, name checks, refusals
 *   lookup.c     DNS checks, for handshake.c
 *
 * Everything runs on the loop thread except handshake steps. A step has exclusive
 * use of the session and the buffers `in` and `out`; the socket is not read meanwhile. */
#ifndef CHORAD_PEER_CONN_TLS_H
#define CHORAD_PEER_CONN_TLS_H

#include "chorad/base/list.h"
#include "chorad/tls.h"
#include "conn.h"
#include "lookup.h"
#include "work.h"

/* The TLS state shared by all connections of one loop. Created by net_tls_new. */
struct net_tls {
    struct tls *tls;
    /* Optional; see struct peers_config. */
    bool (*is_revoked)(void *arg, const char *common_name);
    void *arg;
    uint64_t handshake_ms;
    uint8_t *plain;      /* plaintext of one socket read */
    struct list waiting; /* handshakes that wait for a worker */
    unsigned working;
    uint64_t logged_at_ms; /* start of the log rate limit window */
    unsigned logged;       /* refusals logged in that window */
    uint64_t suppressed;
};

/* `tls` is borrowed and must outlive the result. */
struct net_tls *net_tls_new(struct tls *tls);
/* Call after the net has closed. Accepts NULL. */
void net_tls_free(struct net_tls *all);

enum conn_tls_state {
    CONN_TLS_SHAKING,
    CONN_TLS_RESOLVING, /* checking the peer's address through DNS */
    CONN_TLS_OPEN,
    CONN_TLS_REFUSED, /* briefly open, so the peer can read the alert */
};

struct conn_tls {
    struct conn *conn; /* NULL: closed while a worker had the session */
    struct net *net;
    struct tls_session *session; /* made by the first step */
    enum conn_tls_state state;
    char *host;                /* the dialed host; NULL on the server side */
    void (*opened)(void *arg); /* client side: the handshake succeeded */
    void *arg;
    struct buf in;     /* ciphertext of the handshake */
    struct buf out;    /* ciphertext waiting to be written */
    struct buf flying; /* ciphertext being written */
    size_t responses;  /* TLS response bytes queued on a full socket */
    int failed;        /* write error, reported when reading ends */
    bool lent;         /* a conn_write is still pending */
    bool finishing;    /* shut down writing after pending output */

    /* Handshake state. */
    struct net_work work;
    struct list link;      /* while it waits for a worker */
    struct net_timer late; /* timeout; once open, certificate recheck */
    struct lookup lookup;
    size_t given; /* bytes of `in` passed to the last step */
    size_t used;  /* bytes that it consumed */
    int err;      /* result of the last step */
    bool waiting;
    bool working;
    bool heard; /* a step has received input */
};

/* ---- conn_tls.c ---------------------------------------------------------- */

/* Processes ciphertext read from the socket. */
void conn_tls_input(struct conn *conn, struct bytes in);
/* Handles EOF or an error on the socket. Returns the reason to pass to `ended`. */
const char *conn_tls_ended(struct conn *conn, const char *why);
/* conn_write and conn_finish with TLS. */
int conn_tls_write(struct conn *conn, const uv_buf_t *pieces, size_t count);
void conn_tls_finish(struct conn *conn);
/* Handles the completion of a background socket write. */
void conn_tls_written(struct conn *conn);
/* The session's output callback: appends ciphertext to `out`. */
void conn_tls_put(void *arg, struct bytes ciphertext);
/* Writes `out` to the socket. Returns 0 or a libuv error. */
int conn_tls_push(struct conn *conn);
/* Cancels the handshake, or sends close_notify if the socket accepts it at once. Does
 * not free the state. */
void conn_tls_close(struct conn *conn);
void conn_tls_free(struct conn_tls *t);

/* ---- handshake.c --------------------------------------------------------- */

/* Starts a client-side handshake that requires `host` in the peer's certificate. Call
 * it after conn_use. Later, either `opened` or the `ended` event is called once. */
void conn_connect_tls(struct conn *conn, const char *host,
                      void (*opened)(void *arg), void *arg);
void handshake_take(struct conn_tls *t, struct bytes in);
void handshake_ended(struct conn_tls *t, const char *why);
/* Stops the handshake's timer, lookup and wait for a worker, when the connection
 * closes. */
void handshake_cancel(struct conn_tls *t);

#endif
