/* Tests the decisions of undo, and the quoting of the keys that it prints. */
#include "chorad/base/key_prefix.h"
#include "chorad/base/quote.h"
#include "chorad/undo.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TEXT(literal) bytes_of(literal, sizeof(literal) - 1)
#define KV(text, revision, lease_id)                                           \
    (&(struct undo_kv){                                                        \
        .value = TEXT(text), .mod_revision = (revision), .lease = (lease_id)})

/* The target revision is 10, and the mistake ends at 20. */
static void plans_each_case(void **state)
{
    const struct undo_kv *old = KV("old", 5, 0);
    const struct undo_kv *wrong = KV("wrong", 20, 0);
    const struct undo_kv *later = KV("later", 21, 0);
    const struct {
        struct undo_key key;
        enum undo_action by_default;
        enum undo_action until_20;
    } cases[] = {
        {{old, old, old}, UNDO_UNCHANGED, UNDO_UNCHANGED},
        {{old, NULL, NULL}, UNDO_RESTORE, UNDO_RESTORE},
        {{old, NULL, KV("old", 30, 0)}, UNDO_UNCHANGED, UNDO_UNCHANGED},
        {{old, NULL, KV("old", 30, 7)}, UNDO_CHANGED_SINCE, UNDO_CHANGED_SINCE},
        {{old, NULL, later}, UNDO_CHANGED_SINCE, UNDO_CHANGED_SINCE},
        {{old, old, NULL}, UNDO_RESTORE, UNDO_CHANGED_SINCE},
        {{old, wrong, wrong}, UNDO_CHANGED_SINCE, UNDO_REVERT},
        {{old, wrong, later}, UNDO_CHANGED_SINCE, UNDO_CHANGED_SINCE},
        {{NULL, wrong, wrong}, UNDO_CREATED_SINCE, UNDO_DELETE},
        {{NULL, wrong, later}, UNDO_CREATED_SINCE, UNDO_CHANGED_SINCE},
        {{NULL, wrong, NULL}, UNDO_UNCHANGED, UNDO_UNCHANGED},
        {{NULL, NULL, later}, UNDO_CREATED_SINCE, UNDO_CREATED_SINCE},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct undo_key key = cases[i].key;

        assert_true(undo_is_consistent(&key, 10));
        assert_int_equal(undo_plan(&key, 20), cases[i].until_20);
        key.until = NULL;
        assert_int_equal(undo_plan(&key, 0), cases[i].by_default);
    }
}

static void detects_another_history(void **state)
{
    const struct undo_kv *current = KV("a", 10, 0);
    const struct undo_kv *targets[] = {NULL, KV("b", 10, 0), KV("a", 9, 0)};

    (void)state;
    for (size_t i = 0; i < sizeof(targets) / sizeof(targets[0]); i++)
        assert_false(undo_is_consistent(
            &(struct undo_key){.target = targets[i], .current = current}, 10));
}

static void expect(void (*append)(struct buf *, struct bytes), struct bytes in,
                   struct bytes want)
{
    struct buf out = {0};

    append(&out, in);
    assert_int_equal(out.len, want.len);
    assert_memory_equal(out.data, want.data, want.len);
    buf_close(&out);
}

static void finds_the_end_of_a_prefix(void **state)
{
    (void)state;
    expect(key_prefix_end, TEXT("/a/"), TEXT("/a0"));
    expect(key_prefix_end, TEXT("a\xff\xff"), TEXT("b"));
    expect(key_prefix_end, TEXT("\xff"), TEXT("\0"));
    expect(key_prefix_end, TEXT(""), TEXT("\0"));
}

static void quotes_keys(void **state)
{
    (void)state;
    expect(quote_bytes, TEXT("é\"\\"), TEXT("\"é\\\"\\\\\""));
    expect(quote_bytes, TEXT("\0\x1b[\x7f\xff"),
           TEXT("\"\\x00\\x1b[\\x7f\\xff\""));
    expect(quote_bytes, TEXT("\xc2\x9b\xe2\x80\x8b"),
           TEXT("\"\\xc2\\x9b\\xe2\\x80\\x8b\""));
    expect(quote_shell_word, TEXT("/a/"), TEXT("/a/"));
    expect(quote_shell_word, TEXT(""), TEXT("''"));
    expect(quote_shell_word, TEXT("it's $x"), TEXT("'it'\\''s $x'"));
    expect(quote_shell_word, TEXT("'\n"), TEXT("$'\\'\\x0a'"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plans_each_case),
        cmocka_unit_test(detects_another_history),
        cmocka_unit_test(finds_the_end_of_a_prefix),
        cmocka_unit_test(quotes_keys),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
