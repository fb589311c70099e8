/* The codec: nesting, and messages in an arena. */
#include "chorad/base/pb.h"
#include "chorad/codec.h"
#include "rpc.pb-c.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

/* A TxnRequest that holds another one, and so on. */
static struct buf nested(int levels)
{
    struct buf txn = {0};

    for (int i = 1; i < levels; i++) {
        struct buf op = {0};
        struct buf outer = {0};
        uint8_t *at = buf_reserve(&op, txn.len + 16);
        at = pb_put_len(at, 4, txn.len);
        op.len = (size_t)(at - op.data);
        buf_append(&op, txn.data, txn.len);
        at = buf_reserve(&outer, op.len + 16);
        at = pb_put_len(at, i % 2 ? 2 : 3, op.len);
        outer.len = (size_t)(at - outer.data);
        buf_append(&outer, op.data, op.len);
        buf_close(&op);
        buf_close(&txn);
        txn = outer;
    }
    return txn;
}

static void nesting_is_counted_and_bounded(void **state)
{
    static const int levels[] = {1, 2, 3, 100, CODEC_TXN_DEPTH_MAX - 1};

    (void)state;
    for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]); i++) {
        struct buf txn = nested(levels[i]);
        assert_int_equal(codec_txn_depth(bytes_of(txn.data, txn.len)),
                         levels[i]);
        buf_close(&txn);
    }
    struct buf deep = nested(CODEC_TXN_DEPTH_MAX);
    assert_int_equal(codec_txn_depth(bytes_of(deep.data, deep.len)),
                     ERR_TOO_MANY_OPS);
    buf_close(&deep);
}

static void operations_of_all_levels_are_counted(void **state)
{
    /* Three compares, an empty operation, and one that has a transaction with
     * two more. */
    static const uint8_t txn[] = {0x0a, 0, 0x0a, 0, 0x0a, 0, 0x1a, 0,
                                  0x12, 6, 0x22, 4, 0x12, 0, 0x1a, 0};
    struct buf deep = nested(40);

    (void)state;
    assert_int_equal(codec_txn_ops(bytes_of(txn, sizeof(txn))), 7);
    assert_int_equal(codec_txn_ops(bytes_of(deep.data, deep.len)), 39);
    buf_close(&deep);
}

static void the_deepest_that_passes_can_be_unpacked(void **state)
{
    struct arena arena = {0};
    struct buf txn = nested(CODEC_TXN_DEPTH_MAX - 1);

    (void)state;
    assert_non_null(codec_unpack(&etcdserverpb__txn_request__descriptor, &arena,
                                 bytes_of(txn.data, txn.len)));
    arena_close(&arena);
    buf_close(&txn);
}

static void broken_nesting_is_malformed(void **state)
{
    static const uint8_t cut[] = {0x12, 0x05, 0x22};

    (void)state;
    assert_int_equal(codec_txn_depth(bytes_of(cut, sizeof(cut))),
                     ERR_MALFORMED);
}

static void a_message_survives_the_way_there_and_back(void **state)
{
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct arena arena = {0};
    struct buf out = {0};
    Etcdserverpb__PutRequest *back;

    (void)state;
    put.key = (ProtobufCBinaryData){3, (uint8_t *)(uintptr_t) "key"};
    put.lease = -7;
    put.prev_kv = true;
    codec_pack(&out, &put.base);
    back = (void *)codec_unpack(&etcdserverpb__put_request__descriptor, &arena,
                                bytes_of(out.data, out.len));
    assert_non_null(back);
    assert_int_equal(back->key.len, 3);
    assert_memory_equal(back->key.data, "key", 3);
    assert_int_equal(back->lease, -7);
    assert_true(back->prev_kv);
    assert_null(codec_unpack(&etcdserverpb__put_request__descriptor, &arena,
                             bytes_of(out.data, out.len - 1)));
    arena_close(&arena);
    buf_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nesting_is_counted_and_bounded),
        cmocka_unit_test(operations_of_all_levels_are_counted),
        cmocka_unit_test(the_deepest_that_passes_can_be_unpacked),
        cmocka_unit_test(broken_nesting_is_malformed),
        cmocka_unit_test(a_message_survives_the_way_there_and_back),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
