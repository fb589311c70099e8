/* Declares the state shared by the files that implement conn.h. */
#ifndef CHORAD_PEER_CONN_STATE_H
#define CHORAD_PEER_CONN_STATE_H

#include "chorad/base/address.h"
#include "conn.h"

/* The TLS handshake timeout, as in etcd's peer listener. */
#define CONN_HANDSHAKE_MS 5000

struct conn {
    uv_tcp_t tcp;
    struct net *net;
    const struct conn_events *events; /* NULL: not in use yet, or closed */
    void (*then)(void *arg);          /* called after closing */
    void *arg;
    uv_write_t write;
    struct net_timer timer; /* for the earlier of the two timeouts */
    uint64_t read_ms;
    uint64_t write_ms;
    uint64_t read_at_ms;
    uint64_t write_at_ms;
    size_t write_left;
    bool reading;
    bool writing;
    bool ended;
    char remote[ADDRESS_TEXT_MAX];
    struct conn_tls *tls; /* NULL: no TLS */
};

/* Allocates a connection that has no socket yet. */
struct conn *conn_alloc(struct net *net);
/* Sets the options of a connected socket and records its remote address. */
void conn_set_up(struct conn *conn);
/* Stops reading and calls `ended`, at most once. */
void conn_end(struct conn *conn, const char *why);
/* Suspends or resumes reading for the TLS handshake, independently of conn_pause. */
void conn_hold(struct conn *conn, bool hold);
/* The socket-level parts of conn_write and conn_finish. An incomplete write sets
 * `writing`. */
int conn_write_socket(struct conn *conn, uv_buf_t *pieces, size_t count);
void conn_end_direction(struct conn *conn);

#endif
