/* Maps each gateway path to its gRPC method, as etcd's descriptors do. Pure. */
#ifndef CHORAD_GATEWAY_PATHS_H
#define CHORAD_GATEWAY_PATHS_H

#include <protobuf-c/protobuf-c.h>

enum path_kind { PATH_UNARY, PATH_SERVER_STREAM, PATH_BIDI };

struct gateway_path {
    const char *text;   /* "/v3/kv/range" */
    const char *method; /* "/etcdserverpb.KV/Range" */
    const ProtobufCServiceDescriptor *service;
    enum path_kind kind;
};

/* Sorted by `text`. */
extern const struct gateway_path gateway_paths[];
extern const size_t gateway_paths_n;

/* Returns the entry for that path, or NULL. */
const struct gateway_path *gateway_path_find(const char *text);
/* Returns the method's descriptor, which has its request and response types. */
const ProtobufCMethodDescriptor *gateway_path_method(
    const struct gateway_path *path);

#endif
