/* The decoders of hot requests read what protobuf-c reads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "chorad/apply.h"
#include "chorad/base/clock.h"
#include "chorad/codec.h"
#include <stdlib.h>
#include <string.h>

#define ROUNDS 20000

static void same_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    assert_int_equal(a.len, b.len);
    if (a.len > 0)
        assert_memory_equal(a.data, b.data, a.len);
}

static int64_t any_number(struct prng *prng)
{
    static const int64_t numbers[] = {0, 1, -1, 127, 128, INT64_MAX, INT64_MIN};
    uint64_t pick = prng_below(prng, 10);

    return pick < 7 ? numbers[pick] : (int64_t)prng_next(prng);
}

static ProtobufCBinaryData any_bytes(struct prng *prng, uint8_t room[300])
{
    size_t len =
        prng_below(prng, 3) == 0 ? prng_below(prng, 300) : prng_below(prng, 4);

    for (size_t i = 0; i < len; i++)
        room[i] = (uint8_t)prng_next(prng);
    return (ProtobufCBinaryData){len, room};
}

static void make_put(struct prng *prng, struct buf *out)
{
    Etcdserverpb__PutRequest req = ETCDSERVERPB__PUT_REQUEST__INIT;
    uint8_t key[300];
    uint8_t value[300];

    req.key = any_bytes(prng, key);
    req.value = any_bytes(prng, value);
    req.lease = any_number(prng);
    req.prev_kv = (protobuf_c_boolean)prng_below(prng, 2);
    req.ignore_value = (protobuf_c_boolean)prng_below(prng, 2);
    req.ignore_lease = (protobuf_c_boolean)prng_below(prng, 2);
    codec_pack(out, &req.base);
}

static void compare_put(struct bytes data)
{
    struct arena arena = {0};
    Etcdserverpb__PutRequest got;
    Etcdserverpb__PutRequest *want = (Etcdserverpb__PutRequest *)codec_unpack(
        &etcdserverpb__put_request__descriptor, &arena, data);
    int err = request_read_put(data, &got);

    assert_non_null(want);
    assert_int_equal(err, 0);
    same_bytes(got.key, want->key);
    same_bytes(got.value, want->value);
    assert_int_equal(got.lease, want->lease);
    assert_int_equal(got.prev_kv, want->prev_kv);
    assert_int_equal(got.ignore_value, want->ignore_value);
    assert_int_equal(got.ignore_lease, want->ignore_lease);
    arena_close(&arena);
}

static void test_put(void **state)
{
    struct prng prng = {1};
    struct buf out = {0};

    (void)state;
    for (int i = 0; i < ROUNDS; i++) {
        out.len = 0;
        make_put(&prng, &out);
        compare_put(bytes_of(out.data, out.len));
        /* Twice the same message: the last of each field counts. */
        make_put(&prng, &out);
        compare_put(bytes_of(out.data, out.len));
    }
    buf_close(&out);
}

static void make_range(struct prng *prng, struct buf *out)
{
    Etcdserverpb__RangeRequest req = ETCDSERVERPB__RANGE_REQUEST__INIT;
    uint8_t key[300];
    uint8_t end[300];

    req.key = any_bytes(prng, key);
    req.range_end = any_bytes(prng, end);
    req.limit = any_number(prng);
    req.revision = any_number(prng);
    req.sort_order = (Etcdserverpb__RangeRequest__SortOrder)prng_below(prng, 5);
    req.sort_target =
        (Etcdserverpb__RangeRequest__SortTarget)prng_below(prng, 7);
    req.serializable = (protobuf_c_boolean)prng_below(prng, 2);
    req.keys_only = (protobuf_c_boolean)prng_below(prng, 2);
    req.count_only = (protobuf_c_boolean)prng_below(prng, 2);
    req.min_mod_revision = any_number(prng);
    req.max_mod_revision = any_number(prng);
    req.min_create_revision = any_number(prng);
    req.max_create_revision = any_number(prng);
    codec_pack(out, &req.base);
}

static void compare_range(struct bytes data)
{
    struct arena arena = {0};
    Etcdserverpb__RangeRequest got;
    Etcdserverpb__RangeRequest *want =
        (Etcdserverpb__RangeRequest *)codec_unpack(
            &etcdserverpb__range_request__descriptor, &arena, data);
    int err = request_read_range(data, &got);

    assert_non_null(want);
    assert_int_equal(err, 0);
    same_bytes(got.key, want->key);
    same_bytes(got.range_end, want->range_end);
    assert_int_equal(got.limit, want->limit);
    assert_int_equal(got.revision, want->revision);
    assert_int_equal(got.sort_order, want->sort_order);
    assert_int_equal(got.sort_target, want->sort_target);
    assert_int_equal(got.serializable, want->serializable);
    assert_int_equal(got.keys_only, want->keys_only);
    assert_int_equal(got.count_only, want->count_only);
    assert_int_equal(got.min_mod_revision, want->min_mod_revision);
    assert_int_equal(got.max_mod_revision, want->max_mod_revision);
    assert_int_equal(got.min_create_revision, want->min_create_revision);
    assert_int_equal(got.max_create_revision, want->max_create_revision);
    arena_close(&arena);
}

static void test_range(void **state)
{
    struct prng prng = {2};
    struct buf out = {0};

    (void)state;
    for (int i = 0; i < ROUNDS; i++) {
        out.len = 0;
        make_range(&prng, &out);
        compare_range(bytes_of(out.data, out.len));
    }
    buf_close(&out);
}

static void check_inside(ProtobufCBinaryData part, struct bytes whole)
{
    assert_true(part.len == 0 ||
                (part.data >= whole.data &&
                 part.data + part.len <= whole.data + whole.len));
}

static void check_damaged(struct bytes data)
{
    Etcdserverpb__PutRequest put;
    Etcdserverpb__RangeRequest range;
    int err = request_read_put(data, &put);

    assert_true(err == 0 || err == ERR_MALFORMED);
    check_inside(put.key, data);
    check_inside(put.value, data);
    assert_int_equal(request_read_range(data, &range), err);
    check_inside(range.key, data);
    check_inside(range.range_end, data);
}

/* Nothing is read behind the end of flipped and cut requests (sanitizers
 * look). protobuf-c is no measure here: it takes bytes that others refuse. */
static void test_damaged(void **state)
{
    struct prng prng = {3};
    struct buf out = {0};

    (void)state;
    for (int i = 0; i < ROUNDS; i++) {
        uint8_t *exact;
        size_t len;

        out.len = 0;
        if (i % 2 == 0)
            make_put(&prng, &out);
        else
            make_range(&prng, &out);
        if (out.len == 0)
            continue;
        out.data[prng_below(&prng, out.len)] ^=
            (uint8_t)(1 << prng_below(&prng, 8));
        len = prng_below(&prng, 2) == 0 ? out.len : prng_below(&prng, out.len);
        exact = mem_alloc(len + 1);
        memcpy(exact, out.data, len);
        check_damaged(bytes_of(exact, len));
        free(exact);
    }
    buf_close(&out);
}

static void test_malformed(void **state)
{
    static const uint8_t cut[] = {0x0a, 5, 'a'};
    static const uint8_t group[] = {0x0b};
    static const uint8_t zero_field[] = {0x02, 0};
    /* A key as a number: another wire type, so an unknown field. */
    static const uint8_t number_key[] = {0x08, 7, 0x12, 1, 'v'};
    Etcdserverpb__PutRequest put;
    Etcdserverpb__RangeRequest range;

    (void)state;
    assert_int_equal(request_read_put(bytes_of(cut, sizeof(cut)), &put),
                     ERR_MALFORMED);
    assert_int_equal(request_read_range(bytes_of(group, sizeof(group)), &range),
                     ERR_MALFORMED);
    assert_int_equal(
        request_read_put(bytes_of(zero_field, sizeof(zero_field)), &put),
        ERR_MALFORMED);
    assert_int_equal(
        request_read_put(bytes_of(number_key, sizeof(number_key)), &put), 0);
    assert_int_equal(put.key.len, 0);
    assert_int_equal(put.value.len, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_put),
        cmocka_unit_test(test_range),
        cmocka_unit_test(test_damaged),
        cmocka_unit_test(test_malformed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
