/* Does the background work of a member that has a --cluster-dir: renews its certificates,
 * records its peers, finishes its setup and serves the join port. See chorad/enroll.h. */
#ifndef CHORAD_APP_MANAGED_H
#define CHORAD_APP_MANAGED_H

#include "chorad/config.h"
#include "chorad/listener.h"
#include "chorad/node.h"

struct managed;

/* Reads the cluster directory and renews certificates, so call it before loading them. *out
 * is NULL without a --cluster-dir; the other functions accept that. */
int managed_open(const struct config *config, struct managed **out,
                 struct errmsg *msg);
/* Opens the join port and starts the periodic work. */
int managed_start(struct managed *managed, struct node *node, uv_loop_t *loop,
                  struct listeners *listeners, struct errmsg *msg);
/* Stops using the node and the loop. */
void managed_stop(struct managed *managed);
/* Waits for the threads, and frees `managed`. */
void managed_close(struct managed *managed);

#endif
