/* Limits the rate of a shard's writes while members have a backlog. It has no clock.
 *
 * The allowed rate halves in steps of the backlog (chorad/write_limits.h). The backlog
 * therefore settles where the rate equals that of the quorum's slowest disk, and writes
 * slow down gradually instead of stopping at a limit. */
#ifndef CHORAD_WRITE_RATE_H
#define CHORAD_WRITE_RATE_H

#include <stddef.h>
#include <stdint.h>

/* Zeroed memory allows a write at once. */
struct write_rate {
    uint64_t busy_until_ns; /* the end of past writes, at their rates */
};

/* Given the backlogs of the `n` voting followers that respond, returns the largest among
 * the fastest ones that form a quorum of `voters` with the leader. 0 if there is no such
 * quorum, or it needs no follower. */
uint64_t write_quorum_backlog(const uint64_t *backlog_bytes, size_t n,
                              size_t voters);

/* Bytes per second, or 0 for no limit. A peer's backlog never lowers the rate below
 * 8 MiB/s, so one stalled follower cannot stall the cluster. */
uint64_t write_rate_for(uint64_t own_backlog_bytes,
                        uint64_t peer_backlog_bytes);

/* Records a write of `bytes` at a rate from write_rate_for. */
void write_rate_charge(struct write_rate *rate, uint64_t bytes,
                       uint64_t bytes_per_s, uint64_t now_ns);

/* The time from which the next write is allowed. */
uint64_t write_rate_next_ns(const struct write_rate *rate);

#endif
