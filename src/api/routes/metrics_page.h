/* Declares the handler of /metrics. */
#ifndef CHORAD_ROUTES_METRICS_PAGE_H
#define CHORAD_ROUTES_METRICS_PAGE_H

#include "internal.h"

/* Registers the process metrics, and those that exist only because dashboards expect
 * them. */
void metrics_page_open(void);

/* Serves /metrics. Requests in the same event-loop iteration of a shard share one
 * page, so a burst costs no more than one request. */
void metrics_page_run(struct http_exchange *x);

#endif
