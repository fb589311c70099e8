/* Declares a connection on the loop, with or without TLS. Its user reads and
 * writes plaintext, and the connection does not interpret it. */
#ifndef CHORAD_PEER_CONN_H
#define CHORAD_PEER_CONN_H

#include "chorad/base/mem.h"
#include "chorad/base/url.h"
#include "net.h"

struct conn;

/* The reason of an orderly end. */
#define CONN_EOF "connection closed by peer"

struct conn_events {
    /* Bytes, lent. The connection may be closed from inside. */
    void (*data)(void *arg, struct bytes in);
    /* Nothing more comes and nothing more can be written: the other side has
     * closed it, it has failed, or a limit has passed. Once; to be closed by
     * its user. */
    void (*ended)(void *arg, const char *why);
    /* What conn_write left over has gone. May be NULL. */
    void (*written)(void *arg);
};

/* Takes over a connected socket. NULL when it can't be used: closed. */
struct conn *conn_new(struct net *net, int fd);
/* The server's side of TLS from now on: to be called before conn_use, and only
 * where the net has certificates. Without a good handshake within 5 s the
 * connection ends, and the log says why. */
void conn_accept_tls(struct conn *conn);
/* Who is told from now on, instead of whoever was before. Reading starts. */
void conn_use(struct conn *conn, const struct conn_events *events, void *arg);

/* Ends it when so many ms pass without a byte, or without one of what is
 * being written; 0: no limit. */
void conn_limit(struct conn *conn, uint64_t read_ms, uint64_t write_ms);
/* The kernel gives up when what was sent isn't acknowledged for so long. */
void conn_user_timeout(struct conn *conn, unsigned ms);

/* Reads no more until it is told to again; the read limit rests, too. */
void conn_pause(struct conn *conn, bool pause);

/* Writes as much as the socket takes. What is left then follows by itself: as
 * long as conn_is_writing, until `written`, the bytes are lent, and nothing
 * else may be written. Changes the array. An error of libuv's: the connection
 * is useless. */
int conn_write(struct conn *conn, uv_buf_t *pieces, size_t count);

bool conn_is_writing(const struct conn *conn);

/* Ends our direction: the other side sees the end of what was written. */
void conn_finish(struct conn *conn);

/* Nothing is called any more but `then` (may be NULL), from the loop, when no
 * callback of this connection can be on the stack: whoever owns it can be
 * freed there. */
void conn_close(struct conn *conn, void (*then)(void *arg), void *arg);

/* "127.0.0.1:2380", for log lines. Never NULL. */
const char *conn_remote(const struct conn *conn);

/* Identifies the end that dialed: its TCP port, or its process id on a Unix socket;
 * 0 if unknown. `dialed` specifies whether that is the local end. Both ends get the
 * same value, usually also across NAT, unless a proxy opened a second connection. */
uint64_t conn_origin(const struct conn *conn, bool dialed);

/* ---- dial.c: connections to others --------------------------------------- */

struct dial;

/* The reason where each address has refused the connection. */
#define CONN_REFUSED "connect: connection refused"

/* With a connection that is the callee's, or with NULL and a reason. */
typedef void (*dial_cb)(void *arg, struct conn *conn, const char *why);

/* Connects to the URL's host, trying its addresses in turn, or to its unix
 * socket; the URL is copied. `done` comes later, once. */
struct dial *dial_start(struct net *net, const struct url *url,
                        uint64_t timeout_ms, dial_cb done, void *arg);
/* `done` isn't called. */
void dial_cancel(struct dial *dial);

#endif
