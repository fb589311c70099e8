/* Declares the domain, the state that entries are applied to: the store and its
 * in-memory state. It is opened, closed and replaced by a snapshot as one
 * unit. */
#ifndef CHORAD_NODE_DOMAIN_H
#define CHORAD_NODE_DOMAIN_H

#include "chorad/apply.h"
#include "chorad/feed.h"
#include "chorad/node_config.h"

struct domain_hooks;

struct domain {
    const struct node_config *config;
    const struct domain_hooks *hooks;
    void *arg;
    struct auth_tokens *tokens; /* owned until auth_open takes them */
    char *dir;                  /* the store's directory */
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t quota_bytes; /* 0: none */

    struct store *store;
    struct mvcc *mvcc;
    struct lessor *lessor;
    struct alarms *alarms;
    struct cluster *cluster;
    struct auth *auth;
    struct apply *apply; /* applies entries to all of these */
    struct feed *feed;   /* delivers changes to watchers */
};

/* Called from the store's threads, with the arg of domain_init. */
struct domain_hooks {
    /* A write to the store has failed, and the member cannot continue. */
    void (*failed)(void *arg, int err, const char *why);
    /* A record is damaged. */
    void (*corrupt)(void *arg);
};

/* `config` and `hooks` must outlive the domain, which takes ownership of the
 * config's auth_tokens. */
void domain_init(struct domain *domain, const struct node_config *config,
                 const struct domain_hooks *hooks, void *arg);
/* Opens the store in `dir` and loads the in-memory state. Takes ownership of
 * `dir`, which is malloc'ed. Call domain_close even after an error. */
int domain_open(struct domain *domain, char *dir, struct errmsg *msg);
/* Prepares the domain to apply entries. The cluster and member ids must be set. */
void domain_start(struct domain *domain);
void domain_close(struct domain *domain);

/* Opens the store in `dir` as `aside`, a second domain that is to replace `domain`.
 * The new store accepts no writes yet. Blocks, so call it on a worker. */
int domain_open_aside(struct domain *aside, const struct domain *domain,
                      const char *dir, struct errmsg *msg);
/* Exchanges the contents of the two domains, so that readers and watchers
 * continue with the new state. Call it on the loop, after store_replace has
 * moved the new store's file into place. */
void domain_swap(struct domain *domain, struct domain *aside);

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
