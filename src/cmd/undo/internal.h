/* Declares the batch of guarded writes and the requests that undo sends. */
#ifndef CHORAD_UNDO_INTERNAL_H
#define CHORAD_UNDO_INTERNAL_H

#include "chorad/codec.h"
#include "chorad/undo.h"
#include "rpc_kv.pb-c.h"

/* The default of --max-txn-ops. */
#define UNDO_TXN_KEYS 128

struct undo_change {
    enum undo_action action;
    struct undo_kv kv;      /* to write; only the key if nothing is put */
    int64_t guard_revision; /* the key's current revision; 0: it is absent */
    /* For a change that began as UNDO_RESTORE: an existing key lies between the previous such
     * change and this one. */
    bool follows_live_key;
};

/* Collects changes in key order, applies them, and reports them. */
struct undo_batch {
    const struct undo_run *run;
    struct undo_result *result;
    struct buf changes; /* of struct undo_change */
    size_t bytes;
    size_t ranges;  /* the changes with `follows_live_key` */
    size_t max_ops; /* lowered when the server refuses a transaction */
    struct arena arena;
};

/* Copies the change, and flushes the batch if it is then full. */
int undo_batch_add(struct undo_batch *batch, const struct undo_change *change,
                   struct errmsg *msg);
int undo_batch_flush(struct undo_batch *batch, struct errmsg *msg);
void undo_batch_close(struct undo_batch *batch);

/* The responses are allocated in `arena`. */
int undo_send_range(const struct undo_cluster *cluster,
                    const Etcdserverpb__RangeRequest *request,
                    struct arena *arena, Etcdserverpb__RangeResponse **response,
                    struct errmsg *msg);
/* Writes all changes and sets *revision. ERR_AGAIN: a guard failed, and nothing
 * was written. */
int undo_send_txn(const struct undo_cluster *cluster,
                  struct undo_change *const *changes, size_t count,
                  int64_t *revision, struct errmsg *msg);
/* Gives UNDO_LEASE_GONE to each change whose lease does not exist. */
int undo_check_leases(const struct undo_cluster *cluster,
                      struct undo_change *changes, size_t count,
                      struct errmsg *msg);

static inline bool undo_writes(enum undo_action action)
{
    return action == UNDO_RESTORE || action == UNDO_REVERT ||
           action == UNDO_DELETE;
}

static inline ProtobufCBinaryData undo_binary(struct bytes bytes)
{
    return (ProtobufCBinaryData){bytes.len, (uint8_t *)(uintptr_t)bytes.data};
}

static inline struct undo_kv undo_kv_of(const Mvccpb__KeyValue *kv)
{
    return (struct undo_kv){.key = codec_bytes(kv->key),
                            .value = codec_bytes(kv->value),
                            .mod_revision = kv->mod_revision,
                            .lease = kv->lease};
}

#endif
