/* Divides the process's limit on file descriptors among clients, peers and the member's own
 * files, so that no flood of connections can keep a member from opening a WAL segment.
 *
 *   peers    Incoming connections on the peer port get a quarter of the limit, at most 4,096.
 *   member   150 are kept for the WAL, the store and the connections to other members. The
 *            two small allowances below are part of them.
 *   clients  Connections on the client, metrics and console ports get the rest.
 *
 * Each share is enforced where its connections are counted:
 *
 *   net/connection/descriptor_limit.c  admits a client, and evicts another one if it must.
 *   consensus/peer/inbound.c           evicts an idle peer connection, or refuses the newcomer.
 *
 * A listener stops accepting while its target is full, and also if the process runs out of
 * descriptors in spite of the shares. Connections then wait in the kernel's backlog. */
#ifndef CHORAD_BASE_DESCRIPTOR_SHARES_H
#define CHORAD_BASE_DESCRIPTOR_SHARES_H

#include <stddef.h>
#include <stdint.h>

/* The most connections above the clients' share. They are served while the member looks for
 * connections to evict. */
#define DESCRIPTORS_FOR_ARRIVALS 32
/* The most connections that the metrics port accepts while the clients' share is used up. */
#define DESCRIPTORS_FOR_HEALTH_CHECKS 16

/* The most connections of each kind. */
struct descriptor_shares {
    size_t clients; /* 0: no limit */
    size_t peers;
};

/* Returns the soft limit on open files, or 0 if it is unknown. */
uint64_t descriptor_limit(void);

/* Raises the soft limit to the hard limit, but not beyond 2^20. A member calls it before it
 * computes any share. */
void descriptor_limit_raise(void);

/* Divides a result of descriptor_limit. Pure. */
struct descriptor_shares descriptor_shares_of(uint64_t limit);

#endif
