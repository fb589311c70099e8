/* Declares the state shared by the files that implement conn.h. */
#ifndef CHORAD_PEER_CONN_STATE_H
#define CHORAD_PEER_CONN_STATE_H

#include "chorad/base/address.h"
#include "conn.h"

/* Source: the limit of etcd's listener for members. */
#define CONN_HANDSHAKE_MS 5000

struct conn {
    uv_tcp_t tcp;
    struct net *net;
    const struct conn_events *events; /* NULL: nobody, or closed */
    void (*then)(void *arg);          /* when it has been closed */
    void *arg;
    uv_write_t write;
    struct net_timer timer; /* the next of the limits */
    uint64_t read_ms;
    uint64_t write_ms;
    uint64_t read_at_ms;
    uint64_t write_at_ms;
    size_t write_left;
    bool reading;
    bool writing;
    bool ended;
    char remote[ADDRESS_TEXT_MAX];
    struct conn_tls *tls; /* NULL: what is sent is what is written */
};

/* A handle without a socket. */
struct conn *conn_alloc(struct net *net);
/* The socket is connected: its options, its name. */
void conn_set_up(struct conn *conn);
/* Tells its user that it has ended, once. */
void conn_end(struct conn *conn, const char *why);
/* The socket isn't read for a while, whether its user wants to or not. */
void conn_hold(struct conn *conn, bool hold);
/* conn_write and conn_finish as far as the socket is concerned. `writing` says
 * whether something is left. */
int conn_write_socket(struct conn *conn, uv_buf_t *pieces, size_t count);
void conn_end_direction(struct conn *conn);

#endif
