/* Tests the JSON writer's separators, escapes and numbers. */
#include "chorad/base/json_writer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void writes_nested_values(void **state)
{
    struct buf out = {0};
    struct json_writer w = {&out, JSON_HTML_SAFE};

    (void)state;
    json_begin_array(&w, NULL);
    json_begin_object(&w, NULL);
    json_end_object(&w);
    json_begin_object(&w, NULL);
    json_write_strings(&w, "none", NULL);
    json_write_strings(&w, "a\"", (const char *const[]){"<", "\xff", NULL});
    json_write_null(&w, "b");
    json_end_object(&w);
    json_write_u64(&w, NULL, UINT64_MAX);
    json_write_i64(&w, NULL, -1);
    json_write_hex(&w, NULL, 0xab, 4);
    json_write_double(&w, NULL, 2);
    json_write_bool(&w, NULL, false);
    json_end_array(&w);
    buf_append(&out, "", 1);
    assert_string_equal(
        (char *)out.data,
        "[{},{\"none\":[],\"a\\\"\":[\"\\u003c\",\"\\ufffd\"],\"b\":null},"
        "18446744073709551615,-1,\"00ab\",2.0000000000000000e+00,false]");
    buf_close(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(writes_nested_values)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
