/* Messages from JSON and to JSON. All forms and errors, as etcd's gateway has them, are
 * in tests/interop/protojson. */
#include "chorad/protojson.h"
#include "rpc.pb-c.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define TXN &etcdserverpb__txn_request__descriptor
#define WATCH &etcdserverpb__watch_request__descriptor
#define RANGE &etcdserverpb__range_request__descriptor
#define USER &etcdserverpb__auth_user_add_request__descriptor

static struct bytes text(const char *s)
{
    return bytes_of(s, strlen(s));
}

static void assert_text(const struct buf *got, const char *want)
{
    assert_int_equal(got->len, strlen(want));
    assert_memory_equal(got->data, want, got->len);
}

/* `want` is what etcd would write of the message that it reads `json` as. */
static void assert_read(const ProtobufCMessageDescriptor *type,
                        const char *json, const char *want)
{
    struct buf wire = {0};
    struct buf error = {0};
    struct buf out = {0};

    assert_int_equal(protojson_body_to_wire(type, text(json), &wire, &error),
                     0);
    assert_int_equal(
        protojson_from_wire(type, bytes_of(wire.data, wire.len), &out), 0);
    assert_text(&out, want);
    buf_close(&wire);
    buf_close(&error);
    buf_close(&out);
}

static void forms_that_are_taken(void **state)
{
    (void)state;
    assert_read(RANGE, "", "{}");
    assert_read(RANGE, " {} {\"limit\":1}", "{}");
    assert_read(RANGE, "{\"key\":\"-_8=\",\"rangeEnd\":\"+/8\"}",
                "{\"key\":\"+/8=\",\"range_end\":\"+/8=\"}");
    assert_read(RANGE, "{\"limit\":1e2,\"revision\":\"-1\",\"keysOnly\":true}",
                "{\"limit\":\"100\",\"revision\":\"-1\",\"keys_only\":true}");
    assert_read(RANGE, "{\"sort_order\":\"DESCEND\",\"sort_target\":9}",
                "{\"sort_order\":\"DESCEND\",\"sort_target\":9}");
    /* What isn't known, is null or zero isn't there. */
    assert_read(RANGE,
                "{\"sort_order\":\"SIDEWAYS\",\"limit\":null,\"revision\":0,"
                "\"key\":\"\",\"x\":{\"limit\":[1,{\"y\":null}]}}",
                "{}");
    assert_read(WATCH, "{\"create_request\":{\"filters\":[0,\"NODELETE\"]}}",
                "{\"create_request\":{\"filters\":[\"NOPUT\",\"NODELETE\"]}}");
    assert_read(WATCH, "{\"progress_request\":{}}",
                "{\"progress_request\":{}}");
    assert_read(USER, "{\"name\":\"\\u00e4\\ud83d\\ude00\\n\\u0001<\"}",
                "{\"name\":\"\xc3\xa4\xf0\x9f\x98\x80\\n\\u0001<\"}");
    /* A zero that was chosen isn't no choice. */
    assert_read(TXN, "{\"compare\":[{\"version\":0},{\"value\":\"\"}]}",
                "{\"compare\":[{\"version\":\"0\"},{\"value\":\"\"}]}");
}

static void assert_refused(const ProtobufCMessageDescriptor *type,
                           const char *json, const char *want)
{
    struct buf wire = {0};
    struct buf error = {0};

    buf_append(&wire, "x", 1);
    assert_int_equal(protojson_body_to_wire(type, text(json), &wire, &error),
                     ERR_INVALID);
    assert_text(&error, want);
    assert_text(&wire, "x");
    buf_close(&wire);
    buf_close(&error);
}

static void what_is_wrong(void **state)
{
    (void)state;
    assert_refused(RANGE, "foo",
                   "invalid character 'o' in literal false (expecting 'a')");
    assert_refused(RANGE, "{\"key\":5", "unexpected EOF");
    assert_refused(RANGE, "[1]",
                   "proto: syntax error (line 1:1): unexpected token [");
    assert_refused(RANGE,
                   "\n{\n  \"\xc3\xa4\":1, \"limit\":\"9223372036854775808\"}",
                   "proto: (line 2:18): invalid value for int64 field limit: "
                   "\"9223372036854775808\"");
    assert_refused(RANGE, "{\"range_end\":\"\",\"rangeEnd\":\"\"}",
                   "proto: (line 1:17): duplicate field \"rangeEnd\"");
    assert_refused(TXN,
                   "{\"success\":[{\"request_put\":{},\"request_txn\":{}}]}",
                   "proto: (line 1:31): error parsing \"request_txn\", oneof "
                   "etcdserverpb.RequestOp.request is already set");
    assert_refused(USER, "{\"name\":\"\xff\"}",
                   "proto: syntax error (line 1:9): invalid UTF-8 in string");
    assert_refused(USER, "{\"name\":\"\\ud800 12345\"}",
                   "proto: syntax error (line 1:9): invalid escape code "
                   "\" 12345\" in string");
    assert_refused(USER, "{\"name\":\"\\ud800>\xe2\x80\xa8 \xc3\xa4\"}",
                   "proto: syntax error (line 1:9): invalid escape code "
                   "\">\\u2028 \\xc3\" in string");
}

/* `open` so often, `middle`, and `close` as often. */
static void append_nested(struct buf *out, size_t times, const char *open,
                          const char *middle, const char *close)
{
    for (size_t i = 0; i < times; i++)
        buf_append(out, open, strlen(open));
    buf_append(out, middle, strlen(middle));
    for (size_t i = 0; i < times; i++)
        buf_append(out, close, strlen(close));
}

/* Arrays in a member that isn't known. */
static int read_arrays(size_t depth, struct buf *wire, struct buf *error)
{
    struct buf json = {0};
    int err;

    buf_append(&json, "{\"x\":", 5);
    append_nested(&json, depth, "[", "", "]");
    buf_append(&json, "}", 1);
    err = protojson_to_wire(TXN, bytes_of(json.data, json.len), wire, error);
    buf_close(&json);
    return err;
}

static void depth_is_bounded(void **state)
{
    struct buf json = {0};
    struct buf wire = {0};
    struct buf error = {0};
    struct buf again = {0};

    (void)state;
    assert_int_equal(read_arrays(PROTOJSON_DEPTH_MAX - 1, &wire, &error), 0);
    assert_int_equal(read_arrays(PROTOJSON_DEPTH_MAX, &wire, &error),
                     ERR_INVALID);
    assert_text(&error, "invalid character '[' exceeded max depth");
    /* Each has two objects and an array. */
    append_nested(&json, PROTOJSON_DEPTH_MAX / 3,
                  "{\"success\":[{\"request_txn\":", "{}", "}]}");
    assert_int_equal(
        protojson_to_wire(TXN, bytes_of(json.data, json.len), &wire, &error),
        0);
    assert_int_equal(
        protojson_from_wire(TXN, bytes_of(wire.data, wire.len), &again), 0);
    assert_int_equal(bytes_cmp(bytes_of(json.data, json.len),
                               bytes_of(again.data, again.len)),
                     0);
    buf_close(&json);
    buf_close(&wire);
    buf_close(&error);
    buf_close(&again);
}

/* Read in no more time than others take. */
static void values_are_bounded(void **state)
{
    struct buf json = {0};
    struct buf wire = {0};
    struct buf error = {0};

    (void)state;
    buf_append(&json, "{\"success\":[{}", 14);
    append_nested(&json, PROTOJSON_VALUES_MAX - 2, "", "", ",{}");
    buf_append(&json, "]}", 2);
    assert_int_equal(
        protojson_to_wire(TXN, bytes_of(json.data, json.len), &wire, &error),
        0);
    assert_int_equal(wire.len, 2 * (PROTOJSON_VALUES_MAX - 1));
    json.len -= 2;
    buf_append(&json, ",{}]}", 5);
    assert_int_equal(
        protojson_to_wire(TXN, bytes_of(json.data, json.len), &wire, &error),
        ERR_INVALID);
    assert_int_equal(wire.len, 2 * (PROTOJSON_VALUES_MAX - 1));
    assert_text(&error,
                "etcdserver: too many operations in txn request: the JSON "
                "request exceeds the limit of 131072 values (object members "
                "and array elements), which --max-txn-ops does not raise; "
                "split the request, or use gRPC");
    buf_close(&json);
    buf_close(&wire);
    buf_close(&error);
}

static void a_stream_of_values(void **state)
{
    static const char in[] = " {\"a\":\"}\\\"\"}\n[{},1]12 true\"x\"-0.5e+7";
    static const size_t ends[] = {12, 19, 21, 26, 29};
    struct protojson_scan scan = {0};
    struct errmsg msg;
    size_t found = 0;
    size_t used;

    (void)state;
    for (size_t i = 0; i < strlen(in); i += used) {
        enum protojson_found what =
            protojson_scan(&scan, bytes_of(in + i, 1), &used, &msg);

        assert_int_not_equal(what, PROTOJSON_BAD);
        if (what == PROTOJSON_VALUE)
            assert_int_equal(i + used, ends[found++]);
    }
    assert_int_equal(found, 5);
    assert_int_equal(protojson_scan_end(&scan, &msg), PROTOJSON_VALUE);
    scan = (struct protojson_scan){0};
    assert_int_equal(protojson_scan(&scan, text(" [1,}"), &used, &msg),
                     PROTOJSON_BAD);
    assert_string_equal(msg.text,
                        "invalid character '}' looking for beginning of value");
}

static void wire_bytes_in_parts(void **state)
{
    static const char wire[] = "\x0a\x02\x18\x05"     /* header */
                               "\x12\x03\x0a\x01\x61" /* kvs */
                               "\x12\x03\x0a\x01\x62"
                               "\x20\x82\x01"; /* count */
    struct protojson_writer writer;
    struct buf json = {0};

    (void)state;
    for (size_t size = 1; size < sizeof(wire); size++) {
        json.len = 0;
        protojson_begin(&writer, &etcdserverpb__range_response__descriptor,
                        &json);
        for (size_t at = 0; at < sizeof(wire) - 1; at += size) {
            size_t left = sizeof(wire) - 1 - at;
            struct bytes part = bytes_of(wire + at, left < size ? left : size);
            assert_int_equal(protojson_write(&writer, part, &json), 0);
        }
        assert_int_equal(protojson_end(&writer, &json), 0);
        protojson_close(&writer);
        assert_text(&json, "{\"header\":{\"revision\":\"5\"},\"kvs\":[{\"key\":"
                           "\"YQ==\"},{\"key\":\"Yg==\"}],\"count\":\"130\"}");
    }
    buf_close(&json);
}

static void a_nested_message_is_not_buffered(void **state)
{
    /* responses { response_range { kvs { key: "a" } kvs { key: "b" } } } */
    static const char wire[] = "\x1a\x0c\x0a\x0a"
                               "\x12\x03\x0a\x01\x61"
                               "\x12\x03\x0a\x01\x62";
    struct protojson_writer writer;
    struct buf json = {0};

    (void)state;
    protojson_begin(&writer, &etcdserverpb__txn_response__descriptor, &json);
    assert_int_equal(protojson_write(&writer, bytes_of(wire, 10), &json), 0);
    assert_text(
        &json,
        "{\"responses\":[{\"response_range\":{\"kvs\":[{\"key\":\"YQ==\"}");
    json.len = 0;
    assert_int_equal(protojson_write(&writer, bytes_of(wire + 10, 4), &json),
                     0);
    assert_int_equal(protojson_end(&writer, &json), 0);
    assert_text(&json, ",{\"key\":\"Yg==\"}]}}]}");
    protojson_close(&writer);
    buf_close(&json);
}

static void wire_bytes_that_are_none(void **state)
{
    static const struct {
        const char *wire;
        size_t len;
    } bad[] = {
        {"\x0a", 1},             /* no length */
        {"\x0a\x02\x61", 3},     /* too short */
        {"\x20\x01\x18\x01", 4}, /* out of order */
        {"\x18\x01\x18\x01", 4}, /* twice */
        {"\x18", 1},             /* no number */
        {"\x1a\x01\x61", 3},     /* bytes where a number is */
        {"\x0b", 1},             /* a group */
    };
    struct buf json = {0};

    (void)state;
    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        assert_int_equal(protojson_from_wire(
                             RANGE, bytes_of(bad[i].wire, bad[i].len), &json),
                         ERR_MALFORMED);
        assert_int_equal(json.len, 0);
    }
    assert_int_equal(protojson_text(bytes_of("a\xc3", 2), &json),
                     ERR_MALFORMED);
    assert_int_equal(json.len, 0);
    buf_close(&json);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forms_that_are_taken),
        cmocka_unit_test(what_is_wrong),
        cmocka_unit_test(depth_is_bounded),
        cmocka_unit_test(values_are_bounded),
        cmocka_unit_test(a_stream_of_values),
        cmocka_unit_test(wire_bytes_in_parts),
        cmocka_unit_test(a_nested_message_is_not_buffered),
        cmocka_unit_test(wire_bytes_that_are_none),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
