/* Runs the checks of /health, /livez and /readyz and writes their responses. */
#include "health.h"
#include "chorad/base/json_writer.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ALARMS_MAX 64

static struct metric *successes;
static struct metric *failures;

void health_metrics_open(void)
{
    successes =
        metric_counter("etcd_server_health_success",
                       "Number of /health checks that passed.", NULL, 0);
    failures = metric_counter("etcd_server_health_failures",
                              "Number of /health checks that failed.", NULL, 0);
}

/* ---- reading ------------------------------------------------------------- */

/* One health request. On the main loop, it passes an optional read barrier,
 * reads a key, and calls `conclude`. */

struct inquiry {
    struct route_job job;
    /* Fills the reply, given the read's result. */
    void (*conclude)(struct inquiry *inquiry, int err);
    /* For /health. */
    bool serializable;
    bool serializable_seen; /* only the first value counts */
    bool no_space_excluded;
    bool corrupt_excluded;
    /* For /livez and /readyz. */
    enum probe_type type;
    unsigned excluded;
    bool verbose;
    struct probe_results results;
    char path[64]; /* for the server log */
};

static struct inquiry *inquiry_of(struct route_job *job)
{
    return container_of(job, struct inquiry, job);
}

static struct node *node_of(const struct inquiry *inquiry)
{
    return inquiry->job.routes->config.node;
}

static int visit_none(void *arg, const struct mvcc_kv *kv)
{
    (void)arg;
    (void)kv;
    return 0;
}

/* Performs the cheapest possible read, of a single key. */
static int read_locally(const struct inquiry *inquiry)
{
    static const uint8_t key[] = {0};
    struct mvcc_range range = {
        .key = {key, sizeof(key)}, .limit = 1, .want = MVCC_KEYS};
    struct mvcc_range_result result;

    return mvcc_range(inquiry->job.routes->reader, &range, visit_none, NULL,
                      &result);
}

static void on_barrier(struct node_barrier *barrier)
{
    struct inquiry *inquiry =
        container_of(barrier, struct inquiry, job.barrier);

    inquiry->conclude(inquiry,
                      barrier->err < 0 ? barrier->err : read_locally(inquiry));
    route_job_done(&inquiry->job);
}

static void start_read(struct inquiry *inquiry, bool linearizable)
{
    struct node_barrier *barrier = &inquiry->job.barrier;

    barrier->done = on_barrier;
    barrier->err = 0;
    if (linearizable)
        node_barrier(node_of(inquiry), barrier);
    else
        on_barrier(barrier);
}

/* If the member serves no clients, `refuse` fills in the reply immediately. */
static void start_inquiry(struct inquiry *inquiry, struct http_exchange *x,
                          void (*refuse)(struct inquiry *inquiry,
                                         const char *reason))
{
    const char *unavailable = surface_of(x)->routes->config.unavailable;

    if (unavailable == NULL)
        unavailable = node_health(surface_of(x)->routes->config.node).refusal;
    if (unavailable == NULL) {
        route_job_start(&inquiry->job, x);
        return;
    }
    refuse(inquiry, unavailable);
    reply_send(x, &inquiry->job.reply);
    free(inquiry);
}

/* ---- /health ---- */

/* The JSON has etcd's format, which includes `reason` even if it is empty. */
static void put_health(struct inquiry *inquiry, const char *reason,
                       const char *detail)
{
    struct reply *reply = &inquiry->job.reply;
    struct buf json = {0};
    struct json_writer w = {.out = &json};
    char *text = mem_printf("%s%s", reason != NULL ? reason : "",
                            reason != NULL ? detail : "");

    json_begin_object(&w, NULL);
    json_write_string(&w, "health", reason == NULL ? "true" : "false");
    json_write_string(&w, "reason", text);
    json_end_object(&w);
    if (reason == NULL) {
        metric_inc(successes);
        reply->status = 200;
        reply->content_type = "text/plain; charset=utf-8";
        buf_append(&reply->body, json.data, json.len);
    } else {
        metric_inc(failures);
        buf_append(&json, "", 1);
        log_warn("/health check failed", LOG_STR("output", (char *)json.data));
        reply_error(reply, 503, (char *)json.data);
    }
    buf_close(&json);
    free(text);
}

/* As in etcd, which uses Go's net/url, only the first `serializable` value
 * counts, but every `exclude` value does. */
static void on_health_parameter(void *arg, const char *name, const char *value)
{
    struct inquiry *inquiry = arg;

    if (strcmp(name, "serializable") == 0 && !inquiry->serializable_seen) {
        inquiry->serializable_seen = true;
        inquiry->serializable = strcmp(value, "true") == 0;
    } else if (strcmp(name, "exclude") == 0) {
        inquiry->no_space_excluded |= strcmp(value, "NOSPACE") == 0;
        inquiry->corrupt_excluded |= strcmp(value, "CORRUPT") == 0;
    }
}

/* Returns the reason for the first active alarm that is not excluded, or
 * NULL. */
static const char *alarm_reason(const struct inquiry *inquiry)
{
    struct alarm list[ALARMS_MAX];
    size_t n = alarms_list(node_alarms(node_of(inquiry)), ALARM_NONE, list,
                           ALARMS_MAX);

    for (size_t i = 0; i < n && i < ALARMS_MAX; i++) {
        if (list[i].type == ALARM_NOSPACE) {
            if (!inquiry->no_space_excluded)
                return "ALARM NOSPACE";
        } else if (list[i].type == ALARM_CORRUPT) {
            if (!inquiry->corrupt_excluded)
                return "ALARM CORRUPT";
        } else {
            return "ALARM UNKNOWN";
        }
    }
    return NULL;
}

static void conclude_health(struct inquiry *inquiry, int err)
{
    put_health(inquiry, err < 0 ? "RANGE ERROR:" : NULL, err_text(err));
}

/* Checks in etcd's order: alarms, the leader, then a read. The leader check
 * (health_error) also fails if writes are stalled or the member is not ready
 * yet. */
static void run_health(struct route_job *job)
{
    struct inquiry *inquiry = inquiry_of(job);
    const char *reason = alarm_reason(inquiry);

    if (reason == NULL && !inquiry->serializable)
        reason = node_health(node_of(inquiry)).health_error;
    if (reason == NULL) {
        start_read(inquiry, !inquiry->serializable);
        return;
    }
    put_health(inquiry, reason, "");
    route_job_done(job);
}

static void refuse_health(struct inquiry *inquiry, const char *reason)
{
    put_health(inquiry, "NOT READY: ", reason);
}

void health_run(struct http_exchange *x)
{
    struct inquiry *inquiry = mem_zalloc(sizeof(*inquiry));

    inquiry->job.run = run_health;
    inquiry->conclude = conclude_health;
    http_query(x, on_health_parameter, inquiry);
    start_inquiry(inquiry, x, refuse_health);
}

/* ---- /livez, /readyz ---- */

/* Looks the metrics up by name each time, which is cheap enough for probes that
 * arrive every few seconds. */
static void count_probes(const struct inquiry *inquiry)
{
    const char *type = probe_type_name(inquiry->type);

    for (int i = 0; i < PROBE_COUNT; i++) {
        bool ok = inquiry->results.errors[i] == NULL;
        struct metric_label labels[] = {{"name", probe_name((enum probe)i)},
                                        {"type", type}};
        struct metric_label counted[] = {
            labels[0], {"status", ok ? "success" : "error"}, labels[1]};

        if ((inquiry->results.ran & PROBE_BIT(i)) == 0)
            continue;
        metric_set(metric_gauge("etcd_server_healthcheck",
                                "Result of the latest health check of each "
                                "type: 1 if it passed, 0 if it failed.",
                                labels, 2),
                   ok);
        metric_inc(metric_counter("etcd_server_healthchecks_total",
                                  "Number of health checks, by result.",
                                  counted, 3));
    }
}

static void conclude_probes(struct inquiry *inquiry, int err)
{
    struct reply *reply = &inquiry->job.reply;
    struct buf lines = {0};

    if (err < 0)
        inquiry->results.errors[PROBE_LINEARIZABLE_READ] = err_text(err);
    count_probes(inquiry);
    probe_print(&lines, &inquiry->results);
    buf_append(&lines, "", 1);
    if (probe_failed(&inquiry->results)) {
        log_warn("health check failed", LOG_STR("path", inquiry->path),
                 LOG_STR("reason", (char *)lines.data));
        reply_error(reply, 503, (char *)lines.data);
    } else {
        reply->status = 200;
        reply->content_type = "text/plain; charset=utf-8";
        reply->nosniff = true;
        buf_printf(&reply->body, "%sok\n",
                   inquiry->verbose ? (char *)lines.data : "");
    }
    buf_close(&lines);
}

/* For a member that serves no clients, /readyz fails. /livez passes, because a
 * restart would not help. */
static void refuse_probes(struct inquiry *inquiry, const char *reason)
{
    for (int i = 0; inquiry->type == PROBE_READYZ && i < PROBE_COUNT; i++)
        inquiry->results.errors[i] = reason;
    conclude_probes(inquiry, 0);
}

/* Checks the member's state after the linearizable read, because the entry that
 * adds this member as a learner, or removes it, may be applied during that
 * read. If a learner were reported as ready, an operator might stop a voter
 * that the quorum needs. */
static void conclude_read_probes(struct inquiry *inquiry, int err)
{
    struct node *node = node_of(inquiry);
    struct node_health health = node_health(node);

    if (health.refusal != NULL) {
        refuse_probes(inquiry, health.refusal);
        return;
    }
    if (health.ready_error != NULL) {
        inquiry->results.errors[PROBE_LINEARIZABLE_READ] = health.ready_error;
        err = 0; /* the read's own error would hide the cause */
    }
    if (alarms_active(node_alarms(node), ALARM_CORRUPT))
        inquiry->results.errors[PROBE_DATA_CORRUPTION] =
            "alarm activated: CORRUPT";
    if (!node_is_voter(node))
        inquiry->results.errors[PROBE_NON_LEARNER] =
            "not supported for learner";
    conclude_probes(inquiry, err);
}

static void run_probes(struct route_job *job)
{
    struct inquiry *inquiry = inquiry_of(job);
    int err = read_locally(inquiry);

    if (err < 0)
        inquiry->results.errors[PROBE_SERIALIZABLE_READ] = err_text(err);
    start_read(inquiry, (inquiry->results.ran &
                         PROBE_BIT(PROBE_LINEARIZABLE_READ)) != 0);
}

/* `verbose` needs no value (source: etcd, which checks only for its
 * presence). */
static void on_probe_parameter(void *arg, const char *name, const char *value)
{
    struct inquiry *inquiry = arg;

    if (strcmp(name, "exclude") == 0)
        inquiry->excluded |= probe_bit(value);
    else if (strcmp(name, "verbose") == 0)
        inquiry->verbose = true;
}

void health_run_probes(struct http_exchange *x, enum probe_type type)
{
    struct inquiry *inquiry = mem_zalloc(sizeof(*inquiry));
    enum probe named;

    inquiry->job.run = run_probes;
    inquiry->conclude = conclude_read_probes;
    inquiry->type = type;
    (void)snprintf(inquiry->path, sizeof(inquiry->path), "%s", http_path(x));
    http_query(x, on_probe_parameter, inquiry);
    if (probe_parse_path(http_path(x), &type, &named))
        inquiry->results.ran = PROBE_BIT(named);
    else
        inquiry->results.ran = probe_all(type) & ~inquiry->excluded;
    start_inquiry(inquiry, x, refuse_probes);
}
