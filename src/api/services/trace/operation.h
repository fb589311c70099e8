/* Describes a KV or lease request with the span name and attributes that etcd uses. */
#ifndef CHORAD_SERVICES_OPERATION_H
#define CHORAD_SERVICES_OPERATION_H

#include "chorad/trace.h"

#define OPERATION_ATTRIBUTES_MAX 8

struct operation {
    const char *name;
    /* They borrow from the request, and never include a value. */
    struct trace_attribute attributes[OPERATION_ATTRIBUTES_MAX];
    size_t n;
};

/* `method` is as in "etcdserverpb.KV/Put". `request` may be malformed. False if etcd
 * has no span for the method, and for LeaseKeepAlive. */
bool operation_describe(const char *method, struct bytes request,
                        struct operation *out);

#endif
