/* Declares how a member configures its domain (chorad/domain.h), and the limits on
 * writes to it. */
#ifndef CHORAD_NODE_DOMAIN_H
#define CHORAD_NODE_DOMAIN_H

#include "chorad/domain.h"
#include "chorad/node_config.h"

/* Fills in the domain's settings and creates its feed. `hooks` must outlive the domain,
 * which takes ownership of the config's auth_tokens. */
void domain_init(struct domain *domain, const struct node_config *config,
                 const struct domain_hooks *hooks, void *arg);

/* Applied writes wait in memory until they are flushed. Each byte is held three
 * times: in the tail, in Raft's log and in LMDB's dirty pages. Above these limits, a
 * member holds proposals, and a follower drops appends. */
#define DOMAIN_HOLD_PROPOSALS_BYTES ((uint64_t)80 << 20)
#define DOMAIN_DROP_APPENDS_BYTES ((uint64_t)96 << 20)

/* The bytes that count towards those limits. Any thread. */
uint64_t domain_unflushed_bytes(const struct domain *domain);

/* Returns whether `cost` more bytes fit within the quota. Any thread. */
bool domain_has_room(const struct domain *domain, uint64_t cost);

#endif
