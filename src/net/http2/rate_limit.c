/* Limits the rate of HTTP/2 frames that cost work but carry no request.
 *
 * Each kind of frame fills a leaky bucket, and an overflow closes the
 * connection. Ordinary clients send such frames in proportion to their traffic,
 * so requests and responses earn credit, which is spent before the bucket
 * fills. Credit does not expire, because a client may react long after the
 * server has sent the data. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <stdatomic.h>

#define LOG_EVERY_NS (10 * NS_PER_S)
/* This many response bytes earn credit for one WINDOW_UPDATE frame. Go's
 * net/http sends two such frames for every 4 KiB that the program reads. */
#define BYTES_PER_WINDOW_UPDATE 512
/* This many bytes in one response frame earn credit for one SETTINGS frame,
 * because gRPC's bandwidth estimator changes the window size while data
 * flows. */
#define BYTES_PER_SETTINGS 8192

static const struct {
    const char *name;
    uint32_t burst;
    uint32_t per_s;
    uint32_t credit_max;
} bounds[GUARD_KINDS] = {
    [GUARD_RESET] = {"reset", 1000, 500, 32768},
    [GUARD_PING] = {"ping", 1000, 100, 1000},
    [GUARD_SETTINGS] = {"settings", 200, 20, 200},
    [GUARD_EMPTY_DATA] = {"empty_data", 1000, 100, 32768},
    [GUARD_PRIORITY] = {"priority", 10000, 1000, 32768},
    /* The maximum credit covers two updates per 4 KiB of the largest possible
     * window, 2 GiB. */
    [GUARD_WINDOW_UPDATE] = {"window_update", 20000, 1000, 1 << 20},
    [GUARD_UNKNOWN] = {"unknown_frame", 1000, 100, 32768},
    [GUARD_HEADERS] = {"headers", 1000, 100, 32768},
    [GUARD_INVALID] = {"invalid", 100, 10, 0},
};

static struct metric *ended[GUARD_KINDS];
static _Atomic uint64_t logged_at_ns;
static _Atomic uint64_t suppressed;

void http2_metrics_open(void)
{
    for (int i = 0; i < GUARD_KINDS; i++) {
        struct metric_label label = {"reason", bounds[i].name};

        ended[i] = metric_counter("chorad_http2_abusive_connections_total",
                                  "Client connections closed for exceeding an "
                                  "HTTP/2 frame rate limit.",
                                  &label, 1);
    }
}

void guard_open(struct guard *guard, uint64_t now_ns)
{
    for (int i = 0; i < GUARD_KINDS; i++)
        guard->since_ns[i] = now_ns;
}

bool guard_event(struct guard *guard, enum guard_kind kind, uint32_t weight,
                 uint64_t now_ns)
{
    uint32_t burst = bounds[kind].burst;
    uint64_t drained;

    if (guard->credit[kind] >= weight) {
        guard->credit[kind] -= weight;
        return true;
    }
    guard->level[kind] += weight;
    /* The time-based drain is computed only when the bucket overflows, which is
     * rare. */
    if (guard->level[kind] <= burst)
        return true;
    drained = (now_ns - guard->since_ns[kind]) / NS_PER_MS *
              bounds[kind].per_s / 1000;
    guard->since_ns[kind] = now_ns;
    guard->level[kind] -=
        drained < guard->level[kind] ? (uint32_t)drained : guard->level[kind];
    return guard->level[kind] <= burst;
}

/* Uses `n` to drain the bucket first, and keeps the rest as credit. */
static void earn(struct guard *guard, enum guard_kind kind, uint32_t n)
{
    uint32_t repaid = guard->level[kind] < n ? guard->level[kind] : n;
    uint32_t credit = guard->credit[kind] + n - repaid;

    guard->level[kind] -= repaid;
    guard->credit[kind] =
        credit < bounds[kind].credit_max ? credit : bounds[kind].credit_max;
}

void guard_sent(struct guard *guard, size_t len)
{
    earn(guard, GUARD_WINDOW_UPDATE,
         2 + (uint32_t)(len / BYTES_PER_WINDOW_UPDATE));
    earn(guard, GUARD_SETTINGS, (uint32_t)(len / BYTES_PER_SETTINGS));
    earn(guard, GUARD_PING, 1);
    earn(guard, GUARD_RESET, 1);
}

void guard_requested(struct guard *guard)
{
    earn(guard, GUARD_WINDOW_UPDATE, 1);
    earn(guard, GUARD_PRIORITY, 1);
    earn(guard, GUARD_UNKNOWN, 1);
    earn(guard, GUARD_EMPTY_DATA, 1);
}

void guard_completed(struct guard *guard)
{
    earn(guard, GUARD_HEADERS, 1);
}

void guard_ended(struct connection *connection, enum guard_kind kind)
{
    uint64_t now_ns = shard_now_ns(connection_shard(connection));
    uint64_t last_ns = atomic_load(&logged_at_ns);

    if (ended[kind] != NULL)
        metric_inc(ended[kind]);
    if (last_ns != 0 && now_ns - last_ns < LOG_EVERY_NS) {
        atomic_fetch_add(&suppressed, 1);
        return;
    }
    /* If the compare-and-swap fails, another shard is logging this warning. */
    if (!atomic_compare_exchange_strong(&logged_at_ns, &last_ns, now_ns))
        return;
    log_warn(
        "closed client connection: HTTP/2 frame rate limit exceeded",
        LOG_STR("reason", bounds[kind].name),
        LOG_STR("remote-addr", connection_peer(connection)),
        LOG_U64("others-since-last-line", atomic_exchange(&suppressed, 0)));
}
