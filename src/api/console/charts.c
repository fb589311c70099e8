/* Implements the `samples` endpoint, which returns the member's recent
 * metrics for the charts. */
#include "internal.h"

#include "samples.h"

int samples_run(struct job *job)
{
    struct samples *samples = job->console->samples;
    int64_t step =
        ask_number(job, "step", (struct ask_limits){1, 10, .unset = 1});
    int64_t after =
        ask_number(job, "after", (struct ask_limits){.max = INT64_MAX});
    struct samples_span span;
    struct json_object *series;
    float *points;

    if (step != 1 && step != 10)
        ask_refuse(job, "step", "1 or 10");
    if (job->err < 0)
        return job->err;
    span = samples_since(samples, (unsigned)step, after);
    points = arena_alloc(&job->arena, span.n * sizeof(*points));
    json_out_int(job->response, "step", step);
    json_out_int(job->response, "end", span.end_ms);
    series = json_out_object(job->response, "series");
    for (size_t i = 0; i < FIGURES_N; i++) {
        samples_copy(samples, &span, (enum figure)i, points);
        json_out_numbers(series, figure_name((enum figure)i), points, span.n);
    }
    return 0;
}
