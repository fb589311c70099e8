/* Implements the metrics registry and updates its values. */
#include "metrics_registry.h"

#include "chorad/base/check.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

/* Guards the lists of families and of their series. Values need no lock. */
static pthread_mutex_t families_lock = PTHREAD_MUTEX_INITIALIZER;
static struct family *families;

static struct family *get_family(const char *name, const char *help,
                                 enum metric_type type)
{
    struct family **at = &families;
    struct family *family;
    int order = -1;

    /* Keep the families sorted in print order, because registering is rare and
     * scrapes come every few seconds. */
    while (*at != NULL && (order = strcmp((*at)->name, name)) < 0)
        at = &(*at)->next;
    if (*at != NULL && order == 0) {
        /* One name must not be registered with two types. */
        CHECK((*at)->type == type);
        return *at;
    }
    family = mem_alloc(sizeof(*family));
    *family =
        (struct family){.name = name, .help = help, .type = type, .next = *at};
    *at = family;
    return family;
}

/* Orders series as the Go client library does: fewer labels first, then by the
 * label values in order. */
static int compare_labels(const struct series *s,
                          const struct metric_label *labels, size_t n)
{
    if (s->n_labels != n)
        return s->n_labels < n ? -1 : 1;
    for (size_t i = 0; i < n; i++) {
        int order = strcmp(s->labels[i].value, labels[i].value);

        if (order == 0)
            order = strcmp(s->labels[i].name, labels[i].name);
        if (order != 0)
            return order;
    }
    return 0;
}

static struct series *new_series(const struct metric_label *labels, size_t n)
{
    /* Series that different threads update must not share a cache line. */
    struct series *s = aligned_alloc(_Alignof(struct series), sizeof(*s));

    CHECK(s != NULL);
    *s = (struct series){.n_labels = n};
    s->labels = mem_alloc(n * sizeof(*labels));
    for (size_t i = 0; i < n; i++) {
        CHECK(i == 0 || strcmp(labels[i - 1].name, labels[i].name) < 0);
        s->labels[i].name = mem_strdup(labels[i].name);
        s->labels[i].value = mem_strdup(labels[i].value);
    }
    s->label_text = metrics_label_text(labels, n);
    return s;
}

static struct series *get_series(enum metric_type type, const char *name,
                                 const char *help,
                                 const struct metric_label *labels, size_t n)
{
    struct family *family = get_family(name, help, type);
    struct series **at = &family->series;
    struct series *s;
    int order = -1;

    while (*at != NULL && (order = compare_labels(*at, labels, n)) < 0)
        at = &(*at)->next;
    if (*at != NULL && order == 0)
        return *at;
    s = new_series(labels, n);
    s->next = *at;
    *at = s;
    return s;
}

static struct metric *get_metric(enum metric_type type, const char *name,
                                 const char *help,
                                 const struct metric_label *labels, size_t n)
{
    struct series *s;

    pthread_mutex_lock(&families_lock);
    s = get_series(type, name, help, labels, n);
    pthread_mutex_unlock(&families_lock);
    CHECK(s->source.read == NULL);
    return &s->metric;
}

struct metric *metric_counter(const char *name, const char *help,
                              const struct metric_label *labels, size_t n)
{
    return get_metric(METRIC_COUNTER, name, help, labels, n);
}

struct metric *metric_gauge(const char *name, const char *help,
                            const struct metric_label *labels, size_t n)
{
    return get_metric(METRIC_GAUGE, name, help, labels, n);
}

void metric_read(enum metric_type type, const char *name, const char *help,
                 const struct metric_label *labels, size_t n,
                 struct metric_source source)
{
    struct series *s;

    CHECK(type == METRIC_COUNTER || type == METRIC_GAUGE);
    pthread_mutex_lock(&families_lock);
    s = get_series(type, name, help, labels, n);
    s->source = source;
    /* metric_forget may have hidden the series, and it must be printed
     * again. */
    s->forgotten = false;
    pthread_mutex_unlock(&families_lock);
}

void metric_list(enum metric_type type, const char *name, const char *help,
                 metric_list_cb list, void *arg)
{
    struct family *family;

    CHECK(type == METRIC_COUNTER || type == METRIC_GAUGE);
    pthread_mutex_lock(&families_lock);
    family = get_family(name, help, type);
    family->list = list;
    family->list_arg = arg;
    pthread_mutex_unlock(&families_lock);
}

static void forget_in(struct family *family, const void *arg)
{
    if (family->list_arg == arg)
        family->list = NULL;
    for (struct series *s = family->series; s != NULL; s = s->next) {
        if (s->source.read != NULL && s->source.arg == arg)
            s->forgotten = true;
    }
}

/* Series are never freed, because other code may hold pointers to them. A
 * series whose callback is unregistered is no longer printed. */
void metric_forget(void *arg)
{
    pthread_mutex_lock(&families_lock);
    for (struct family *f = families; f != NULL; f = f->next)
        forget_in(f, arg);
    pthread_mutex_unlock(&families_lock);
}

static struct metric_histogram *new_histogram(const double *bounds, size_t n)
{
    struct metric_histogram *h =
        mem_zalloc(sizeof(*h) + (n + 1) * sizeof(h->counts[0]));
    double *copy = mem_alloc(n * sizeof(*bounds));

    for (size_t i = 0; i < n; i++) {
        CHECK(i == 0 || bounds[i - 1] < bounds[i]);
        copy[i] = bounds[i];
    }
    h->bounds = copy;
    h->n_bounds = n;
    return h;
}

struct metric_histogram *metric_histogram(const char *name, const char *help,
                                          const double *bounds, size_t n_bounds,
                                          const struct metric_label *labels,
                                          size_t n)
{
    struct series *s;

    pthread_mutex_lock(&families_lock);
    s = get_series(METRIC_HISTOGRAM, name, help, labels, n);
    if (s->histogram == NULL)
        s->histogram = new_histogram(bounds, n_bounds);
    pthread_mutex_unlock(&families_lock);
    return s->histogram;
}

/* Uses the bounds of Prometheus's ExponentialBuckets, as most of etcd's
 * histograms do. */
struct metric_histogram *metric_histogram_exp(const char *name,
                                              const char *help,
                                              struct metric_steps steps,
                                              const struct metric_label *labels,
                                              size_t n)
{
    double *bounds = mem_alloc(steps.count * sizeof(*bounds));
    struct metric_histogram *h;

    /* Multiplied step by step, as the Go client does, so that the printed
     * bounds are the same to the last digit. */
    for (size_t i = 0; i < steps.count; i++, steps.start *= steps.factor)
        bounds[i] = steps.start;
    h = metric_histogram(name, help, bounds, steps.count, labels, n);
    free(bounds);
    return h;
}

void metric_empty_summary(const char *name, const char *help)
{
    pthread_mutex_lock(&families_lock);
    (void)get_series(METRIC_SUMMARY, name, help, NULL, 0);
    pthread_mutex_unlock(&families_lock);
}

static void add_double(_Atomic double *to, double delta)
{
    double old = atomic_load_explicit(to, memory_order_relaxed);

    /* atomic_fetch_add does not accept doubles. */
    while (!atomic_compare_exchange_weak_explicit(
        to, &old, old + delta, memory_order_relaxed, memory_order_relaxed))
        ;
}

void metric_add(struct metric *m, double delta)
{
    add_double(&m->value, delta);
}

void metric_set(struct metric *m, double value)
{
    atomic_store_explicit(&m->value, value, memory_order_relaxed);
}

double metric_value(const struct metric *m)
{
    return atomic_load_explicit(&m->value, memory_order_relaxed);
}

void metric_observe(struct metric_histogram *h, double value)
{
    size_t low = 0;
    size_t high = h->n_bounds;

    /* Find the first bound that is not below the value. NaN goes into the last
     * bucket, above all bounds. */
    while (low < high) {
        size_t mid = (low + high) / 2;

        if (value <= h->bounds[mid])
            high = mid;
        else
            low = mid + 1;
    }
    /* The counts are not cumulative, so only one bucket is incremented. They
     * are summed when printed. */
    atomic_fetch_add_explicit(&h->counts[low], 1, memory_order_relaxed);
    atomic_fetch_add_explicit(&h->distribution[distribution_bucket(value)], 1,
                              memory_order_relaxed);
    add_double(&h->sum, value);
}

static void add_series_to(struct metric_total *total, const struct series *s)
{
    if (s->histogram != NULL) {
        total->sum += atomic_load(&s->histogram->sum);
        for (size_t i = 0; i <= s->histogram->n_bounds; i++)
            total->count += (double)atomic_load(&s->histogram->counts[i]);
        for (size_t i = 0; i < DISTRIBUTION_BUCKETS; i++)
            total->distribution.counts[i] +=
                atomic_load(&s->histogram->distribution[i]);
    } else {
        total->sum += series_value(s);
    }
}

static bool has_label_part(const struct series *s, const char *parts)
{
    for (;;) {
        size_t len = strcspn(parts, "|");

        if (memmem(s->label_text, strlen(s->label_text), parts, len) != NULL)
            return true;
        if (parts[len] == '\0')
            return false;
        parts += len + 1;
    }
}

struct metric_total metrics_total(const char *name, const char *part)
{
    struct metric_total total = {0};
    const struct family *family;

    pthread_mutex_lock(&families_lock);
    for (family = families; family != NULL; family = family->next)
        if (strcmp(family->name, name) == 0)
            break;
    for (const struct series *s = family != NULL ? family->series : NULL;
         s != NULL; s = s->next)
        if (!s->forgotten && has_label_part(s, part))
            add_series_to(&total, s);
    pthread_mutex_unlock(&families_lock);
    return total;
}

/* Holds the lock, so that no read callback is unregistered while it runs. */
void metrics_print(struct buf *out)
{
    pthread_mutex_lock(&families_lock);
    for (const struct family *f = families; f != NULL; f = f->next)
        metrics_print_family(out, f);
    pthread_mutex_unlock(&families_lock);
}

/* The caller frees the result's `counts`. */
static struct metric_reading read_series(const char *name,
                                         const struct series *s)
{
    const struct metric_histogram *h = s->histogram;
    struct metric_reading reading = {.name = name, .labels = s->label_text};
    double *counts;

    if (h == NULL) {
        reading.value = series_value(s);
        return reading;
    }
    counts = mem_alloc((h->n_bounds + 1) * sizeof(*counts));
    for (size_t i = 0; i <= h->n_bounds; i++) {
        reading.value += (double)atomic_load(&h->counts[i]);
        counts[i] = reading.value;
    }
    reading.bounds = h->bounds;
    reading.counts = counts;
    reading.n_bounds = h->n_bounds;
    return reading;
}

void metrics_visit(const char *const *names,
                   void (*visit)(void *arg,
                                 const struct metric_reading *reading),
                   void *arg)
{
    pthread_mutex_lock(&families_lock);
    for (const struct family *f = families; f != NULL; f = f->next) {
        const char *const *name = names;

        while (*name != NULL && strcmp(*name, f->name) != 0)
            name++;
        for (const struct series *s = f->series; *name != NULL && s != NULL;
             s = s->next) {
            struct metric_reading reading;

            if (s->forgotten)
                continue;
            reading = read_series(f->name, s);
            visit(arg, &reading);
            free((void *)(uintptr_t)reading.counts);
        }
        if (*name != NULL && f->list != NULL)
            metrics_visit_list(f, visit, arg);
    }
    pthread_mutex_unlock(&families_lock);
}
