/* Delivers key changes to the services that follow them on one shard: Watch, and the
 * wait queues of Lock and Election.
 *
 *   loop --feed--> shard: changes --batch, gap--> followers
 *
 * The shard has seen all changes up to `seen`. Revisions are consecutive, so a slow
 * shard can detect that the feed skipped some. Everything here runs on the shard's
 * thread. */
#ifndef CHORAD_SERVICES_CHANGES_H
#define CHORAD_SERVICES_CHANGES_H

#include "services/call.h"

#include "chorad/base/list.h"

struct changes_follower {
    /* Receives a batch. Its events before revision `from` have already been seen. */
    void (*batch)(struct changes_follower *follower, struct feed_batch *batch,
                  int64_t from);
    /* Reports that revisions `from` to `seen` were skipped, and must be read from
     * the store. Their keys are within `span`; NULL: they may be any keys. */
    void (*gap)(struct changes_follower *follower, int64_t from,
                const struct mvcc_span *span);

    struct list link; /* in `followers` */
};

struct changes {
    struct changes *next; /* of the services' list */
    struct node *node;
    struct rpc_shard *rpc;
    struct feed_subscriber subscriber;
    bool subscribed;
    int64_t seen; /* valid only while there are followers */
    /* At `seen`, so that no compaction overtakes the batches that are under way. */
    struct mvcc_pin *pin;
    struct list followers;
};

/* Returns the state of the call's shard, and creates it on first use. */
struct changes *changes_of(const struct rpc_call *call);
/* Frees the state of all shards, once their threads have exited and the feed has
 * stopped. */
void changes_close_all(struct services *services);

/* Delivers every later change to the follower, without a permission check. The
 * follower must pass a change only to clients with access to its key
 * (services/access.h). Changes already in the store may or may not have been seen. A
 * follower may unfollow inside its callbacks. */
void changes_follow(struct changes *changes, struct changes_follower *follower);
void changes_unfollow(struct changes *changes,
                      struct changes_follower *follower);

#endif
