/* Builds the transactions of locks and elections and interprets their
 * results. */
#include "txn.h"

#include "chorad/base/pb.h"
#include "chorad/codec.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void lock_range(struct arena *arena, struct bytes name, struct bytes *prefix,
                struct bytes *end)
{
    uint8_t *from = arena_alloc(arena, name.len + 1);
    uint8_t *to = arena_alloc(arena, name.len + 1);

    if (name.len > 0) {
        memcpy(from, name.data, name.len);
        memcpy(to, name.data, name.len);
    }
    from[name.len] = '/';
    /* This is the smallest key after all keys with the prefix. */
    to[name.len] = '/' + 1;
    *prefix = bytes_of(from, name.len + 1);
    *end = bytes_of(to, name.len + 1);
}

/* Formats the lease id as Go formats an int64 in hexadecimal, with a sign.
 * Programs that use etcd's lock recipes expect the same keys. */
struct bytes lock_key(struct arena *arena, struct bytes prefix, int64_t lease)
{
    uint64_t magnitude = lease < 0 ? 0 - (uint64_t)lease : (uint64_t)lease;
    char hex[24];
    int n = snprintf(hex, sizeof(hex), "%s%" PRIx64, lease < 0 ? "-" : "",
                     magnitude);
    uint8_t *key = arena_alloc(arena, prefix.len + (size_t)n);

    memcpy(key, prefix.data, prefix.len);
    memcpy(key + prefix.len, hex, (size_t)n);
    return bytes_of(key, prefix.len + (size_t)n);
}

/* ---- requests ---- */

/* A transaction that runs one operation if the key has a given create revision,
 * and at most one otherwise. A missing key has create revision 0. */
struct choice {
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__Compare compare;
    Etcdserverpb__Compare *compares[1];
    Etcdserverpb__RequestOp then;
    Etcdserverpb__RequestOp *thens[1];
    Etcdserverpb__RequestOp otherwise;
    Etcdserverpb__RequestOp *otherwises[1];
};

static struct choice *new_choice(struct arena *arena, struct bytes key,
                                 int64_t rev)
{
    struct choice *c = arena_alloc(arena, sizeof(*c));

    etcdserverpb__txn_request__init(&c->txn);
    etcdserverpb__compare__init(&c->compare);
    etcdserverpb__request_op__init(&c->then);
    etcdserverpb__request_op__init(&c->otherwise);
    c->compare.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    c->compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    c->compare.key = lock_binary(key);
    c->compare.target_union_case =
        ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    c->compare.create_revision = rev;
    c->compares[0] = &c->compare;
    c->thens[0] = &c->then;
    c->otherwises[0] = &c->otherwise;
    c->txn.n_compare = 1;
    c->txn.compare = c->compares;
    c->txn.n_success = 1;
    c->txn.success = c->thens;
    c->txn.failure = c->otherwises;
    return c;
}

static void set_put(struct arena *arena, Etcdserverpb__RequestOp *op,
                    struct bytes key, struct bytes value, int64_t lease)
{
    Etcdserverpb__PutRequest *put = arena_alloc(arena, sizeof(*put));

    etcdserverpb__put_request__init(put);
    put->key = lock_binary(key);
    put->value = lock_binary(value);
    put->lease = lease;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
}

/* An existing key comes from an earlier call with the same lease. A client that
 * retries after a lost response thus keeps its position in the queue. */
Etcdserverpb__TxnRequest *lock_txn_claim(struct arena *arena, struct bytes key,
                                         struct bytes value, int64_t lease)
{
    struct choice *c = new_choice(arena, key, 0);
    Etcdserverpb__RangeRequest *range = arena_alloc(arena, sizeof(*range));

    set_put(arena, &c->then, key, value, lease);
    etcdserverpb__range_request__init(range);
    range->key = lock_binary(key);
    c->otherwise.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    c->otherwise.request_range = range;
    c->txn.n_failure = 1;
    return &c->txn;
}

Etcdserverpb__TxnRequest *lock_txn_change(struct arena *arena, struct bytes key,
                                          int64_t rev, struct bytes value,
                                          int64_t lease)
{
    struct choice *c = new_choice(arena, key, rev);

    set_put(arena, &c->then, key, value, lease);
    return &c->txn;
}

/* The compare on `rev` protects another caller's key of the same name, which
 * may have been created after this one was deleted. */
Etcdserverpb__TxnRequest *lock_txn_release(struct arena *arena,
                                           struct bytes key, int64_t rev)
{
    struct choice *c = new_choice(arena, key, rev);
    Etcdserverpb__DeleteRangeRequest *del = arena_alloc(arena, sizeof(*del));

    etcdserverpb__delete_range_request__init(del);
    del->key = lock_binary(key);
    c->then.request_case =
        ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    c->then.request_delete_range = del;
    return &c->txn;
}

/* ---- responses ---- */

static const Mvccpb__KeyValue *only_kv(const Etcdserverpb__TxnResponse *txn)
{
    const Etcdserverpb__ResponseOp *op;

    if (txn->n_responses != 1)
        return NULL;
    op = txn->responses[0];
    if (op->response_case !=
            ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE ||
        op->response_range->n_kvs != 1)
        return NULL;
    return op->response_range->kvs[0];
}

/* The response comes from this server, but is still validated. An unexpected
 * one fails only the call. */
int lock_read_claimed(struct arena *arena, struct bytes response,
                      struct lock_claimed *claimed)
{
    Etcdserverpb__TxnResponse *txn =
        (Etcdserverpb__TxnResponse *)(void *)codec_unpack(
            &etcdserverpb__txn_response__descriptor, arena, response);
    const Mvccpb__KeyValue *kv;

    if (txn == NULL || txn->header == NULL)
        return ERR_MALFORMED;
    *claimed = (struct lock_claimed){.header = txn->header,
                                     .created = txn->succeeded,
                                     .rev = txn->header->revision};
    if (txn->succeeded)
        return 0;
    kv = only_kv(txn);
    if (kv == NULL)
        return ERR_MALFORMED;
    claimed->rev = kv->create_revision;
    claimed->value = codec_bytes(kv->value);
    return 0;
}

/* etcdserverpb.TxnResponse.succeeded (proto/rpc_kv.proto). */
enum { TXN_SUCCEEDED = 2 };

/* Reads the field without unpacking the response. Proto3 omits a false
 * value. */
bool lock_txn_held(struct bytes response)
{
    struct pb_reader reader = {response.data, response.data + response.len};
    struct pb_field field;

    while (pb_next(&reader, &field) > 0)
        if (field.number == TXN_SUCCEEDED && field.wire == PB_VARINT)
            return field.value != 0;
    return false;
}
