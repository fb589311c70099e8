/* Serves /health, /livez and /readyz, which report whether the member can do
 * its work. */
#ifndef CHORAD_ROUTES_HEALTH_H
#define CHORAD_ROUTES_HEALTH_H

#include "internal.h"
#include "probe.h"

void health_metrics_open(void);

/* Alarms, then the leader, then a read. */
void health_run(struct http_exchange *x);

/* All probes of that type but the excluded ones, or the one that the path
 * names. */
void health_run_probes(struct http_exchange *x, enum probe_type type);

#endif
