/* Defines the registry's structures for metrics.c, which fills them, and
 * metrics_text.c, which prints them. Private to base. */
#ifndef CHORAD_BASE_METRICS_REGISTRY_H
#define CHORAD_BASE_METRICS_REGISTRY_H

#include "chorad/base/metrics.h"

struct metric_histogram {
    _Atomic double sum;
    size_t n_bounds;
    const double *bounds;
    /* For the console: etcd's buckets begin at 1 ms, above most latencies. */
    _Atomic uint32_t distribution[DISTRIBUTION_BUCKETS];
    /* One per bound, and one for values above the last; not cumulative. */
    atomic_uint_fast64_t counts[];
};

/* A series and its labels. It has its own cache lines, because different
 * threads update different series concurrently. */
struct series {
    _Alignas(64) struct metric metric;
    struct metric_histogram *histogram;
    struct metric_source source;
    bool forgotten; /* its callback was unregistered: not printed */
    struct series *next;
    size_t n_labels;
    struct metric_label *labels;
    char *label_text; /* `a="x",b="y"`, escaped, made once */
};

/* Returns the value of a counter or gauge. The caller holds the registry's lock. */
static inline double series_value(const struct series *s)
{
    return s->source.read != NULL ? s->source.read(s->source.arg)
                                  : metric_value(&s->metric);
}

/* Series are linked in the order they are printed in. */
struct family {
    const char *name;
    const char *help;
    enum metric_type type;
    struct series *series;
    metric_list_cb list; /* supplies further series, or NULL */
    void *list_arg;
    struct family *next;
};

/* Returns `a="x",b="y"`. The caller frees the result. */
char *metrics_label_text(const struct metric_label *labels, size_t n);

void metrics_print_family(struct buf *out, const struct family *family);
/* Visits the series of a family that has a list callback. */
void metrics_visit_list(const struct family *family,
                        void (*visit)(void *arg,
                                      const struct metric_reading *reading),
                        void *arg);

#endif
