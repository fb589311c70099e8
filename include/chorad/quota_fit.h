/* Decides whether data that arrives as a whole fits a member's quota: in an import, a
 * restore or a join. The same records can take more space in the store than in etcd, and a
 * member that starts full would raise NOSPACE for its whole cluster. */
#ifndef CHORAD_QUOTA_FIT_H
#define CHORAD_QUOTA_FIT_H

#include "chorad/base/err.h"
#include <stdbool.h>
#include <stdint.h>

struct quota_fit {
    uint64_t quota_bytes; /* 0: none */
    uint64_t store_bytes;
    uint64_t etcd_bytes; /* of the same data in etcd; 0: unknown */
    bool from_chorad;    /* the data had this size in a chorad store before */
    bool has_alarm;      /* NOSPACE is active already */
    bool in_quorum; /* the other voters have no quorum without this member */
};

/* Pure. The store fits if a tenth of the quota is free, or half of what was free in etcd
 * if that is less. Data from chorad may exceed the quota by a tenth, as it can in a running
 * member. `has_alarm` and `in_quorum` are ignored. */
bool quota_fit_holds(const struct quota_fit *fit);

/* Pure. Returns a quota that the store fills to 80 % at most, in whole MiB. */
uint64_t quota_fit_needed(uint64_t store_bytes);

/* ERR_NO_SPACE, with the needed quota in `msg`, unless the store fits. It only logs that
 * quota if the cluster needs a running member: to free space, or for its quorum. */
int quota_fit_check(const struct quota_fit *fit, struct errmsg *msg);

#endif
