/* Measures the round-trip time and clock drift of a peer with a GET every few
 * seconds. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/queue.h"
#include "chorad/base/units.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PROBE_RESPONSE_MAX ((size_t)1024)
/* A larger difference between the clocks is logged. */
#define DRIFT_MAX_NS ((int64_t)NS_PER_S)
#define PROBE_LOG_AGAIN_MS 30000

/* ---- the text: {"OK":true,"Now":"2026-11-25T08:10:21.123456789Z"} -------- */

void rtt_put_health(struct buf *out, uint64_t wall_ns)
{
    time_t s = (time_t)(wall_ns / NS_PER_S);
    struct tm tm;
    char text[32];

    (void)gmtime_r(&s, &tm);
    (void)strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &tm);
    buf_printf(out, "{\"OK\":true,\"Now\":\"%s.%09uZ\"}\n", text,
               (unsigned)(wall_ns % NS_PER_S));
}

/* Parses a fraction such as ".123456" as nanoseconds, and advances *p past
 * it. */
static int64_t fraction_ns(const char **p)
{
    int64_t ns = 0;
    int64_t unit = (int64_t)NS_PER_S;

    if (**p != '.')
        return 0;
    for (++*p; **p >= '0' && **p <= '9'; ++*p) {
        unit /= 10;
        ns += (**p - '0') * unit;
    }
    return ns;
}

/* Parses a time zone such as "Z" or "+02:00" as an offset in seconds. */
static bool zone_s(const char *p, int64_t *offset)
{
    unsigned hours;
    unsigned minutes;

    *offset = 0;
    if (*p == 'Z')
        return true;
    if ((*p != '+' && *p != '-') ||
        sscanf(p + 1, "%2u:%2u", &hours, &minutes) != 2)
        return false;
    *offset = (int64_t)(hours * 60 + minutes) * 60;
    if (*p == '-')
        *offset = -*offset;
    return true;
}

bool rtt_parse_health(struct bytes json, uint64_t *wall_ns)
{
    static const char key[] = "\"Now\":\"";
    char text[256];
    const char *p;
    struct tm tm = {0};
    int64_t ns;
    int64_t offset;

    /* A substring search is enough, because etcd's JSON encoder writes these
     * fields without spaces. */
    if (json.len >= sizeof(text) ||
        memmem(json.data, json.len, "\"OK\":true", 9) == NULL)
        return false;
    memcpy(text, json.data, json.len);
    text[json.len] = '\0';
    p = strstr(text, key);
    if (p == NULL)
        return false;
    p = strptime(p + sizeof(key) - 1, "%Y-%m-%dT%H:%M:%S", &tm);
    if (p == NULL)
        return false;
    ns = fraction_ns(&p);
    if (!zone_s(p, &offset))
        return false;
    ns += ((int64_t)timegm(&tm) - offset) * (int64_t)NS_PER_S;
    if (ns < 0)
        return false;
    *wall_ns = (uint64_t)ns;
    return true;
}

/* ---- the probes ---------------------------------------------------------- */

static void log_unhealthy(struct rtt *rtt, const char *why)
{
    struct peer *peer = rtt->peer;
    uint64_t now = net_now_ms(&peer->peers->net);

    /* While the peer stays unhealthy, the warning is repeated at most every
     * PROBE_LOG_AGAIN_MS. */
    if (rtt->probed && !rtt->healthy &&
        now - rtt->logged_at_ms < PROBE_LOG_AGAIN_MS)
        return;
    rtt->logged_at_ms = now;
    /* etcd has a prober for each of its two round trippers. This line uses the
     * name of the one for Raft messages. */
    log_warn("prober detected unhealthy status",
             LOG_STR("round-tripper-name", "ROUND_TRIPPER_RAFT_MESSAGE"),
             LOG_HEX("remote-peer-id", peer->id),
             LOG_NS("rtt", rtt->smoothed_ns), LOG_STR("error", why));
}

static void check_clock(struct rtt *rtt, uint64_t its_ns)
{
    struct peer *peer = rtt->peer;
    uint64_t now = net_now_ms(&peer->peers->net);
    /* The peer's timestamp is about half a round trip old. */
    int64_t drift =
        (int64_t)(clock_wall_ns() - its_ns) - (int64_t)(rtt->smoothed_ns / 2);

    if (llabs(drift) <= DRIFT_MAX_NS ||
        (rtt->drift_logged_at_ms != 0 &&
         now - rtt->drift_logged_at_ms < PROBE_LOG_AGAIN_MS))
        return;
    rtt->drift_logged_at_ms = now;
    log_warn("prober found high clock drift",
             LOG_HEX("remote-peer-id", peer->id), LOG_NS("clock-drift", drift),
             LOG_NS("rtt", rtt->smoothed_ns));
}

static void on_probe_done(struct exchange *x, int err)
{
    struct rtt *rtt = container_of(x, struct rtt, x);
    struct peers *peers = rtt->peer->peers;
    uint64_t took = clock_mono_ns() - x->sent_ns;
    uint64_t its_ns;

    rtt->busy = false;
    if (rtt->peer->gone)
        return;
    if (err == 0 && x->status == 200 &&
        rtt_parse_health(x->response, &its_ns)) {
        /* The smoothing is the same as in TCP (RFC 6298). */
        rtt->smoothed_ns =
            rtt->smoothed_ns == 0 ? took : (rtt->smoothed_ns * 7 + took) / 8;
        metric_observe(rtt->peer->metrics.round_trip, (double)took / NS_PER_S);
        rtt->healthy = true;
        rtt->peer->signs_of_life++;
        check_clock(rtt, its_ns);
    } else {
        log_unhealthy(rtt, err < 0 ? x->why : "unexpected response");
        rtt->healthy = false;
    }
    rtt->probed = true;
    peer_note_dial(rtt->peer, rtt->healthy);
    net_timer_set(&peers->net, &rtt->timer, peers->limits.probe_ms);
}

static void on_probe_due(struct net_timer *timer)
{
    struct rtt *rtt = container_of(timer, struct rtt, timer);

    rtt->busy = true;
    rtt->x = (struct exchange){.method = "GET",
                               .path = "/raft/probing",
                               .response_max = PROBE_RESPONSE_MAX,
                               .timeout_ms = rtt->peer->peers->limits.read_ms,
                               .done = on_probe_done};
    /* Idle connections are closed so that the probe dials a new one. A firewall
     * may pass open connections and block new ones. */
    conn_pool_forget(&rtt->peer->raft_pool);
    exchange_start(&rtt->peer->raft_pool, &rtt->x);
}

void rtt_open(struct rtt *rtt, struct peer *peer)
{
    rtt->peer = peer;
    rtt->timer.due = on_probe_due;
    net_timer_set(&peer->peers->net, &rtt->timer,
                  peer->peers->limits.probe_first_ms);
}

void peers_probe_now(struct peers *peers)
{
    for (struct peer *peer = peers->list; peer != NULL; peer = peer->next)
        if (peer->rtt.peer != NULL && !peer->rtt.busy)
            net_timer_set(&peers->net, &peer->rtt.timer, 0);
}

/* Stops the timer. A probe in flight is canceled when the pool closes. */
void rtt_close(struct rtt *rtt)
{
    net_timer_stop(&rtt->peer->peers->net, &rtt->timer);
}
