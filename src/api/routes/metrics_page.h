/* Declares the handler of /metrics. */
#ifndef CHORAD_ROUTES_METRICS_PAGE_H
#define CHORAD_ROUTES_METRICS_PAGE_H

#include "internal.h"

/* Registers what belongs to the process and what is only there because those
 * who read the page look for it. */
void metrics_page_open(void);

/* Requests of one turn of the shard get the same page, so that a crowd of them
 * costs no more than one. */
void metrics_page_run(struct http_exchange *x);

#endif
