/* Reads and raises the limit on file descriptors, and computes the shares of it. */
#include "chorad/base/descriptor_shares.h"

#include <sys/resource.h>

/* Some systems have a hard limit of 2^30, far more than a member needs. */
#define DESCRIPTOR_LIMIT_MAX ((rlim_t)1 << 20)
#define DESCRIPTORS_FOR_MEMBER 150
/* Any client can open connections on the peer port, and each may buffer about 100 KB: a
 * request head and the bytes after it. */
#define DESCRIPTORS_FOR_PEERS_MAX 4096
#define DESCRIPTORS_FOR_PEERS_IF_UNKNOWN 256

uint64_t descriptor_limit(void)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
}

void descriptor_limit_raise(void)
{
    struct rlimit limit;
    rlim_t want;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    want = limit.rlim_max > DESCRIPTOR_LIMIT_MAX ? DESCRIPTOR_LIMIT_MAX
                                                 : limit.rlim_max;
    if (want <= limit.rlim_cur)
        return;
    limit.rlim_cur = want;
    /* After a failure, the member divides the lower limit. */
    (void)setrlimit(RLIMIT_NOFILE, &limit);
}

struct descriptor_shares descriptor_shares_of(uint64_t limit)
{
    uint64_t peers = limit / 4 < DESCRIPTORS_FOR_PEERS_MAX
                         ? limit / 4
                         : DESCRIPTORS_FOR_PEERS_MAX;
    uint64_t reserved = DESCRIPTORS_FOR_MEMBER + peers;

    /* If the reserve is at least half of the limit, clients get a third of the
     * limit instead, so that a very low limit still admits some. */
    return (struct descriptor_shares){
        .clients = limit > 2 * reserved ? limit - reserved : limit / 3,
        .peers = limit > 0 ? peers : DESCRIPTORS_FOR_PEERS_IF_UNKNOWN,
    };
}
