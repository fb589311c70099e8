/* Runs blocking work for the transport: TLS handshake steps, snapshot writes and
 * DNS queries. Each job gets its own thread, so it never waits for a client's
 * job or another peer's job, as it would in libuv's shared pool. Callers bound
 * the number of jobs that they run at a time. */
#ifndef CHORAD_PEER_WORK_H
#define CHORAD_PEER_WORK_H

#include "net.h"

/* Embedded in its owner, which sets the callbacks. */
struct net_work {
    void (*run)(struct net_work *work);  /* on the job's thread */
    void (*done)(struct net_work *work); /* later, on the loop */
    /* Only for net_work_abandon: frees the job, on either thread. */
    void (*discard)(struct net_work *work);

    struct net *net; /* NULL: abandoned */
    struct list link;
    bool finished;
};

/* Starts the job. The net stays open until `done` has returned. False if no
 * thread can be created; no callback is called then. */
bool net_work_try_start(struct net *net, struct net_work *work);
/* The same for short jobs, which run on the loop if no thread can be created. */
void net_work_start(struct net *net, struct net_work *work);
/* Stops waiting for a started job: `discard` is called instead of `done`, possibly
 * after the net is gone. `run` must use only memory that `discard` frees. */
void net_work_abandon(struct net_work *work);

/* The callback of the net's `wake` handle. */
void net_work_on_wake(uv_async_t *wake);

#endif
