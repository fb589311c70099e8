/* Runs blocking work for the transport: TLS handshake steps, snapshot writes and
 * DNS queries. Each job gets its own thread, so it never waits for a client's
 * job or another peer's job, as it would in libuv's shared pool. Callers bound
 * the number of jobs that they run at a time. */
#ifndef CHORAD_PEER_WORK_H
#define CHORAD_PEER_WORK_H

#include "chorad/base/pool.h"
#include "chorad/base/queue.h"
#include <uv.h>

struct net;

struct net_workers {
    struct pool *jobs;
    struct pool *queries; /* stopped by net_close */
    uv_async_t wake;
    struct queue finished;  /* net_work.node; from any thread */
    struct queue_node *due; /* taken from `finished` */
};

/* Embedded in its owner, which sets the callbacks. */
struct net_work {
    void (*run)(struct net_work *work);  /* on the job's thread */
    void (*done)(struct net_work *work); /* later, on the loop */

    struct net *net;
    struct pool_job job;
    struct queue_node node;
};

void net_workers_open(struct net *net);
/* All jobs must be done. `closed` gets the `wake` handle, whose data is the net. */
void net_workers_close(struct net *net, uv_close_cb closed);

/* Starts a short job, which runs on the loop if no thread can be created. The net stays
 * open until `done` has returned. */
void net_work_start(struct net *net, struct net_work *work);
/* Starts a DNS query, which net_close does not wait for: `done` may then be called while
 * `run` continues. `job.discard` must be set; see pool.h. False if no thread can be
 * created; no callback is called then. */
bool net_work_start_query(struct net *net, struct net_work *work);

#endif
