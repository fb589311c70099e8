/* Serves /health, /livez and /readyz, which report whether the member can do
 * its work. */
#ifndef CHORAD_ROUTES_HEALTH_H
#define CHORAD_ROUTES_HEALTH_H

#include "internal.h"
#include "probe.h"

void health_metrics_open(void);

/* Serves /health: checks the alarms, then the leader, then performs a read. */
void health_run(struct http_exchange *x);

/* Serves /livez or /readyz: runs the probe that the path names, or else all probes
 * of that type that the query does not exclude. */
void health_run_probes(struct http_exchange *x, enum probe_type type);

#endif
