/* Executes KV requests on a plain array of keys, as etcd's API specifies them. It shares
 * no code with the server. */
#ifndef SIM_SERVICES_MODEL_H
#define SIM_SERVICES_MODEL_H

#include "changelog.h"

struct model_result {
    /* Without headers. NULL if the request cannot succeed at that revision. */
    Etcdserverpb__ResponseOp *response;
    struct revision_record changes; /* of the next revision, if it has events */
    /* These describe the operations of the branches that were chosen. */
    bool lacks_key; /* a put has ignore_value or ignore_lease, but no key */
    bool lacks_lease;
    bool reads_future;
    int64_t oldest_rev; /* that a range names; INT64_MAX: none */
};

/* Executes the request on the keys as they were at `rev`. */
struct model_result model_execute(const Etcdserverpb__RequestOp *request,
                                  int64_t rev);

/* These consider all branches, and need no keys. In model_shape.c. */
bool model_puts(const Etcdserverpb__RequestOp *request);
bool model_has_too_many_ops(const Etcdserverpb__RequestOp *request,
                            int64_t max_ops);
/* Returns whether one execution could put a key that it also puts or deletes elsewhere.
 * etcd refuses most such transactions, but not all. */
bool model_writes_twice(const Etcdserverpb__RequestOp *request);

/* Returns the response to a range of these keys, ignoring its revision. In
 * model_range.c. */
Etcdserverpb__RangeResponse *model_range(const Etcdserverpb__RangeRequest *req,
                                         struct keyspace keys);

#endif
