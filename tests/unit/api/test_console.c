/* The console's pure parts: who is let in, ranges of keys, texts of answers,
 * seconds of revisions, sums of changes. */
#include "api/console/guard.h"
#include "api/console/json_out.h"
#include "api/console/spans.h"
#include "api/console/sum.h"
#include "api/console/times.h"
#include "chorad/base/mem.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct bytes text(const char *s)
{
    return bytes_of(s, strlen(s));
}

/* ---- guard ---------------------------------------------------------------- */

static void test_hosts(void **state)
{
    static const char *const extra[] = {"console.example"};
    static const struct {
        const char *host;
        bool known;
    } cases[] = {
        {"127.0.0.1", true},
        {"127.0.0.1:8080", true},
        {"[::1]:8080", true},
        {"[::1]", true},
        {"localhost:1", true},
        {"LocalHost", true},
        {"Console.Example:8080", true},
        {"m1.cluster:8080", true},
        {"", false},
        {":8080", false},
        {"localhost.", false},
        {"localhost:8080x", false},
        {"localhost:8080:1", false},
        {"[::1", false},
        {"[::1]x", false},
        {"[]", false},
        {"evil.example", false},
        {"127.0.0.1.evil.example", false},
        {"x.console.example", false},
    };
    struct url_list urls = {0};
    struct errmsg msg;
    const struct url_list *lists[] = {&urls, NULL};
    struct guard_names names = {lists, extra, 1};

    (void)state;
    assert_int_equal(urls_parse(&urls, "http://m1.cluster:2379", &msg), 0);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        if (guard_knows_host(cases[i].host, &names) != cases[i].known)
            fail_msg("host \"%s\"", cases[i].host);
    urls_close(&urls);
}

static void test_reads(void **state)
{
    (void)state;
    assert_true(guard_only_reads("/v3/kv/range"));
    assert_true(guard_only_reads("/v3/watch"));
    assert_true(guard_only_reads("/v3/auth/authenticate"));
    assert_false(guard_only_reads("/v3/kv/range/"));
    assert_false(guard_only_reads("/v3/kv/put"));
    assert_false(guard_only_reads("/v3/kv/txn"));
    assert_false(guard_only_reads("/v3beta/kv/range"));
    assert_false(guard_only_reads("/v3/"));
    assert_false(guard_only_reads(""));
}

/* ---- spans ---------------------------------------------------------------- */

/* The keys a..z that the set has, with ends as letters; "" is behind all. */
static void check_letters(const struct spans *spans, const char *want)
{
    char got[27] = "";
    size_t n = 0;

    for (char c = 'a'; c <= 'z'; c++)
        if (spans_have(spans, bytes_of(&c, 1)))
            got[n++] = c;
    assert_string_equal(got, want);
}

static void test_spans(void **state)
{
    struct spans spans = {0};
    struct span piece;

    (void)state;
    spans_settle(&spans);
    check_letters(&spans, "");
    spans_add(&spans, text("x"), text(""));
    spans_add(&spans, text("b"), text("d"));
    spans_add(&spans, text("q"), text("p"));
    spans_add(&spans, text("h"), text("j"));
    spans_add(&spans, text("d"), text("e"));
    spans_add(&spans, text("b"), text("c"));
    spans_add(&spans, text("z"), text("zz"));
    spans_settle(&spans);
    assert_int_equal(spans.n, 3);
    check_letters(&spans, "bcdhixyz");

    /* What lies in it, piece by piece. */
    assert_true(spans_cut(&spans, (struct span){text("c"), text("i")}, &piece));
    assert_int_equal(bytes_cmp(piece.begin, text("c")), 0);
    assert_int_equal(bytes_cmp(piece.end, text("e")), 0);
    assert_true(spans_cut(&spans, (struct span){piece.end, text("i")}, &piece));
    assert_int_equal(bytes_cmp(piece.begin, text("h")), 0);
    assert_int_equal(bytes_cmp(piece.end, text("i")), 0);
    assert_false(
        spans_cut(&spans, (struct span){text("k"), text("x")}, &piece));
    assert_true(spans_cut(&spans, (struct span){text("k"), text("")}, &piece));
    assert_int_equal(piece.end.len, 0);
    spans_close(&spans);
}

static void test_prefixes(void **state)
{
    struct arena arena = {0};
    struct span span = span_of_prefix(&arena, text("a\xff\xff"));

    (void)state;
    assert_int_equal(bytes_cmp(span.end, text("b")), 0);
    assert_true(span_has(span, text("a\xff\xff")));
    assert_false(span_has(span, text("a\xff")));
    assert_int_equal(span_of_prefix(&arena, text("\xff")).end.len, 0);
    span = span_of_key(&arena, text("a"));
    assert_true(span_has(span, text("a")));
    assert_false(span_has(span, bytes_of("a\0", 2)));
    assert_true(span_covers((struct span){text("a"), text("")}, span));
    assert_false(span_covers(span, (struct span){text("a"), text("")}));
    arena_close(&arena);
}

/* ---- say ------------------------------------------------------------------ */

/* The object is given back. */
static void check_json(struct json_object *object, const char *want)
{
    struct buf out = {0};

    json_out_json(&out, object);
    buf_append(&out, "", 1);
    assert_string_equal((const char *)out.data, want);
    buf_close(&out);
    json_object_put(object);
}

static void test_say(void **state)
{
    struct json_object *object = json_object_new_object();

    (void)state;
    json_out_bytes(object, "k", "k64", text("/a\"<\n"));
    json_out_bytes(object, "l", "l64", text("\xff"));
    json_out_id(object, "id", UINT64_MAX);
    check_json(object, "{\"k\":\"/a\\\"<\\n\",\"l64\":\"/w==\","
                       "\"id\":\"18446744073709551615\"}");

    /* No character is cut, and bytes that are none don't matter. */
    object = json_object_new_object();
    json_out_piece(object, text("a\xc3\xa9z"), 2);
    check_json(object, "{\"v\":\"a\"}");
    for (size_t max = 2; max <= 4; max++) {
        object = json_object_new_object();
        json_out_piece(object, text("a\xf0\x9f\x98\x80z"), max);
        check_json(object, "{\"v\":\"a\"}");
    }
    object = json_object_new_object();
    json_out_piece(object, text("\x80\x80\x80\x80\x80"), 4);
    check_json(object, "{\"v64\":\"gICAgA==\"}");
}

static void test_say_numbers(void **state)
{
    static const float numbers[] = {0, 1.5f, 0.0004f, 99.9999f, NAN, 1234.6f};
    struct json_object *object = json_object_new_object();

    (void)state;
    json_out_numbers(object, "none", numbers, 0);
    json_out_numbers(object, "some", numbers, 6);
    check_json(object, "{\"none\":[],\"some\":[0,1.500,0,100,null,1235]}");
}

/* As etcd's requests have them. */
static void test_say_spans(void **state)
{
    struct json_object *object = json_object_new_object();

    (void)state;
    json_out_span(object, (struct span){text("a"), bytes_of("a\0", 2)});
    check_json(object, "{\"k\":\"a\"}");
    object = json_object_new_object();
    json_out_span(object, (struct span){text("a"), text("b")});
    check_json(object, "{\"k\":\"a\",\"end\":\"b\"}");
    object = json_object_new_object();
    json_out_span(object, (struct span){text("a"), text("")});
    check_json(object, "{\"k\":\"a\",\"end\":\"\\u0000\"}");
}

/* ---- times ---------------------------------------------------------------- */

static void check_rev(struct times *times, int64_t rev, int64_t want_ms)
{
    int64_t ms = -1;

    if (!times_of_rev(times, rev, &ms))
        ms = -1;
    assert_int_equal(ms, want_ms);
}

static void test_times(void **state)
{
    struct times *times = times_new(1000000, 5);
    int64_t rev;

    (void)state;
    times_add(times, 1, 7);
    times_add(times, 1, 8);
    times_add(times, 4, 9);
    check_rev(times, 5, -1);
    check_rev(times, 6, 1001000);
    check_rev(times, 7, 1001000);
    /* It came behind the note of second 1. */
    check_rev(times, 8, 1002000);
    check_rev(times, 10, -1);
    assert_false(times_rev_at(times, 999999, &rev));
    assert_true(times_rev_at(times, 1001500, &rev));
    assert_int_equal(rev, 7);
    assert_true(times_rev_at(times, 9000000, &rev));
    assert_int_equal(rev, 9);

    /* Two days later only the last one is known. */
    for (uint64_t s = 5; s < 2 * TIMES_SECONDS; s++)
        times_add(times, s, (int64_t)s * 10);
    check_rev(times, 10 * (TIMES_SECONDS - 1), -1);
    check_rev(times, 10 * TIMES_SECONDS + 1,
              1000000 + 1000 * (INT64_C(1) + TIMES_SECONDS));
    times_add(times, 10 * TIMES_SECONDS, 0);
    times_free(times);
}

/* ---- sums ----------------------------------------------------------------- */

static void test_sums(void **state)
{
    struct sum *sum = mem_zalloc(sizeof(*sum));
    struct json_object *line = json_object_new_object();
    char key[16];

    (void)state;
    sum_add(sum, text("a"), 3, false);
    sum_add(sum, text("b"), 4, false);
    sum_add(sum, text("a"), 5, true);
    sum_json_out(sum, line);
    check_json(line, "{\"from\":3,\"to\":5,\"puts\":2,\"deletes\":1,\"keys\":"
                     "[{\"k\":\"b\",\"mod\":4},"
                     "{\"k\":\"a\",\"mod\":5,\"deleted\":true}]}");
    assert_int_equal(sum->from, 0);

    /* The newest stay. */
    for (int i = 0; i < 3 * SUM_KEYS; i++) {
        (void)snprintf(key, sizeof(key), "%d", i);
        sum_add(sum, text(key), 10 + i, false);
    }
    assert_int_equal(sum->n, SUM_KEYS);
    assert_int_equal(sum->puts, 3 * SUM_KEYS);
    for (size_t i = 0; i < sum->n; i++)
        assert_true(sum->keys[i].mod >= 10 + 2 * SUM_KEYS);

    /* So do they where they are long. */
    for (int i = 0; i < 10; i++) {
        char long_key[SUM_KEY_MAX];

        memset(long_key, 'a' + i, sizeof(long_key));
        sum_add(sum, bytes_of(long_key, sizeof(long_key)), 1000 + i, false);
    }
    assert_int_equal(sum->n, SUM_BYTES / SUM_KEY_MAX);
    for (size_t i = 0; i < sum->n; i++)
        assert_true(sum->keys[i].mod >= 1006);
    sum_clear(sum);
    free(sum);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_hosts),       cmocka_unit_test(test_reads),
        cmocka_unit_test(test_spans),       cmocka_unit_test(test_prefixes),
        cmocka_unit_test(test_say),         cmocka_unit_test(test_say_spans),
        cmocka_unit_test(test_say_numbers), cmocka_unit_test(test_times),
        cmocka_unit_test(test_sums),
    };

    return cmocka_run_group_tests_name("console", tests, NULL, NULL);
}
