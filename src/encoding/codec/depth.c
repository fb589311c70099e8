/* Measures the nesting depth of an encoded transaction and counts its
 * operations. Callers can then reject it before protobuf-c, which recurses at
 * each level, unpacks it. */
#include "chorad/codec.h"

#include "chorad/base/pb.h"

/* Field numbers of etcdserverpb (proto/rpc_kv.proto). */
enum {
    TXN_COMPARE = 1,
    TXN_SUCCESS = 2,
    TXN_FAILURE = 3,
    REQUEST_OP_TXN = 4,
};

static int txn_depth(struct bytes txn, int above);

static int op_depth(struct bytes op, int above)
{
    struct pb_reader r = {op.data, op.data + op.len};
    struct pb_field field;
    int deepest = above;
    int err;

    while ((err = pb_next(&r, &field)) > 0) {
        if (field.number != REQUEST_OP_TXN || field.wire != PB_LEN)
            continue;
        int depth = txn_depth(field.bytes, above);
        if (depth < 0)
            return depth;
        if (depth > deepest)
            deepest = depth;
    }
    return err < 0 ? err : deepest;
}

/* The recursion is bounded by CODEC_TXN_DEPTH_MAX, and each frame is small. */
static int txn_depth(struct bytes txn, int above)
{
    struct pb_reader r = {txn.data, txn.data + txn.len};
    struct pb_field field;
    int self = above + 1;
    int deepest = self;
    int err;

    if (self >= CODEC_TXN_DEPTH_MAX)
        return ERR_TOO_MANY_OPS;
    while ((err = pb_next(&r, &field)) > 0) {
        if ((field.number != TXN_SUCCESS && field.number != TXN_FAILURE) ||
            field.wire != PB_LEN)
            continue;
        int depth = op_depth(field.bytes, self);
        if (depth < 0)
            return depth;
        if (depth > deepest)
            deepest = depth;
    }
    return err < 0 ? err : deepest;
}

int codec_txn_depth(struct bytes txn)
{
    return txn_depth(txn, 0);
}

size_t codec_txn_ops(struct bytes txn)
{
    struct pb_reader r = {txn.data, txn.data + txn.len};
    struct pb_field field;
    size_t n = 0;

    while (pb_next(&r, &field) > 0) {
        struct pb_reader op = {field.bytes.data,
                               field.bytes.data + field.bytes.len};

        if (field.wire != PB_LEN || field.number < TXN_COMPARE ||
            field.number > TXN_FAILURE)
            continue;
        n++;
        if (field.number == TXN_COMPARE)
            continue;
        while (pb_next(&op, &field) > 0)
            if (field.number == REQUEST_OP_TXN && field.wire == PB_LEN)
                n += codec_txn_ops(field.bytes);
    }
    return n;
}
