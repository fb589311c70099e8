/* Prints metrics in Prometheus's text format 0.0.4. */
#include "float_text.h"

#include "metrics_registry.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

static void append_text(struct buf *out, const char *s)
{
    buf_append(out, s, strlen(s));
}

static void put_escaped(struct buf *out, const char *s, bool quotes_too)
{
    for (; *s != '\0'; s++) {
        if (*s == '\\')
            append_text(out, "\\\\");
        else if (*s == '\n')
            append_text(out, "\\n");
        else if (*s == '"' && quotes_too)
            append_text(out, "\\\"");
        else
            buf_append(out, s, 1);
    }
}

static void put_metric_value(struct buf *out, double v)
{
    char text[FLOAT_TEXT_SIZE];
    size_t len = float_text_g(text, v);

    buf_append(out, text, len);
}

char *metrics_label_text(const struct metric_label *labels, size_t n)
{
    struct buf text = {0};

    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            append_text(&text, ",");
        append_text(&text, labels[i].name);
        append_text(&text, "=\"");
        put_escaped(&text, labels[i].value, true);
        append_text(&text, "\"");
    }
    buf_append(&text, "", 1);
    return (char *)text.data;
}

/* Appends "name{labels} ", with `suffix` after the name. */
static void put_series_name(struct buf *out, const char *name,
                            const char *suffix, const struct series *s)
{
    append_text(out, name);
    append_text(out, suffix);
    if (s->n_labels > 0) {
        append_text(out, "{");
        append_text(out, s->label_text);
        append_text(out, "}");
    }
    append_text(out, " ");
}

static void put_bucket(struct buf *out, const char *name,
                       const struct series *s, double bound, uint64_t count)
{
    append_text(out, name);
    append_text(out, "_bucket{");
    append_text(out, s->label_text);
    append_text(out, s->n_labels > 0 ? ",le=\"" : "le=\"");
    put_metric_value(out, bound);
    buf_printf(out, "\"} %" PRIu64 "\n", count);
}

/* The count is the sum of the buckets just read, so the two agree despite
 * concurrent observations. */
static void put_histogram(struct buf *out, const char *name,
                          const struct series *s)
{
    struct metric_histogram *h = s->histogram;
    uint64_t count = 0;

    for (size_t i = 0; i <= h->n_bounds; i++) {
        count += atomic_load_explicit(&h->counts[i], memory_order_relaxed);
        put_bucket(out, name, s, i < h->n_bounds ? h->bounds[i] : INFINITY,
                   count);
    }
    put_series_name(out, name, "_sum", s);
    put_metric_value(out, atomic_load_explicit(&h->sum, memory_order_relaxed));
    append_text(out, "\n");
    put_series_name(out, name, "_count", s);
    buf_printf(out, "%" PRIu64 "\n", count);
}

static void put_series(struct buf *out, const char *name,
                       const struct series *s)
{
    if (s->histogram != NULL) {
        put_histogram(out, name, s);
        return;
    }
    put_series_name(out, name, "", s);
    put_metric_value(out, series_value(s));
    append_text(out, "\n");
}

static void put_family_head(struct buf *out, const struct family *family)
{
    static const char *const types[] = {
        [METRIC_COUNTER] = "counter",
        [METRIC_GAUGE] = "gauge",
        [METRIC_HISTOGRAM] = "histogram",
        [METRIC_SUMMARY] = "summary",
    };

    append_text(out, "# HELP ");
    append_text(out, family->name);
    append_text(out, " ");
    put_escaped(out, family->help, false);
    append_text(out, "\n# TYPE ");
    append_text(out, family->name);
    append_text(out, " ");
    append_text(out, types[family->type]);
    append_text(out, "\n");
}

/* A family that is being printed. */
struct metric_series_list {
    struct buf *out; /* NULL: the series are visited */
    const struct family *family;
    bool has_head;
    void (*visit)(void *arg, const struct metric_reading *reading);
    void *arg;
};

/* Prints the header with the first series, so that a family without any is omitted. */
static void begin_series(struct metric_series_list *list)
{
    if (!list->has_head)
        put_family_head(list->out, list->family);
    list->has_head = true;
}

void metric_list_series(struct metric_series_list *list,
                        struct metric_label label, double value)
{
    struct series s = {.metric.value = value,
                       .n_labels = 1,
                       .label_text = metrics_label_text(&label, 1)};

    if (list->out != NULL) {
        begin_series(list);
        put_series(list->out, list->family->name, &s);
    } else {
        list->visit(list->arg,
                    &(struct metric_reading){.name = list->family->name,
                                             .labels = s.label_text,
                                             .value = value});
    }
    free(s.label_text);
}

void metrics_visit_list(const struct family *family,
                        void (*visit)(void *arg,
                                      const struct metric_reading *reading),
                        void *arg)
{
    family->list(family->list_arg,
                 &(struct metric_series_list){
                     .family = family, .visit = visit, .arg = arg});
}

void metrics_print_family(struct buf *out, const struct family *family)
{
    struct metric_series_list list = {.out = out, .family = family};

    for (const struct series *s = family->series; s != NULL; s = s->next) {
        if (s->forgotten)
            continue;
        begin_series(&list);
        if (family->type == METRIC_SUMMARY)
            buf_printf(out, "%s_sum 0\n%s_count 0\n", family->name,
                       family->name);
        else
            put_series(out, family->name, s);
    }
    if (family->list != NULL)
        family->list(family->list_arg, &list);
}
