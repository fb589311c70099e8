/* Declares a connection on the loop, with or without TLS. Its user reads and
 * writes plaintext, and the connection does not interpret it. */
#ifndef CHORAD_PEER_CONN_H
#define CHORAD_PEER_CONN_H

#include "chorad/base/mem.h"
#include "chorad/base/url.h"
#include "net.h"

struct conn;

/* The reason passed to `ended` when the peer closes the connection cleanly. */
#define CONN_EOF "connection closed by peer"

struct conn_events {
    /* Delivers received bytes, which are borrowed. May close the connection. */
    void (*data)(void *arg, struct bytes in);
    /* Called once, when the peer has closed the connection, or it has failed or timed
     * out. No more I/O is possible, and the user must call conn_close. */
    void (*ended)(void *arg, const char *why);
    /* Called when a pending conn_write has completed. May be NULL. */
    void (*written)(void *arg);
};

/* Takes over a connected socket. If it is unusable, closes it and returns NULL. */
struct conn *conn_new(struct net *net, int fd);
/* Starts a server-side TLS handshake. Call it before conn_use, and only if the net
 * has certificates. If the handshake does not succeed within 5 s, the connection ends
 * and the reason is logged. */
void conn_accept_tls(struct conn *conn);
/* Sets or replaces the callbacks, and starts reading. */
void conn_use(struct conn *conn, const struct conn_events *events, void *arg);

/* Ends the connection if a read or a pending write makes no progress for the given
 * time. 0 means no limit. */
void conn_limit(struct conn *conn, uint64_t read_ms, uint64_t write_ms);
/* Sets TCP_USER_TIMEOUT: the connection fails if sent data is unacknowledged for
 * `ms`. */
void conn_user_timeout(struct conn *conn, unsigned ms);

/* Pauses or resumes reading, and the read timeout with it. */
void conn_pause(struct conn *conn, bool pause);

/* Writes as much as the socket accepts, and the rest in the background. In that case
 * conn_is_writing is true until `written`; the bytes stay borrowed, and no other
 * write is allowed. Modifies `pieces`. Returns 0, or a libuv error after which the
 * connection is unusable. */
int conn_write(struct conn *conn, uv_buf_t *pieces, size_t count);

bool conn_is_writing(const struct conn *conn);

/* Shuts down the write side. The peer reads EOF after the written data. */
void conn_finish(struct conn *conn);

/* Closes the connection; no more events are delivered. `then` (may be NULL) is called
 * from the loop once no callback of the connection is on the stack, so it may free
 * the owner. */
void conn_close(struct conn *conn, void (*then)(void *arg), void *arg);

/* "127.0.0.1:2380", for log lines. Never NULL. */
const char *conn_remote(const struct conn *conn);

/* Returns the common name of the peer's certificate if that is revoked, or else NULL. Call
 * it only after the handshake. A connection to such a server fails by itself. */
const char *conn_revoked_name(const struct conn *conn);

/* Identifies the end that dialed: its TCP port, or its process id on a Unix socket;
 * 0 if unknown. `dialed` specifies whether that is the local end. Both ends get the
 * same value, usually also across NAT, unless a proxy opened a second connection. */
uint64_t conn_origin(const struct conn *conn, bool dialed);

/* ---- dial.c: outbound connections ---------------------------------------- */

struct dial;

/* The reason passed to dial_cb if every address refused the connection. */
#define CONN_REFUSED "connect: connection refused"
/* The reason if the connection was reset as soon as the peer's kernel had accepted it. */
#define CONN_RESET "connect: connection reset by peer"

/* Receives a connection, which the callee owns, or NULL and a reason. */
typedef void (*dial_cb)(void *arg, struct conn *conn, const char *why);

/* Connects to the URL's Unix socket, or to its host by trying each address in order.
 * Copies the URL. `done` is called once, later. */
struct dial *dial_start(struct net *net, const struct url *url,
                        uint64_t timeout_ms, dial_cb done, void *arg);
/* Cancels and frees the dial without calling `done`. */
void dial_cancel(struct dial *dial);

#endif
