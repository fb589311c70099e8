/* Models a range: selects, filters, sorts and limits the keys, in that order. */
#include "model.h"

#include <stdlib.h>

static bool is_within(int64_t value, int64_t min, int64_t max)
{
    return value >= min && (max == 0 || value <= max);
}

static bool passes_filters(const Etcdserverpb__RangeRequest *req,
                           const Mvccpb__KeyValue *kv)
{
    return is_within(kv->mod_revision, req->min_mod_revision,
                     req->max_mod_revision) &&
           is_within(kv->create_revision, req->min_create_revision,
                     req->max_create_revision);
}

static int64_t compare_targets(const Etcdserverpb__RangeRequest *req,
                               const Mvccpb__KeyValue *a,
                               const Mvccpb__KeyValue *b)
{
    switch (req->sort_target) {
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VERSION:
        return a->version - b->version;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__CREATE:
        return a->create_revision - b->create_revision;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD:
        return a->mod_revision - b->mod_revision;
    case ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__VALUE:
        return message_compare(a->value, b->value);
    default:
        return message_compare(a->key, b->key);
    }
}

/* etcd leaves the order of ties open; chorad uses the key order. */
static int compare_kvs(const void *pa, const void *pb, void *arg)
{
    const Etcdserverpb__RangeRequest *req = arg;
    const Mvccpb__KeyValue *a = *(Mvccpb__KeyValue *const *)pa;
    const Mvccpb__KeyValue *b = *(Mvccpb__KeyValue *const *)pb;
    int64_t order = compare_targets(req, a, b);

    if (order == 0)
        return message_compare(a->key, b->key);
    if (req->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND)
        order = -order;
    return order < 0 ? -1 : 1;
}

static Mvccpb__KeyValue *without_value(const Mvccpb__KeyValue *kv)
{
    Mvccpb__KeyValue *copy = arena_dup(&message_arena, kv, sizeof(*kv));

    copy->value = (ProtobufCBinaryData){0};
    return copy;
}

Etcdserverpb__RangeResponse *model_range(const Etcdserverpb__RangeRequest *req,
                                         struct keyspace keys)
{
    Etcdserverpb__RangeResponse *out =
        message_new(&etcdserverpb__range_response__descriptor);

    for (size_t i = 0; i < keys.n; i++) {
        if (!message_in_range(keys.kvs[i]->key, req->key, req->range_end))
            continue;
        out->count++;
        if (!req->count_only && passes_filters(req, keys.kvs[i]))
            MESSAGE_APPEND(out, kvs, keys.kvs[i]);
    }
    if (out->n_kvs > 1)
        qsort_r(out->kvs, out->n_kvs, sizeof(*out->kvs), compare_kvs,
                (void *)req);
    out->more = req->limit > 0 && out->n_kvs > (size_t)req->limit;
    if (out->more)
        out->n_kvs = (size_t)req->limit;
    for (size_t i = 0; req->keys_only && i < out->n_kvs; i++)
        out->kvs[i] = without_value(out->kvs[i]);
    return out;
}
