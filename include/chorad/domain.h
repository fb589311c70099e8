/* Declares the domain, the state that entries are applied to: the store and its
 * in-memory state. It is opened, closed and replaced by a snapshot as one
 * unit. A member and the replay of a backup both use it. */
#ifndef CHORAD_DOMAIN_H
#define CHORAD_DOMAIN_H

#include "chorad/apply.h"
#include "chorad/feed.h"
#include "chorad/space.h"

struct domain_config {
    struct store_config store; /* without the directory and the callbacks */
    struct mvcc_config mvcc;   /* without the directory */
    /* domain_open defragments if this much of the file is free; 0: never. */
    uint64_t defrag_threshold_mib;
    int64_t min_ttl_s;
    bool lease_checkpoint;
    bool lease_checkpoint_persist;
    uint64_t slow_apply_ns; /* as in struct apply_config */
    unsigned bcrypt_cost;   /* `legacy_cost` of auth_open */
};

/* The owner sets the first block of fields before domain_open, and zeroes the others. */
struct domain {
    struct domain_config config;
    const struct domain_hooks *hooks;
    void *arg;
    struct auth_tokens *tokens; /* owned until auth_open takes them */
    struct feed *feed;    /* owned; delivers changes to watchers, or NULL */
    uint64_t quota_bytes; /* 0: none */

    char *dir; /* the store's directory */
    uint64_t cluster_id;
    uint64_t member_id;
    struct store *store;
    struct mvcc *mvcc;
    struct lessor *lessor;
    struct alarms *alarms;
    struct cluster *cluster;
    struct auth *auth;
    struct apply *apply; /* applies entries to all of these */
    struct space_limits
        *space_limits; /* NULL in a domain that is opened aside */
};

/* Called from the store's threads, with the domain's `arg`. */
struct domain_hooks {
    /* A write to the store has failed, and the store accepts no more. */
    void (*failed)(void *arg, int err, const char *why);
    /* Optional. A damaged record was found and logged. */
    void (*corrupt)(void *arg);
    /* Optional. As in struct store_config. */
    int (*await_wal)(void *arg, struct errmsg *msg);
};

/* Opens the store in `dir` and loads the in-memory state. Takes ownership of
 * `dir`, which is malloc'ed. Call domain_close even after an error. */
int domain_open(struct domain *domain, char *dir, struct errmsg *msg);
/* Prepares the domain to apply entries. A member sets its cluster and member ids first. */
void domain_start(struct domain *domain);
void domain_close(struct domain *domain);

/* Opens the store in `dir` as `aside`, a second domain that is to replace `domain`.
 * The new store accepts no writes yet. `aside` must be zeroed; close it even
 * after an error. Blocks, so call it on a worker. */
int domain_open_aside(struct domain *aside, const struct domain *domain,
                      const char *dir, struct errmsg *msg);
/* Exchanges the contents of the two domains, so that readers and watchers
 * continue with the new state. Call it on the loop, after store_replace has
 * moved the new store's file into place. */
void domain_swap(struct domain *domain, struct domain *aside);

#endif
