/* Executes KV requests on a plain array of keys, as etcd's API specifies them. It shares
 * no code with the server. */
#ifndef SIM_SERVICES_MODEL_H
#define SIM_SERVICES_MODEL_H

#include "changelog.h"

struct model_result {
    /* Without headers. NULL if the request cannot succeed at that revision. */
    Etcdserverpb__ResponseOp *response;
    struct revision_record changes; /* of the next revision, if it has events */
};

/* Executes the request on the keys as they were at `rev`. */
struct model_result model_execute(const Etcdserverpb__RequestOp *request,
                                  int64_t rev);

/* Returns the response to a range of these keys, ignoring its revision. In
 * model_range.c. */
Etcdserverpb__RangeResponse *model_range(const Etcdserverpb__RangeRequest *req,
                                         struct keyspace keys);

#endif
