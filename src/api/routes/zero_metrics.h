/* Exports the etcd metric families that are always 0 in chorad. */
#ifndef CHORAD_ROUTES_ABSENT_H
#define CHORAD_ROUTES_ABSENT_H

void absent_metrics_open(void);

#endif
