/* Logs slow calls, and all calls at the debug level. The messages and the names of the fields
 * match etcd's, because tools search for them. */
#include "services/report.h"

#include "services/phases.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/pb.h"
#include "chorad/base/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Fields of etcdserverpb's messages (proto/rpc_kv.proto). */
enum { COUNT_OF_RANGE = 4, COUNT_OF_DELETE = 2, TXN_HAS_SUCCEEDED = 2 };
enum { OPS_IF_SUCCESS = 2, OPS_IF_FAILURE = 3 };

/* The fields of a line, apart from its phases. */
#define REPORT_FIELDS_MAX 16

/* What decides whether a call is logged. It is cheap to collect, unlike the rest of a report. */
struct call_timing {
    struct services *services;
    const char *read_prefix; /* NULL unless the call is a read */
    bool may_wait;           /* such as for a lock, so it is never slow */
    uint64_t start_ns;
    uint64_t read_ns; /* excludes the time that the client takes to receive */
};

/* The lines that a call gets, each with the count of those that its rate limit dropped. */
struct chosen_lines {
    bool has_slow_read;
    uint64_t slow_read_others;
    bool has_stats;
    enum log_level stats_level;
    uint64_t stats_others;
};

struct call_report {
    struct call_timing timing;
    struct arena arena;
    const char *remote;
    const char *user;
    const char *request;
    char path[96];
    int64_t request_count; /* as in etcd, -1 where a count has no meaning */
    int64_t response_count;
    size_t request_bytes;
    size_t response_bytes;
    uint64_t proposed_ns; /* as in rpc_call.phase_end_ns */
    uint64_t applied_ns;
    struct call_interval phases[PHASES];
    size_t n_phases;
};

struct report_line {
    struct log_field fields[REPORT_FIELDS_MAX + PHASES];
    size_t n;
};

/* ---- choosing the lines ---- */

static const char *read_prefix_of(const struct rpc_call *call)
{
    const char *method = call->method->name;

    if (strcmp(method, "Range") == 0)
        return "read-only range ";
    return call->phase_end_ns[PHASE_READ] != 0 && strcmp(method, "Txn") == 0
               ? "read-only txn "
               : NULL;
}

static struct call_timing timing_of(const struct rpc_call *call,
                                    uint64_t now_ns)
{
    return (struct call_timing){.services = services_of(call),
                                .read_prefix = read_prefix_of(call),
                                .may_wait = call->method->on_cancel != NULL,
                                .start_ns = call->start_ns,
                                .read_ns = now_ns - call->start_ns};
}

/* Counts the call in the metric and in the rate limits, so it must run once for each call. */
static struct chosen_lines choose_lines(const struct call_timing *t,
                                        uint64_t end_ns)
{
    static struct log_rate read_rate;
    static struct log_rate stats_rate;
    const struct module_flags *flags = &t->services->config.flags;
    enum log_level level = log_level();
    struct chosen_lines lines = {.has_stats = level == LOG_DEBUG,
                                 .stats_level = LOG_DEBUG};

    if (t->read_prefix != NULL && t->read_ns > (uint64_t)flags->warn_apply_ns) {
        metric_inc(t->services->slow_apply);
        lines.has_slow_read =
            level <= LOG_WARN &&
            log_rate_allows(&read_rate, end_ns, &lines.slow_read_others);
    }
    if (!t->may_wait && end_ns - t->start_ns > (uint64_t)flags->warn_unary_ns &&
        level <= LOG_WARN &&
        log_rate_allows(&stats_rate, end_ns, &lines.stats_others)) {
        lines.has_stats = true;
        lines.stats_level = LOG_WARN;
    }
    return lines;
}

/* ---- collecting the facts ---- */

/* Returns a varint field's value, or how often another field occurs. */
static int64_t measure_field(struct bytes message, uint32_t number)
{
    struct pb_reader reader = pb_over(message);
    struct pb_field field;
    int64_t n = 0;

    while (pb_next(&reader, &field) == PB_FIELD)
        if (field.number == number)
            n = field.wire == PB_VARINT ? (int64_t)field.value : n + 1;
    return n;
}

static void count_for_report(struct call_report *r, const struct rpc_call *call,
                             struct bytes head, struct bytes tail)
{
    const char *method = call->method->name;

    if (strcmp(method, "Range") == 0) {
        r->response_count =
            measure_field(tail.len > 0 ? tail : head, COUNT_OF_RANGE);
    } else if (strcmp(method, "Put") == 0) {
        r->request_count = 1;
    } else if (strcmp(method, "DeleteRange") == 0) {
        r->response_count = measure_field(head, COUNT_OF_DELETE);
    } else if (strcmp(method, "Txn") == 0) {
        r->request_count = measure_field(
            call->request, measure_field(head, TXN_HAS_SUCCEEDED) != 0
                               ? OPS_IF_SUCCESS
                               : OPS_IF_FAILURE);
    } else {
        r->request_count = r->response_count = -1;
    }
}

static struct call_report *new_call_report(struct rpc_call *call,
                                           struct bytes head, struct bytes tail,
                                           uint64_t now_ns)
{
    struct call_report *r = mem_zalloc(sizeof(*r));

    r->timing = timing_of(call, now_ns);
    r->remote = arena_strdup(&r->arena, rpc_peer(call));
    r->user = arena_strdup(&r->arena, call_user(call));
    r->request = call_describe_request(call, false, &r->arena);
    (void)snprintf(r->path, sizeof(r->path), "/%s/%s", call->service->name,
                   call->method->name);
    count_for_report(r, call, head, tail);
    r->request_bytes = call->request.len;
    r->proposed_ns = call->phase_end_ns[PHASE_QUEUE];
    r->applied_ns = call->phase_end_ns[PHASE_APPLY];
    r->n_phases = call_phases(call, now_ns, r->phases);
    return r;
}

struct call_report *call_report_begin(struct rpc_call *call, struct bytes head,
                                      const struct query_remainder *rest)
{
    struct call_report *r = new_call_report(
        call, head, bytes_of(rest->tail.data, rest->tail.len), clock_mono_ns());

    r->response_bytes = head.len + rest->len;
    call->is_reported = true;
    return r;
}

void call_report_add_read(struct call_report *report, uint64_t took_ns)
{
    report->timing.read_ns += took_ns;
}

/* ---- the lines ---- */

/* Returns the time between two timestamps, or 0 if one is unset or they are out of order. */
static uint64_t time_between(uint64_t earlier_ns, uint64_t later_ns)
{
    return earlier_ns != 0 && later_ns > earlier_ns &&
                   later_ns != PHASE_UNFINISHED
               ? later_ns - earlier_ns
               : 0;
}

/* Adds the caller, the phases, and the count of lines that the rate limit dropped. */
static void finish_report_line(const struct call_report *r,
                               struct report_line *line, const char *error,
                               uint64_t others)
{
    line->fields[line->n++] = LOG_STR("user", r->user);
    line->fields[line->n++] = LOG_STR("error", error != NULL ? error : "");
    for (size_t i = 0; i < r->n_phases; i++)
        line->fields[line->n++] = LOG_NS(
            r->phases[i].name, r->phases[i].end_ns - r->phases[i].start_ns);
    line->fields[line->n++] = LOG_U64("others-since-last-line", others);
}

static void log_slow_read(const struct call_report *r, const char *error,
                          uint64_t others)
{
    struct report_line line = {.n = 0};
    char response[64];

    (void)snprintf(response, sizeof(response),
                   "range_response_count:%" PRId64 " size:%zu",
                   r->response_count, r->response_bytes);
    line.fields[line.n++] = LOG_NS("took", r->timing.read_ns);
    line.fields[line.n++] =
        LOG_NS("expected-duration",
               (uint64_t)r->timing.services->config.flags.warn_apply_ns);
    line.fields[line.n++] = LOG_STR("prefix", r->timing.read_prefix);
    line.fields[line.n++] = LOG_STR("request", r->request);
    line.fields[line.n++] = LOG_STR("response", response);
    line.fields[line.n++] = LOG_STR("remote", r->remote);
    line.fields[line.n++] = LOG_U64("request size", r->request_bytes);
    line.fields[line.n++] = LOG_U64("response size", r->response_bytes);
    finish_report_line(r, &line, error, others);
    log_write(LOG_WARN, __FILE__, __LINE__, "apply request took too long",
              line.fields, line.n);
}

static void log_request_stats(const struct call_report *r, enum log_level level,
                              uint64_t end_ns, const char *error,
                              uint64_t others)
{
    uint64_t took_ns = end_ns - r->timing.start_ns;
    struct report_line line = {.n = 0};
    struct buf start = {0};

    audit_format_time(&start, (clock_wall_ns() - took_ns) / NS_PER_MS);
    line.fields[line.n++] = LOG_BYTES("start time", start.data, start.len);
    line.fields[line.n++] = LOG_NS("time spent", took_ns);
    if (r->proposed_ns != 0) {
        line.fields[line.n++] = LOG_NS(
            "in queue", time_between(r->timing.start_ns, r->proposed_ns));
        line.fields[line.n++] = LOG_NS(
            "in log and apply", time_between(r->proposed_ns, r->applied_ns));
        line.fields[line.n++] =
            LOG_NS("to answer", time_between(r->applied_ns, end_ns));
    }
    line.fields[line.n++] = LOG_STR("remote", r->remote);
    line.fields[line.n++] = LOG_STR("response type", r->path);
    line.fields[line.n++] = LOG_I64("request count", r->request_count);
    line.fields[line.n++] = LOG_U64("request size", r->request_bytes);
    line.fields[line.n++] = LOG_I64("response count", r->response_count);
    line.fields[line.n++] = LOG_U64("response size", r->response_bytes);
    line.fields[line.n++] = LOG_STR("request content", r->request);
    finish_report_line(r, &line, error, others);
    log_write(level, __FILE__, __LINE__, "request stats", line.fields, line.n);
    buf_close(&start);
}

/* Writes the lines, and frees the report. */
static void log_chosen_lines(struct call_report *r,
                             const struct chosen_lines *lines, uint64_t end_ns,
                             const char *error)
{
    if (r->n_phases > 0)
        r->phases[r->n_phases - 1].end_ns = end_ns;
    if (lines->has_slow_read)
        log_slow_read(r, error, lines->slow_read_others);
    if (lines->has_stats)
        log_request_stats(r, lines->stats_level, end_ns, error,
                          lines->stats_others);
    arena_close(&r->arena);
    free(r);
}

void call_report_end(struct call_report *r, const char *error)
{
    uint64_t now_ns = clock_mono_ns();
    struct chosen_lines lines = choose_lines(&r->timing, now_ns);

    log_chosen_lines(r, &lines, now_ns, error);
}

/* Under overload every call is slow, and a report would add a quarter to the cost of each. */
void call_report(struct rpc_call *call, const char *error)
{
    uint64_t now_ns = clock_mono_ns();
    struct call_timing timing;
    struct chosen_lines lines;
    struct call_report *r;

    if (call->is_reported)
        return;
    timing = timing_of(call, now_ns);
    lines = choose_lines(&timing, now_ns);
    if (!lines.has_slow_read && !lines.has_stats)
        return;
    r = new_call_report(call, call->response, bytes_of("", 0), now_ns);
    r->response_bytes = call->response_len;
    log_chosen_lines(r, &lines, now_ns, error);
}
