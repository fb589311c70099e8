/* Stores chart points, computed from differences of metric totals, in two
 * ring buffers. */
#include "samples.h"

#include "chorad/base/check.h"
#include "chorad/base/mem.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* A late samples_add, as on a busy machine, adds several points at once. If
 * there are at most this many, each gets the value computed over the whole gap.
 * Otherwise all are unknown (NAN). */
#define LATE_MAX 5

struct ring {
    unsigned step_s;
    size_t size;
    uint64_t n; /* points so far; point i is at i % size */
    uint64_t last_ms;
    struct metric_total last[FIGURES_N];
    float *points[FIGURES_N];
};

struct samples {
    pthread_mutex_t lock;
    int64_t start_ms;
    struct ring rings[2];
    float seconds[FIGURES_N][SAMPLES_SECONDS];
    float tens[FIGURES_N][SAMPLES_TENS];
};

struct samples *samples_new(int64_t now_ms, const struct metric_total *totals)
{
    struct samples *samples = mem_zalloc(sizeof(*samples));

    CHECK(pthread_mutex_init(&samples->lock, NULL) == 0);
    samples->start_ms = now_ms;
    samples->rings[0].step_s = 1;
    samples->rings[0].size = SAMPLES_SECONDS;
    samples->rings[1].step_s = 10;
    samples->rings[1].size = SAMPLES_TENS;
    for (size_t i = 0; i < FIGURES_N; i++) {
        samples->rings[0].points[i] = samples->seconds[i];
        samples->rings[1].points[i] = samples->tens[i];
    }
    for (size_t i = 0; i < 2; i++)
        memcpy(samples->rings[i].last, totals, sizeof(samples->rings[i].last));
    return samples;
}

void samples_free(struct samples *samples)
{
    if (samples == NULL)
        return;
    (void)pthread_mutex_destroy(&samples->lock);
    free(samples);
}

/* ---- adding -------------------------------------------------------------- */

static void add_point(struct ring *ring, uint64_t elapsed_ms,
                      const struct metric_total *totals, bool known)
{
    double seconds = (double)(elapsed_ms - ring->last_ms) / 1000;
    size_t at = ring->n % ring->size;

    for (size_t i = 0; i < FIGURES_N; i++)
        ring->points[i][at] =
            known ? (float)figure_value((enum figure)i, &ring->last[i],
                                        &totals[i], seconds)
                  : NAN;
    ring->n++;
}

/* The lock must be held. */
static void add_to_ring(struct ring *ring, uint64_t elapsed_ms,
                        const struct metric_total *totals)
{
    uint64_t n = elapsed_ms / 1000 / ring->step_s;
    bool known = n <= ring->n + LATE_MAX;

    if (n <= ring->n)
        return;
    /* After a suspend longer than the ring, skip the points that would be
     * overwritten. */
    if (n > ring->n + ring->size)
        ring->n = n - ring->size;
    while (ring->n < n)
        add_point(ring, elapsed_ms, totals, known);
    memcpy(ring->last, totals, sizeof(ring->last));
    ring->last_ms = elapsed_ms;
}

void samples_add(struct samples *samples, uint64_t elapsed_ms,
                 const struct metric_total *totals)
{
    pthread_mutex_lock(&samples->lock);
    for (size_t i = 0; i < 2; i++)
        add_to_ring(&samples->rings[i], elapsed_ms, totals);
    pthread_mutex_unlock(&samples->lock);
}

/* ---- reading ------------------------------------------------------------- */

static const struct ring *ring_of(const struct samples *samples,
                                  unsigned step_s)
{
    return &samples->rings[step_s != samples->rings[0].step_s];
}

static int64_t ms_of_point(const struct samples *samples,
                           const struct ring *ring, uint64_t n)
{
    return samples->start_ms + (int64_t)(n * ring->step_s) * 1000;
}

struct samples_span samples_since(struct samples *samples, unsigned step_s,
                                  int64_t after_ms)
{
    const struct ring *ring = ring_of(samples, step_s);
    struct samples_span span = {.step_s = ring->step_s};
    int64_t behind;

    pthread_mutex_lock(&samples->lock);
    span.end_ms = ms_of_point(samples, ring, ring->n);
    span.n = ring->n < ring->size ? (size_t)ring->n : ring->size;
    pthread_mutex_unlock(&samples->lock);
    if (after_ms >= span.end_ms) {
        span.n = 0;
    } else if (after_ms > samples->start_ms) {
        behind = (span.end_ms - after_ms - 1) / (ring->step_s * 1000) + 1;
        if ((uint64_t)behind < span.n)
            span.n = (size_t)behind;
    }
    return span;
}

void samples_copy(struct samples *samples, const struct samples_span *span,
                  enum figure figure, float *out)
{
    const struct ring *ring = ring_of(samples, span->step_s);
    uint64_t end =
        (uint64_t)(span->end_ms - samples->start_ms) / 1000 / span->step_s;

    pthread_mutex_lock(&samples->lock);
    for (size_t i = 0; i < span->n; i++) {
        uint64_t at = end - span->n + i;

        /* Newer points may have overwritten the oldest since samples_since. */
        out[i] = at + ring->size < ring->n
                     ? NAN
                     : ring->points[figure][at % ring->size];
    }
    pthread_mutex_unlock(&samples->lock);
}
