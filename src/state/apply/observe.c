/* Records apply latency in a histogram for each request type, and logs slow
 * requests. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "chorad/codec.h"

#define DEFAULT_SLOW_APPLY_NS (100 * NS_PER_MS)

/* As in etcd, a time series is created when its first request is applied. */
static struct metric_histogram *new_histogram_of(const char *op, bool success)
{
    struct metric_label labels[] = {
        {"op", op},
        {"success", success ? "true" : "false"},
        {"version", "v3"},
    };

    return metric_histogram_exp(
        "etcd_server_apply_duration_seconds",
        "The latency distributions of v2 apply called by backend.",
        (struct metric_steps){0.0001, 2, 20}, labels, 3);
}

/* A request of the Auth service is not described. */
static void log_slow_apply(const struct request_type *type,
                           const struct raft_entry *entry, uint64_t took_ns,
                           uint64_t slow_ns)
{
    static struct log_rate rate;
    uint64_t others;
    struct arena arena = {0};
    const char *request = "";
    struct pb_field found;
    struct auth_who who;

    if (log_level() > LOG_WARN ||
        !log_rate_allows(&rate, clock_mono_ns(), &others))
        return;
    if (type->message != NULL && request_find(entry, &found) == 0)
        request = codec_describe(type->message, found.bytes, &arena);
    request_find_who(entry, &who);
    log_warn("apply request took too long", LOG_NS("took", took_ns),
             LOG_NS("expected-duration", slow_ns), LOG_STR("op", type->name),
             LOG_U64("index", entry->index), LOG_STR("request", request),
             LOG_STR("user", quote_escape_text(&arena, auth_name(&who))),
             LOG_U64("others-since-last-line", others));
    arena_close(&arena);
}

void apply_observe(struct apply *apply, const struct request_type *type,
                   const struct raft_entry *entry, uint64_t took_ns,
                   bool success)
{
    struct metric_histogram **took =
        &apply->took[type - request_types][success];
    uint64_t slow_ns = apply->config.slow_ns != 0 ? apply->config.slow_ns
                                                  : DEFAULT_SLOW_APPLY_NS;

    if (*took == NULL)
        *took = new_histogram_of(type->name, success);
    metric_observe(*took, (double)took_ns / NS_PER_S);
    if (took_ns > slow_ns) {
        metric_inc(apply->slow);
        log_slow_apply(type, entry, took_ns, slow_ns);
    }
}
