/* Records every revision of the cluster, for all keys. The checks of the services use it
 * as the truth. It comes from watcher.c, which does not use the services, and rules.c
 * ensures that all members agree on it. */
#ifndef SIM_SERVICES_CHANGELOG_H
#define SIM_SERVICES_CHANGELOG_H

#include "message.h"

/* All keys at one revision, in key order. */
struct keyspace {
    size_t n;
    Mvccpb__KeyValue **kvs;
};

/* Returns NULL if the key does not exist. */
Mvccpb__KeyValue *keyspace_find(struct keyspace keys, ProtobufCBinaryData key);
/* Returns a copy of `keys` with the event applied. */
struct keyspace keyspace_apply(struct keyspace keys,
                               const Mvccpb__Event *event);

struct revision_record {
    size_t n_events;
    Mvccpb__Event **events; /* without prev_kv */
    struct keyspace keys;   /* after the events */
};

/* Adds the next revision from its encoded events, and ignores earlier ones. */
void changelog_add(int64_t rev, struct bytes events);
int64_t changelog_revision(void);
/* A shard can see a revision before watcher.c does. In that case this blocks the calling
 * task until the revision has been added. */
const struct revision_record *changelog_at(int64_t rev);

#endif
