/* Declares how a member configures its domain (chorad/domain.h), and measures the
 * writes to it. */
#ifndef CHORAD_NODE_DOMAIN_H
#define CHORAD_NODE_DOMAIN_H

#include "chorad/domain.h"
#include "chorad/node_config.h"
#include "chorad/write_limits.h"

/* Fills in the domain's settings and creates its feed. `hooks` must outlive the domain,
 * which takes ownership of the config's auth_tokens. */
void domain_init(struct domain *domain, const struct node_config *config,
                 const struct domain_hooks *hooks, void *arg);

/* Returns the store's settings, without its directory and callbacks. */
struct store_config domain_store_settings(const struct node_config *config);

/* Returns the backlog that the write limits apply to. Any thread. */
uint64_t domain_unflushed_bytes(const struct domain *domain);

/* Returns whether the member is still joining: it has not published its name yet. */
bool domain_is_joining(const struct domain *domain);

#endif
