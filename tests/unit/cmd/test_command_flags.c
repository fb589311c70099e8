/* Checks the rules that the flags of all commands must keep, and how the parser stores values. */
#include "cmd/connection.h"
#include "cmd/dispatch/internal.h"
#include "cmd/undo.h"
#include "cmd/undo/options.h"
#include "tool_fixture.h"

static size_t field_size(enum flag_type type)
{
    switch (type) {
    case FLAG_IS_TEXT:
        return sizeof(const char *);
    case FLAG_IS_TEXT_WITH_ORIGIN:
        return sizeof(struct flag_text);
    case FLAG_IS_LIST:
        return sizeof(struct flag_list);
    case FLAG_IS_BOOL:
        return sizeof(bool);
    case FLAG_IS_NUMBER:
        return sizeof(uint64_t);
    default:
        return 0;
    }
}

static void check_distinct(const struct flag *a, const struct flag *b)
{
    assert_string_not_equal(a->name, b->name);
    assert_true(a->letter == 0 || a->letter != b->letter);
    assert_true(a->type == FLAG_IS_IGNORED || b->type == FLAG_IS_IGNORED ||
                a->at != b->at);
}

/* The compiler cannot check that a command's list and its size describe the same struct. */
static void each_flag_has_its_own_field(void **state)
{
    (void)state;
    for (size_t c = 0; c < tool_command_count; c++) {
        size_t size = tool_commands[c]->options_size;
        struct flag_table flags;

        flags_expand(tool_commands[c]->flags, &flags);
        assert_true(!flags.has_server_flags ||
                    flags.server_flags_at + sizeof(struct server_flags) <=
                        size);
        /* The last row is --help, which is not stored in the options. */
        for (size_t i = 0; i + 1 < flags.count; i++) {
            assert_true(flags.rows[i].at + field_size(flags.rows[i].type) <=
                        size);
            for (size_t j = 0; j < i; j++)
                check_distinct(&flags.rows[i], &flags.rows[j]);
        }
    }
}

static void check_row(const struct flag *flag)
{
    bool is_bool = flag->type == FLAG_IS_BOOL;
    struct flag first;

    assert_int_equal(flag->value == NULL, is_bool);
    assert_true(flag->quoting_advice == NULL || flag->type == FLAG_IS_TEXT);
    assert_true(commands_find_flag(flag->name, strlen(flag->name), &first));
    assert_int_equal(first.type == FLAG_IS_BOOL, is_bool);
    if (flag->letter != 0) {
        assert_true(commands_find_letter(flag->letter, &first));
        assert_int_equal(first.type == FLAG_IS_BOOL, is_bool);
    }
}

static void flags_of_one_name_agree_on_taking_a_value(void **state)
{
    (void)state;
    for (size_t c = 0; c < tool_command_count; c++) {
        struct flag_table flags;

        flags_expand(tool_commands[c]->flags, &flags);
        for (size_t i = 0; i < flags.count; i++)
            check_row(&flags.rows[i]);
    }
}

static void values_keep_their_origin(void **state)
{
    char words[][16] = {"undo", "--cert", "flag.pem", "--only-d", "--to-rev=7"};
    char *argv[] = {words[0], words[1], words[2], words[3], words[4], NULL};
    const struct undo_options *options;
    struct invocation call;

    (void)state;
    assert_int_equal(clearenv(), 0);
    assert_int_equal(setenv("ETCDCTL_CERT", "variable.pem", 1), 0);
    assert_int_equal(setenv("ETCDCTL_KEY", "variable.key", 1), 0);
    assert_true(command_parse(&undo_command, 5, argv, &call));
    options = call.options;
    assert_true(options->only_deletes);
    assert_int_equal(options->target.revision, 7);
    assert_string_equal(options->connection.endpoints.text, "127.0.0.1:2379");
    assert_int_equal(options->connection.endpoints.origin, FLAG_FROM_DEFAULT);
    assert_string_equal(options->connection.key.text, "variable.key");
    assert_int_equal(options->connection.key.origin, FLAG_FROM_VARIABLE);
    assert_string_equal(options->connection.cert.text, "flag.pem");
    assert_true(flag_is_given(options->connection.cert));
    free(call.options);
}

static void short_flag_without_its_value_is_named(void **state)
{
    struct tool_fixture *f = *state;

    assert_int_equal(tool_run(f, "doctor -w"), EXIT_BAD_USAGE);
    assert_non_null(
        strstr(f->err, "--write-out requires a value: simple|json"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_flag_has_its_own_field),
        cmocka_unit_test(flags_of_one_name_agree_on_taking_a_value),
        cmocka_unit_test_setup_teardown(short_flag_without_its_value_is_named,
                                        tool_setup, tool_teardown),
        cmocka_unit_test(values_keep_their_origin),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
