/* Declares the state shared by all connections of a loop: timers, a read buffer, and
 * the count of handles that must close before the loop can exit. */
#ifndef CHORAD_PEER_NET_H
#define CHORAD_PEER_NET_H

#include "chorad/base/heap.h"
#include "resolver.h"
#include "work.h"
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

/* Maximum bytes of one socket read. */
#define NET_SCRATCH ((size_t)64 << 10)

/* Embedded in its owner; zeroed except for `due` before its first use. */
struct net_timer {
    struct heap_node node;
    uint64_t at_ms; /* later than the heap key if postponed */
    bool inside;
    void (*due)(struct net_timer *timer);
};

struct net_tls;

struct net {
    uv_loop_t *loop;
    struct net_tls *tls; /* borrowed; NULL: no certificates */
    uv_timer_t clock;    /* fires for the earliest timer */
    struct heap timers;
    uint8_t *scratch;
    /* Separate, so that names in certificates cannot delay a dial. */
    struct resolver dialed_names;
    struct resolver inbound_names;
    struct net_workers workers;
    unsigned handles; /* libuv handles that are still open */
    bool closing;
    void (*closed)(struct net *net);
};

void net_init(struct net *net, uv_loop_t *loop);
/* Starts closing the net. All connections must be closed, and all timers stopped
 * except those due in this loop iteration. `closed` is called from the loop once all
 * handles have closed, and may free `net`. */
void net_close(struct net *net, void (*closed)(struct net *net));

/* These count other owners' handles and jobs, which net_close waits for. */
static inline void net_handle_opened(struct net *net)
{
    net->handles++;
}
void net_handle_closed(struct net *net);

static inline uint64_t net_now_ms(const struct net *net)
{
    return uv_now(net->loop);
}

/* Sets the timer to fire once, after `in_ms`. Postponing a running timer is O(1). */
void net_timer_set(struct net *net, struct net_timer *timer, uint64_t in_ms);
void net_timer_stop(struct net *net, struct net_timer *timer);
static inline bool net_timer_is_set(const struct net_timer *timer)
{
    return timer->inside;
}

#endif
