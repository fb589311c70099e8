/* Listens on the member's URLs, accepts connections, and passes them to a
 * target without reading from them.
 *
 * Everything runs on the thread of the libuv loop. */
#ifndef CHORAD_LISTENER_H
#define CHORAD_LISTENER_H

#include "chorad/base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct listeners;

struct listener_config {
    uv_loop_t *loop;
    bool reuse_port;    /* --socket-reuse-port */
    bool reuse_address; /* --socket-reuse-address; SO_REUSEADDR is always set */
};

/* Receives accepted connections. `take` takes ownership of a connected,
 * non-blocking socket. */
struct listener_target {
    void (*take)(void *arg, int fd);
    void *arg;
    /* While this returns true, connections wait in the kernel's backlog. May be NULL. */
    bool (*is_full)(void *arg);
};

struct listeners *listeners_open(const struct listener_config *config);

/* Listens on "http://host:port" or "unix://path", replacing a stale socket
 * file. https and unixs are treated the same, because the target handles TLS.
 * "0.0.0.0" and an empty host accept IPv4 and, if available, IPv6. "::" also
 * accepts both, but requires IPv6. Port 0 selects a free port. Errors:
 * ERR_INVALID (bad URL), ERR_BUSY (address in use), ERR_IO. */
int listeners_add(struct listeners *listeners, const char *url,
                  const struct listener_target *target, struct errmsg *msg);

/* The port of the n-th listener; 0 for a unix socket. */
uint16_t listeners_port(const struct listeners *listeners, size_t n);

/* The same for the listener that was added last. */
uint16_t listeners_last_port(const struct listeners *listeners);

/* Returns the longest time for which a listener has had connections in its backlog without
 * a break; 0 if all backlogs are empty. */
uint64_t listeners_wait_ns(struct listeners *listeners);

/* Stops listening; accepted connections are not affected. The loop calls
 * `closed` once all handles are closed, and frees `listeners`. */
void listeners_close(struct listeners *listeners, void (*closed)(void *arg),
                     void *arg);

#endif
