/* Computes the write rate for a backlog, and spaces writes at that rate. */
#include "chorad/write_rate.h"

#include "chorad/base/units.h"
#include "chorad/write_limits.h"

#define TOP_RATE ((uint64_t)1 << 30)
/* This member's backlog can lower the rate to 1 MiB/s, and a peer's backlog to
 * 8 MiB/s. */
#define OWN_HALVINGS_MAX 10
#define PEER_HALVINGS_MAX 7
/* Writes may run this far ahead of the rate, because timers have a resolution
 * of 1 ms and writes are cheaper in batches. */
#define BURST_NS (4 * NS_PER_MS)
/* The longest that one large write delays other clients' writes. */
#define DELAY_MAX_NS (100 * NS_PER_MS)

uint64_t write_quorum_backlog(const uint64_t *backlog_bytes, size_t n,
                              size_t voters)
{
    size_t needed = voters / 2;
    uint64_t bytes = 0;

    if (n < needed)
        return 0;
    for (size_t i = 0; i < n; i++) {
        size_t faster = 0;

        for (size_t j = 0; j < n; j++)
            faster += backlog_bytes[j] < backlog_bytes[i];
        if (faster < needed && backlog_bytes[i] > bytes)
            bytes = backlog_bytes[i];
    }
    return bytes;
}

static uint64_t count_halvings(uint64_t backlog_bytes, uint64_t max)
{
    const struct write_limits *limits = write_limits();
    uint64_t n =
        backlog_bytes > limits->full_rate_bytes
            ? (backlog_bytes - limits->full_rate_bytes) / limits->halving_bytes
            : 0;

    return n < max ? n : max;
}

uint64_t write_rate_for(uint64_t own_backlog_bytes, uint64_t peer_backlog_bytes)
{
    uint64_t own = count_halvings(own_backlog_bytes, OWN_HALVINGS_MAX);
    uint64_t peer = count_halvings(peer_backlog_bytes, PEER_HALVINGS_MAX);
    uint64_t halvings = own > peer ? own : peer;

    return halvings > 0 ? TOP_RATE >> halvings : 0;
}

void write_rate_charge(struct write_rate *rate, uint64_t bytes,
                       uint64_t bytes_per_s, uint64_t now_ns)
{
    uint64_t delay_ns = bytes * NS_PER_S / bytes_per_s;

    if (rate->busy_until_ns < now_ns)
        rate->busy_until_ns = now_ns;
    rate->busy_until_ns += delay_ns < DELAY_MAX_NS ? delay_ns : DELAY_MAX_NS;
}

uint64_t write_rate_next_ns(const struct write_rate *rate)
{
    return rate->busy_until_ns > BURST_NS ? rate->busy_until_ns - BURST_NS : 0;
}
