/* Which command is meant, its flags, and how results are printed. */
#include "cmd/dispatch/internal.h"
#include "cmd/offline.h"
#include "tool_fixture.h"

#include "chorad/base/file.h"
#include "chorad/base/mem.h"

#include <fcntl.h>
#include <unistd.h>

static void assert_fails(struct tool_fixture *f, const char *line, int code,
                         const char *said)
{
    assert_int_equal(tool_run(f, line), code);
    if (strstr(f->err, said) == NULL)
        fail_msg("chorad %s said: %s", line, f->err);
}

static void what_is_no_command_is_a_members_start(void **state)
{
    struct tool_fixture *f = *state;

    assert_int_equal(tool_run(f, ""), -1);
    assert_int_equal(tool_run(f, "--name m"), -1);
    assert_int_equal(tool_run(f, "snap"), -1);
    assert_int_equal(tool_run(f, "-w json"), -1);
}

static void wrong_usage_is_refused(void **state)
{
    struct tool_fixture *f = *state;

    assert_fails(f, "snapshot", EXIT_BAD_USAGE, "chorad snapshot restore <");
    assert_fails(f, "snapshot save x", EXIT_BAD_USAGE,
                 "unknown command \"save\" for \"chorad snapshot\"");
    assert_fails(f, "snapshot status", EXIT_BAD_USAGE,
                 "snapshot status requires exactly one argument");
    assert_fails(f, "check x", EXIT_BAD_USAGE,
                 "check takes no arguments besides flags");
    assert_fails(f, "cluster restore --to-time 2026-01-31 12:00",
                 EXIT_BAD_USAGE, "so 12:00 is unexpected");
    assert_fails(f, "hashkv a b", EXIT_BAD_USAGE, "so b is unexpected");
    assert_fails(f, "cluster join a secret", EXIT_BAD_USAGE, "but got 2.");
    assert_null(strstr(f->err, "secret"));
    assert_fails(f, "check --nonsense", EXIT_BAD_USAGE,
                 "see chorad check --help");
    assert_fails(f, "hashkv --rev x y", EXIT_BAD_USAGE,
                 "invalid value \"x\" for --rev");
    assert_fails(f, "check --progress=maybe", EXIT_BAD_USAGE,
                 "invalid value \"maybe\" for --progress");
    assert_fails(f, "check -w xml --data-dir %", EXIT_BAD_USAGE,
                 "unsupported output format \"xml\"");
    assert_fails(f, "hashkv -w xml %", EXIT_BAD_USAGE, "\"xml\"");
    assert_fails(f, "snapshot status -w xml %", EXIT_BAD_USAGE, "\"xml\"");
    assert_fails(f, "completion tcsh", EXIT_BAD_USAGE,
                 "no completion for \"tcsh\"");
}

static void help_lists_the_flags_of_a_command(void **state)
{
    struct tool_fixture *f = *state;
    const char *help = tool_must(f, "hashkv --help");

    assert_non_null(strstr(help, "chorad hashkv <file or data directory>: "));
    assert_non_null(strstr(help, "\n  --rev N\n"));
    assert_non_null(strstr(
        help, "\n  -w, --write-out simple|fields|json|table (default simple)"));
    assert_null(strstr(help, "--initial-cluster"));
    help = tool_must(f, "snapshot --help");
    assert_non_null(strstr(help, "chorad snapshot status <file>\n"));
}

static void every_command_is_in_the_programs_help(void **state)
{
    static const char *const order[] = {
        "chorad doctor\n",
        "Set up and change",
        "chorad cluster init\n",
        "chorad backup list\n",
        "Other commands:\n  chorad completion\n",
        "Helm chart:\n  chorad cluster resize\n",
        "chorad cluster enable-auth\n",
        "\n\nRun a member:\n",
        "\nMember:\n"};
    const char *at;
    char *text = NULL;
    size_t len;
    FILE *out = open_memstream(&text, &len);

    (void)state;
    tool_print_help(out);
    assert_int_equal(fclose(out), 0);
    for (size_t i = 0; i < tool_command_count; i++)
        assert_non_null(strstr(text, tool_commands[i]->name));
    at = text;
    for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
        at = strstr(at, order[i]);
        assert_non_null(at);
    }
    free(text);
}

/* ---- results --------------------------------------------------------- */

static const struct print_field fields[] = {
    {"total keys", "totalKey", "Keys", "12", "12"},
    {"version", "version", "Version", "3.7.0", NULL},
};

/* What print_fields prints, in memory of its own. */
static char *printed(struct tool_fixture *f, const char *format)
{
    char *path = tool_path(f, "printed");
    struct buf text = {0};
    int saved = dup(STDOUT_FILENO);
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    (void)fflush(stdout);
    assert_true(saved >= 0 && dup2(fd, STDOUT_FILENO) >= 0);
    (void)print_fields(format, fields, 2);
    (void)fflush(stdout);
    assert_true(dup2(saved, STDOUT_FILENO) >= 0);
    (void)close(saved);
    (void)close(fd);
    assert_int_equal(file_read(path, 4096, &text, NULL), 0);
    buf_append(&text, "", 1);
    free(path);
    return (char *)text.data;
}

static void results_are_printed_as_etcdutl_does(void **state)
{
    static const struct {
        const char *format;
        const char *text;
    } cases[] = {
        {"simple", "12, 3.7.0\n"},
        {"fields", "\"Keys\" : 12\n\"Version\" : 3.7.0\n"},
        {"json", "{\"totalKey\":12,\"version\":\"3.7.0\"}\n"},
        {"table", "┌────────────┬─────────┐\n"
                  "│ TOTAL KEYS │ VERSION │\n"
                  "├────────────┼─────────┤\n"
                  "│         12 │   3.7.0 │\n"
                  "└────────────┴─────────┘\n"},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char *text = printed(*state, cases[i].format);

        assert_string_equal(text, cases[i].text);
        free(text);
    }
}

/* ---- keys ------------------------------------------------------------ */

static void keys_are_told_apart(void **state)
{
    struct keys keys;
    char text[16];

    (void)state;
    keys_open(&keys);
    for (int64_t i = 1; i <= 10000; i++) {
        int len = snprintf(text, sizeof(text), "%d", (int)i);
        struct key_state *key = keys_at(&keys, bytes_of(text, (size_t)len));

        assert_int_equal(key->main, 0);
        key->main = i;
    }
    assert_int_equal(keys.len, 10000);
    for (int64_t i = 1; i <= 10000; i++) {
        int len = snprintf(text, sizeof(text), "%d", (int)i);

        assert_int_equal(keys_at(&keys, bytes_of(text, (size_t)len))->main, i);
    }
    assert_int_equal(keys.len, 10000);
    keys_close(&keys);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, tool_setup, tool_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(what_is_no_command_is_a_members_start),
        TEST(wrong_usage_is_refused),
        TEST(help_lists_the_flags_of_a_command),
        cmocka_unit_test(every_command_is_in_the_programs_help),
        TEST(results_are_printed_as_etcdutl_does),
        cmocka_unit_test(keys_are_told_apart),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
