/* Declares the metrics registry: counters, gauges and histograms with labels.
 * They are printed in Prometheus's text format 0.0.4, with families and labels
 * sorted by name.
 *
 * Families and series live for the whole process. Registering takes a lock;
 * changing a value is lock-free from any thread. */
#ifndef CHORAD_BASE_METRICS_H
#define CHORAD_BASE_METRICS_H

#include "chorad/base/distribution.h"
#include "chorad/base/mem.h"
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum metric_type {
    METRIC_COUNTER,
    METRIC_GAUGE,
    METRIC_HISTOGRAM,
    METRIC_SUMMARY,
};

/* One series of a counter or gauge. */
struct metric {
    _Atomic double value;
};

struct metric_histogram;

struct metric_label {
    const char *name;
    const char *value;
};

/* Return the series with this name and these labels, creating it if necessary.
 * `name` and `help` must be literals, and `labels` sorted by name. Label values
 * are copied. The pointer stays valid. */
struct metric *metric_counter(const char *name, const char *help,
                              const struct metric_label *labels, size_t n);
struct metric *metric_gauge(const char *name, const char *help,
                            const struct metric_label *labels, size_t n);

/* metric_read registers a gauge or counter whose value a callback supplies at
 * scrape time. The callback runs on the scraping thread under the registry's
 * lock, so it must be quick and must not call the registry. Registering the
 * same labels again replaces the callback. */
typedef double (*metric_read_cb)(void *arg);
struct metric_source {
    metric_read_cb read;
    void *arg;
};
void metric_read(enum metric_type type, const char *name, const char *help,
                 const struct metric_label *labels, size_t n,
                 struct metric_source source);
/* metric_list registers a gauge or counter whose series come and go. At scrape time, the
 * callback passes each to metric_list_series, in the order of their labels. It runs as a
 * read callback does. Only metrics_print and metrics_visit report these series. */
struct metric_series_list;
typedef void (*metric_list_cb)(void *arg, struct metric_series_list *list);
void metric_list(enum metric_type type, const char *name, const char *help,
                 metric_list_cb list, void *arg);
void metric_list_series(struct metric_series_list *list,
                        struct metric_label label, double value);
/* Unregisters all read and list callbacks with this `arg`. None of them runs after this
 * returns. */
void metric_forget(void *arg);

/* `bounds` are the ascending upper bounds, without +Inf. They are copied. */
struct metric_histogram *metric_histogram(const char *name, const char *help,
                                          const double *bounds, size_t n_bounds,
                                          const struct metric_label *labels,
                                          size_t n);
/* Exponential buckets with `count` bounds: start, start*factor, ... */
struct metric_steps {
    double start;
    double factor;
    size_t count;
};
struct metric_histogram *metric_histogram_exp(const char *name,
                                              const char *help,
                                              struct metric_steps steps,
                                              const struct metric_label *labels,
                                              size_t n);

/* A summary without labels in which nothing is ever observed. */
void metric_empty_summary(const char *name, const char *help);

void metric_add(struct metric *m, double delta);
void metric_set(struct metric *m, double value);
double metric_value(const struct metric *m);
static inline void metric_inc(struct metric *m)
{
    metric_add(m, 1);
}
void metric_observe(struct metric_histogram *h, double value);

/* Adds up the series of a family whose labels, as the page prints them, contain
 * `part` (`type="Put"`; "" matches all; "|" separates alternatives). Only
 * histograms have a count and a distribution. An unknown family gives zeros.
 * Holds the registry's lock for microseconds. */
struct metric_total {
    double sum;
    double count;
    struct distribution distribution;
};
struct metric_total metrics_total(const char *name, const char *part);

/* Appends all metrics in the text format. */
void metrics_print(struct buf *out);

/* One series at one moment. Its pointers are valid only during the call that gets it. */
struct metric_reading {
    const char *name;
    const char *labels; /* as the page prints them: `a="x",b="y"` */
    double value;       /* of a histogram: the number of observations */
    /* Only for a histogram, else NULL: the finite upper bounds, and the number of
     * observations up to each. */
    const double *bounds;
    const double *counts;
    size_t n_bounds;
};

/* Calls `visit` for each series of the named families; NULL ends `names`. `visit` runs
 * under the registry's lock, so it must be quick and must not call the registry. */
void metrics_visit(const char *const *names,
                   void (*visit)(void *arg,
                                 const struct metric_reading *reading),
                   void *arg);

#endif
