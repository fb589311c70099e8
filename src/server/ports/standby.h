/* Keeps the client, metrics and console ports open while the member has no node for a
 * long time, so that a liveness probe does not kill it. Every request for data fails. */
#ifndef CHORAD_SERVER_STANDBY_H
#define CHORAD_SERVER_STANDBY_H

#include "client_server.h"

#include <pthread.h>

enum standby_reason { STANDBY_OFF, STANDBY_REPAIR, STANDBY_REJOIN };

struct standby {
    /* The caller sets its config and tls, and zeroes all else. */
    struct client_server server;

    enum standby_reason reason;
    uv_loop_t loop;
    uv_async_t stop;
    struct listeners *listeners;
    pthread_t thread;
};

/* Opens the ports, changes the reason, or closes them. Main thread only. A port that
 * cannot be opened is logged; the node's startup then reports it as an error. */
void standby_set(struct standby *standby, enum standby_reason reason);

#endif
