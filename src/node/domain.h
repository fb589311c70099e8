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
    struct auth_tokens *tokens; /* until auth has them */
    char *dir;                  /* the store's */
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
    struct feed *feed;   /* what was changed, for watchers */
};

/* Called from the store's threads, with the arg of domain_init. */
struct domain_hooks {
    /* Writing has failed: the member can't go on. */
    void (*failed)(void *arg, int err, const char *why);
    /* A record is damaged. */
    void (*corrupt)(void *arg);
};

/* `config` and `hooks` outlive the domain; the config's auth_tokens are its
 * own. */
void domain_init(struct domain *domain, const struct node_config *config,
                 const struct domain_hooks *hooks, void *arg);
/* Opens what is in `dir` (malloc'ed, taken over); what was opened before an
 * error is closed by domain_close. */
int domain_open(struct domain *domain, char *dir, struct errmsg *msg);
/* From now on entries can be applied: the ids are set. */
void domain_start(struct domain *domain);
void domain_close(struct domain *domain);

/* The store in the directory, opened beside `domain`, in whose place it is to
 * come; nothing is written to it yet. A worker's job. */
int domain_open_aside(struct domain *aside, const struct domain *domain,
                      const char *dir, struct errmsg *msg);
/* The loop: readers and watchers go on with what is in `aside`, which has what
 * was in `domain` afterwards. Its store has replaced the file of ours. */
void domain_swap(struct domain *domain, struct domain *aside);

/* Applied writes wait in memory until they are flushed. Each byte is held three
 * times: in the tail, in Raft's log and in LMDB's dirty pages. Above these limits, a
 * member holds proposals, and a follower drops appends. */
#define DOMAIN_HOLD_PROPOSALS_BYTES ((uint64_t)80 << 20)
#define DOMAIN_DROP_APPENDS_BYTES ((uint64_t)96 << 20)

/* The bytes that count towards those limits. Any thread. */
uint64_t domain_unflushed_bytes(const struct domain *domain);

/* The store has room for a request of that cost. Any thread. */
bool domain_has_room(const struct domain *domain, uint64_t cost);

#endif
