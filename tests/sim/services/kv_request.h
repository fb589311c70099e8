/* Generates random KV requests for the keys "kv/00", "kv/01" and so on. */
#ifndef SIM_SERVICES_KV_REQUEST_H
#define SIM_SERVICES_KV_REQUEST_H

#include "message.h"

struct kv_settings {
    unsigned keys;
    size_t large_value_bytes;
    int64_t lease; /* a recent one, which some puts use; 0: none */
};
extern struct kv_settings kv_settings;

/* Returns a range, put, delete or transaction. Each put that has a value has a new one. */
Etcdserverpb__RequestOp *kv_request_any(void);
/* Returns a put of a new value, without a lease or other options. */
Etcdserverpb__RequestOp *kv_request_plain_put(size_t value_bytes);
/* Returns a range in key order, without filters. */
Etcdserverpb__RequestOp *kv_request_plain_range(void);
void kv_request_all_keys(ProtobufCBinaryData *key, ProtobufCBinaryData *end);
/* Chooses one key, an interval or all keys. */
void kv_request_choose_keys(ProtobufCBinaryData *key, ProtobufCBinaryData *end);
/* Returns one of the newest revisions. */
int64_t kv_request_recent_revision(void);

/* Returns whether the key is one that these requests write. */
bool kv_request_owns(ProtobufCBinaryData key);

#endif
