/* Reads totals from the metrics and converts their differences to chart
 * values. */
#include "metric_totals.h"

#include "chorad/base/usage.h"

#include <math.h>
#include <string.h>

enum kind { LEVEL, RATE, CALLS, MEAN, P50, P95, P99 };

static const struct {
    const char *name;
    enum kind kind;
    const char *metric;
    const char *part;
} table[FIGURES_N] = {
#define X(figure, name, kind, metric, part)                                    \
    [FIGURE_##figure] = {name, kind, metric, part},
    FIGURES(X)
#undef X
};

const char *figure_name(enum figure figure)
{
    return table[figure].name;
}

static bool have_same_source(size_t a, size_t b)
{
    return strcmp(table[a].metric, table[b].metric) == 0 &&
           strcmp(table[a].part, table[b].part) == 0;
}

void figures_read(struct metric_total *totals)
{
    for (size_t i = 0; i < FIGURES_N; i++)
        totals[i] = i > 0 && have_same_source(i - 1, i)
                        ? totals[i - 1]
                        : metrics_total(table[i].metric, table[i].part);
    totals[FIGURE_BEHIND].sum =
        totals[FIGURE_COMMITTED].sum -
        metrics_total("etcd_server_proposals_applied_total", "").sum;
    /* Read the memory and the CPU time directly, because their metrics are
     * updated only by a scrape. */
    totals[FIGURE_MEMORY].sum = usage_memory().resident;
    totals[FIGURE_CPU].sum = usage_cpu_seconds();
}

/* Returns the increase of a total, or 0 if it has decreased. */
static double growth(double before, double now)
{
    return now > before ? now - before : 0;
}

static double quantile_ms(const struct metric_total *before,
                          const struct metric_total *now, double quantile)
{
    return distribution_quantile(&before->distribution, &now->distribution,
                                 quantile) *
           1000;
}

double figure_value(enum figure figure, const struct metric_total *before,
                    const struct metric_total *now, double seconds)
{
    double sum = growth(before->sum, now->sum);
    double count = growth(before->count, now->count);

    switch (table[figure].kind) {
    case LEVEL:
        return growth(0, now->sum);
    case RATE:
        return sum / seconds;
    case CALLS:
        return count / seconds;
    case P50:
        return quantile_ms(before, now, 0.5);
    case P95:
        return quantile_ms(before, now, 0.95);
    case P99:
        return quantile_ms(before, now, 0.99);
    case MEAN:
        break;
    }
    return count > 0 ? sum / count * 1000 : NAN;
}
