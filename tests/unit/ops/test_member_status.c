/* Tests the codec of /chorad/status against responses of released builds. Each file in
 * released_status is the response of a running member of the commit in its name. */
#include "chorad/member_status.h"

#include "chorad/base/err.h"
#include "chorad/base/file.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define RELEASED "tests/unit/ops/released_status/"

static struct member_status status;

/* An object may gain fields. */
static bool has_all_of(struct json_object *value, struct json_object *sent)
{
    struct json_object_iter field;

    if (!json_object_is_type(sent, json_type_object))
        return json_object_equal(value, sent);
    json_object_object_foreachC(sent, field)
    {
        if (!json_object_equal(field.val,
                               json_object_object_get(value, field.key)))
            return false;
    }
    return true;
}

/* Decodes into `status`, and checks that encoding it gives a released member every field
 * of `text` again, with the same type and value. */
static void decode_and_compare(struct bytes text)
{
    struct json_object *sent = json_read(text, json_type_object);
    struct json_object *again;
    struct buf out = {0};
    struct json_object_iter field;

    assert_int_equal(member_status_decode(text, &status), 0);
    member_status_encode(&status, &out);
    assert_memory_equal(out.data, "{\"server\"", 9);
    again = json_read_strict(bytes_of(out.data, out.len));
    json_object_object_foreachC(sent, field)
    {
        if (!has_all_of(json_object_object_get(again, field.key), field.val))
            fail_msg("\"%s\" differs in %.*s", field.key, (int)out.len,
                     (char *)out.data);
    }
    json_object_put(again);
    json_object_put(sent);
    buf_close(&out);
}

static void decode_released(const char *path)
{
    struct buf text = {0};
    struct errmsg msg;

    assert_int_equal(file_read(path, MEMBER_STATUS_BYTES_MAX, &text, &msg), 0);
    decode_and_compare(bytes_of(text.data, text.len));
    buf_close(&text);
}

static int close_status(void **state)
{
    (void)state;
    member_status_close(&status);
    return 0;
}

static void reads_and_writes_36d8719(void **state)
{
    (void)state;
    decode_released(RELEASED "36d8719.json");
    assert_null(status.release);
    assert_string_equal(status.console_urls[0], "http://127.0.0.1:22381");
    assert_false(status.has_facts || status.has_backup || status.repairing);
    assert_true(isnan(status.facts[DOCTOR_QUOTA]));
    assert_int_equal(status.defrag, DEFRAG_NONE);
}

static void reads_and_writes_27240440(void **state)
{
    (void)state;
    decode_released(RELEASED "27240440.json");
    assert_string_equal(status.role, "leader");
    assert_int_equal(status.term, 2);
    assert_int_equal(status.applied, 16);
    assert_int_equal(status.db_size, 7602176);
    assert_int_equal(status.defrag, DEFRAG_WANTED);
    assert_true(status.facts[DOCTOR_OPEN_FDS] == 29);
    assert_true(status.has_backup);
    assert_int_equal(status.backup.history, 0x55dfc885509e48d7);
    assert_int_equal(status.backup.shipped_index, 16);
    assert_int_equal(status.backup.base_index, 7);
    assert_null(status.backup.error);
}

static void reads_and_writes_1726597b(void **state)
{
    (void)state;
    decode_released(RELEASED "1726597b.json");
    assert_string_equal(status.role, "leader");
    assert_true(status.has_facts && status.has_backup);
}

static void reads_and_writes_the_rare_states(void **state)
{
    decode_and_compare(
        bytes_of_string("{\"server\":\"chorad\",\"chorad\":\"0.2.0\",\"role\":"
                        "\"repairing\",\"repair_percent\":0}"));
    assert_true(status.repairing);
    close_status(state);
    decode_and_compare(bytes_of_string(
        "{\"server\":\"chorad\",\"defrag\":\"claimed\",\"peer_url_"
        "unregistered\":true,"
        "\"quota\":18446744073709551615,\"backup\":{\"state\":\"failing\","
        "\"history\":\"00000000000000a1\",\"history_term\":1,\"shipped_index\":"
        "2,"
        "\"lag_entries\":3,\"lag_ms\":4,\"base_index\":5,\"base_time\":6,"
        "\"verified_time\":7,"
        "\"gaps\":8,\"conflicts\":9,\"encrypted\":true,\"error\":\"a "
        "\\\"b\\\"\\n\"}}"));
    assert_int_equal(status.defrag, DEFRAG_CLAIMED);
    assert_string_equal(status.backup.error, "a \"b\"\n");
}

static void ignores_unknown_and_mistyped_fields(void **state)
{
    const char *text = "{\"server\":\"chorad\",\"later\":[1],\"role\":7,"
                       "\"term\":\"3\",\"applied\":-1,"
                       "\"defrag\":\"later\",\"facts\":{\"QUOTA\":1e999},"
                       "\"backup\":{\"shipped_index\":-5},"
                       "\"console_urls\":[1,\"a\",\"b\",\"c\",\"d\",\"e\","
                       "\"f\",\"g\",\"h\",\"i\"]}";

    (void)state;
    assert_int_equal(member_status_decode(bytes_of_string(text), &status), 0);
    assert_null(status.role);
    assert_int_equal(status.term + status.applied + status.backup.shipped_index,
                     0);
    assert_int_equal(status.defrag, DEFRAG_NONE);
    assert_true(isnan(status.facts[DOCTOR_QUOTA]));
    assert_string_equal(status.console_urls[MEMBER_STATUS_LIST_MAX - 1], "h");
    assert_null(status.console_urls[MEMBER_STATUS_LIST_MAX]);
}

static void refuses_other_responses(void **state)
{
    const char *const texts[] = {"", "404 page not found\n", "{\"term\":2}",
                                 "{\"server\":\"chorad\",\"term\":2"};

    (void)state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        assert_int_equal(
            member_status_decode(bytes_of_string(texts[i]), &status),
            ERR_MALFORMED);
        assert_int_equal(status.term, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(reads_and_writes_36d8719, close_status),
        cmocka_unit_test_teardown(reads_and_writes_27240440, close_status),
        cmocka_unit_test_teardown(reads_and_writes_1726597b, close_status),
        cmocka_unit_test_teardown(reads_and_writes_the_rare_states,
                                  close_status),
        cmocka_unit_test_teardown(ignores_unknown_and_mistyped_fields,
                                  close_status),
        cmocka_unit_test(refuses_other_responses),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
