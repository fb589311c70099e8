/* Provides time and randomness for I/O code only; pure modules receive both as
 * arguments. */
#ifndef CHORAD_BASE_CLOCK_H
#define CHORAD_BASE_CLOCK_H

#include <stddef.h>
#include <stdint.h>

/* Monotonic nanoseconds. */
uint64_t clock_mono_ns(void);
/* Like clock_mono_ns, but includes time during which the machine is
 * suspended. */
uint64_t clock_boot_ns(void);
/* Wall clock, nanoseconds since 1970. */
uint64_t clock_wall_ns(void);

/* The same in seconds. */
static inline int64_t clock_wall_s(void)
{
    return (int64_t)(clock_wall_ns() / 1000000000);
}

#define UTC_TEXT_SIZE 32
/* Returns `out` with "2006-01-02T15:04:05Z", or "never" if the year overflows. Pure. */
const char *utc_format(char out[UTC_TEXT_SIZE], int64_t time_s);

/* Fills `out` with random bytes from the kernel; aborts on failure. */
void random_bytes(void *out, size_t len);
uint64_t random_u64(void);

/* A small seeded generator (splitmix64), for reproducible sequences. */
struct prng {
    uint64_t state;
};
uint64_t prng_next(struct prng *prng);
/* Uniform in [0, n), n > 0. */
uint64_t prng_below(struct prng *prng, uint64_t n);

#endif
