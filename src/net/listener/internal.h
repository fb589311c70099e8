/* Declares the internal interfaces of the listener module. */
#ifndef CHORAD_LISTENER_INTERNAL_H
#define CHORAD_LISTENER_INTERNAL_H

#include "chorad/listener.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

/* An address to listen on. */
struct listener_address {
    union {
        struct sockaddr any;
        struct sockaddr_storage storage;
        struct sockaddr_in in;
        struct sockaddr_in6 in6;
        struct sockaddr_un un;
    } u;
    socklen_t len;
    /* The address is "::" and means all interfaces. Without IPv6, the listener
     * falls back to 0.0.0.0. */
    bool either;
    char text[128]; /* "127.0.0.1:2379", or the path */
};

struct listener {
    uv_poll_t poll;
    struct listeners *listeners;
    struct listener_target target;
    int fd;
    char *path; /* of a unix socket, else NULL */
    /* The loop time since which the backlog has not been seen empty, or 0. */
    uint64_t backlog_since_ms;
};

struct listeners {
    struct listener_config config;
    struct listener **listeners;
    size_t listeners_n;
    uv_timer_t pause; /* resumes accepting after a pause */
    bool paused;
    uint64_t logged_at_ms; /* time of the last warning about a pause */
    unsigned handles;      /* libuv handles that are still open */
    void (*closed)(void *arg);
    void *closed_arg;
};

/* ---- address.c: text to address -------------------------------------- */

int listener_address(const char *text, struct listener_address *out,
                     struct errmsg *msg);

/* ---- listen.c: the listening socket ---------------------------------- */

/* Makes a bound, listening, non-blocking socket. */
int listener_bind(const struct listener_address *address, bool reuse_port,
                  bool reuse_address, int *fd, struct errmsg *msg);

/* ---- accept.c -------------------------------------------------------- */

/* Starts accepting. */
int accept_start(struct listener *listener);
void accept_init(struct listeners *listeners);

#endif
