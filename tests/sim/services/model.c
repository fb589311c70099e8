/* Models puts, deletes and transactions. */
#include "model.h"

struct execution {
    int64_t rev; /* before the request */
    struct model_result result;
};

/* A lease that these requests use has a key of lease_client.c for as long as it exists. */
static bool has_lease(struct keyspace keys, int64_t lease)
{
    for (size_t i = 0; i < keys.n; i++)
        if (keys.kvs[i]->lease == lease)
            return true;
    return false;
}

static void add_event(struct execution *x, Mvccpb__Event__EventType type,
                      Mvccpb__KeyValue *kv)
{
    Mvccpb__Event *event = message_new(&mvccpb__event__descriptor);

    event->type = type;
    event->kv = kv;
    kv->mod_revision = x->rev + 1;
    MESSAGE_APPEND(&x->result.changes, events, event);
    x->result.changes.keys = keyspace_apply(x->result.changes.keys, event);
}

static Etcdserverpb__PutResponse *execute_put(
    struct execution *x, const Etcdserverpb__PutRequest *req)
{
    Etcdserverpb__PutResponse *out =
        message_new(&etcdserverpb__put_response__descriptor);
    Mvccpb__KeyValue *kv = message_new(&mvccpb__key_value__descriptor);
    Mvccpb__KeyValue *prev = keyspace_find(x->result.changes.keys, req->key);

    if (req->lease != 0 && !has_lease(changelog_at(x->rev)->keys, req->lease))
        x->result.lacks_lease = true;
    if (prev == NULL && (req->ignore_value || req->ignore_lease)) {
        x->result.lacks_key = true;
        return out;
    }
    kv->key = req->key;
    kv->value = req->ignore_value ? prev->value : req->value;
    kv->lease = req->ignore_lease ? prev->lease : req->lease;
    kv->create_revision = prev != NULL ? prev->create_revision : x->rev + 1;
    kv->version = prev != NULL ? prev->version + 1 : 1;
    add_event(x, MVCCPB__EVENT__EVENT_TYPE__PUT, kv);
    out->prev_kv = req->prev_kv ? prev : NULL;
    return out;
}

static Etcdserverpb__DeleteRangeResponse *execute_delete(
    struct execution *x, const Etcdserverpb__DeleteRangeRequest *req)
{
    Etcdserverpb__DeleteRangeResponse *out =
        message_new(&etcdserverpb__delete_range_response__descriptor);
    struct keyspace keys = x->result.changes.keys;

    for (size_t i = 0; i < keys.n; i++) {
        Mvccpb__KeyValue *tombstone;

        if (!message_in_range(keys.kvs[i]->key, req->key, req->range_end))
            continue;
        tombstone = message_new(&mvccpb__key_value__descriptor);
        tombstone->key = keys.kvs[i]->key;
        add_event(x, MVCCPB__EVENT__EVENT_TYPE__DELETE, tombstone);
        out->deleted++;
        if (req->prev_kv)
            MESSAGE_APPEND(out, prev_kvs, keys.kvs[i]);
    }
    return out;
}

static Etcdserverpb__RangeResponse *execute_range(
    struct execution *x, const Etcdserverpb__RangeRequest *req)
{
    struct keyspace keys = x->result.changes.keys;

    if (req->revision > x->rev) {
        x->result.reads_future = true;
    } else if (req->revision > 0) {
        keys = changelog_at(req->revision)->keys;
        if (req->revision < x->result.oldest_rev)
            x->result.oldest_rev = req->revision;
    }
    return model_range(req, keys);
}

/* ---- transactions ------------------------------------------------------- */

static int64_t difference(const Etcdserverpb__Compare *compare,
                          const Mvccpb__KeyValue *kv)
{
    switch (compare->target) {
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__VERSION:
        return kv->version - compare->version;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE:
        return kv->create_revision - compare->create_revision;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD:
        return kv->mod_revision - compare->mod_revision;
    case ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE:
        return kv->lease - compare->lease;
    default:
        return message_compare(kv->value, compare->value);
    }
}

static bool holds_for(const Etcdserverpb__Compare *compare,
                      const Mvccpb__KeyValue *kv)
{
    int64_t order = difference(compare, kv);

    switch (compare->result) {
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL:
        return order == 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER:
        return order > 0;
    case ETCDSERVERPB__COMPARE__COMPARE_RESULT__LESS:
        return order < 0;
    default:
        return order != 0;
    }
}

/* A missing key has zeros for its numbers, but no value that could be compared. */
static bool holds(const Etcdserverpb__Compare *compare, struct keyspace keys)
{
    static const Mvccpb__KeyValue missing;
    bool found = false;

    for (size_t i = 0; i < keys.n; i++) {
        if (!message_in_range(keys.kvs[i]->key, compare->key,
                              compare->range_end))
            continue;
        if (!holds_for(compare, keys.kvs[i]))
            return false;
        found = true;
    }
    return found ||
           (compare->target != ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE &&
            holds_for(compare, &missing));
}

static Etcdserverpb__ResponseOp *execute(struct execution *x,
                                         const Etcdserverpb__RequestOp *op);

/* All compares, also nested ones, see the keys as they were before the request. */
static Etcdserverpb__TxnResponse *execute_txn(
    struct execution *x, const Etcdserverpb__TxnRequest *req)
{
    Etcdserverpb__TxnResponse *out =
        message_new(&etcdserverpb__txn_response__descriptor);

    out->succeeded = true;
    for (size_t i = 0; i < req->n_compare; i++)
        out->succeeded &= holds(req->compare[i], changelog_at(x->rev)->keys);
    for (size_t i = 0; i < (out->succeeded ? req->n_success : req->n_failure);
         i++)
        MESSAGE_APPEND(
            out, responses,
            execute(x, (out->succeeded ? req->success : req->failure)[i]));
    return out;
}

static Etcdserverpb__ResponseOp *execute(struct execution *x,
                                         const Etcdserverpb__RequestOp *op)
{
    Etcdserverpb__ResponseOp *out =
        message_new(&etcdserverpb__response_op__descriptor);

    /* Both unions number their members alike. */
    out->response_case =
        (Etcdserverpb__ResponseOp__ResponseCase)op->request_case;
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
        out->response_range = execute_range(x, op->request_range);
    else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
        out->response_put = execute_put(x, op->request_put);
    else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
        out->response_txn = execute_txn(x, op->request_txn);
    else
        out->response_delete_range =
            execute_delete(x, op->request_delete_range);
    return out;
}

struct model_result model_execute(const Etcdserverpb__RequestOp *request,
                                  int64_t rev)
{
    struct execution x = {.rev = rev,
                          .result = {.changes.keys = changelog_at(rev)->keys,
                                     .oldest_rev = INT64_MAX}};
    Etcdserverpb__ResponseOp *response = execute(&x, request);

    if (!x.result.lacks_key && !x.result.lacks_lease && !x.result.reads_future)
        x.result.response = response;
    return x.result;
}
