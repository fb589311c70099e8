/* Declares the functions that the files of src/node/quota share. */
#ifndef CHORAD_NODE_QUOTA_INTERNAL_H
#define CHORAD_NODE_QUOTA_INTERNAL_H

#include "node/quota.h"

/* ---- write_fit.c ---- */

/* Returns whether `cost` more bytes fit into this member's store. Any thread. */
bool quota_has_room(const struct domain *domain, uint64_t cost);

/* ---- nospace.c ---- */

void quota_start_due_round(struct quota *quota, uint64_t now_ns);

/* ---- compaction_wait.c ---- */

/* Called on every tick. */
void quota_count_wait(struct quota *quota);

/* ---- beside_etcd.c ---- */

/* Returns whether a voter ran etcd when this member last had contact with it. */
bool quota_is_beside_etcd(const struct quota *quota);
/* Warns once a minute if the quota would be too small without etcd voters. */
void quota_warn_beside_etcd(struct quota *quota, uint64_t now_ns);

/* ---- history_warning.c ---- */

/* Called on every tick. Logs at most once an hour. */
void quota_warn_of_history(struct quota *quota, uint64_t now_ns);

#endif
