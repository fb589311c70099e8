/* Families of metrics that nothing in this program feeds. */
#ifndef CHORAD_ROUTES_ABSENT_H
#define CHORAD_ROUTES_ABSENT_H

void absent_metrics_open(void);

#endif
