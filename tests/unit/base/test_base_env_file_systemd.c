/* Checks that a file of variables is read as systemd reads it. */
#include "chorad/base/env_file_systemd.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static int parse_to_text(struct bytes file, struct buf *out,
                         struct errmsg *mistake)
{
    struct env_list list = {0};
    int err = env_file_parse_systemd(file, &list, mistake);

    for (size_t i = 0; i < list.count; i++)
        buf_printf(out, "%s=<%s>", list.items[i].name, list.items[i].value);
    buf_append(out, "", 1);
    env_list_close(&list);
    return err;
}

static void lines_are_read_or_reported(void **state)
{
    static const char *const cases[][3] = {
        {"A=1\r\n B = 2 \rC=\n;D=4\n#E=5\nA=6", "A=<6>B=<2>C=<>", ""},
        {"A='a' \"b\\$\\c\\\nd\" e'f'\\ \n", "A=<ab$\\cde'f' >", ""},
        {"A=1\\\n2\nB=3\\\r\nC=4 # c", "A=<12>B=<3>C=<4 # c>", ""},
        {"A=1\nexport B=2\nexport\tC=3", "A=<1>", "Line 2 is ignored by"},
        {"export B='2\nC=3'\nD=4", "D=<4>", "\"export\""},
        {"\ufeffA=1\nB=2", "B=<2>", "byte order mark"},
        {"\ufeff# A=1\nB=2", "B=<2>", ""},
        {"# c \\\nA=1\nB=2", "B=<2>", "Line 2 is ignored by systemd before"},
        {"# c \\\\\nA=1\n# c \\\r\nB=2\n# \\\n#C=3", "A=<1>B=<2>", ""},
        {"1A=1\nB-C=2\nD", "", "Line 1 is ignored, because"},
        {"A=1\nB='2\nC=3", "A=<1>B=<2\nC=3>", "Line 2 has an open quote"},
        {"# caf\xe9\nA=\u00e9", "A=<\u00e9>", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct errmsg mistake;
        struct buf got = {0};

        assert_int_equal(
            parse_to_text(bytes_of_string(cases[i][0]), &got, &mistake), 0);
        assert_string_equal((char *)got.data, cases[i][1]);
        if (cases[i][2][0] == '\0' || strstr(mistake.text, cases[i][2]) == NULL)
            assert_string_equal(mistake.text, cases[i][2]);
        buf_close(&got);
    }
}

static void one_bad_byte_loses_the_file(void **state)
{
    const struct bytes files[] = {
        bytes_of_string("export A=1\nB=caf\xe9"),
        bytes_of_string("A=1\n\xe9=2"),
        bytes_of_string("A=1\nB=\xef\xbf\xbe"),
        bytes_of("A=1\n#\0", 6),
    };

    (void)state;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        struct errmsg mistake;
        struct buf got = {0};

        assert_int_equal(parse_to_text(files[i], &got, &mistake), ERR_INVALID);
        assert_non_null(strstr(mistake.text, "Line 2 "));
        assert_non_null(strstr(mistake.text, "the whole file"));
        buf_close(&got);
    }
}

static void only_a_continued_comment_is_ended(void **state)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"A=1\n # c\\\n", "A=1\n # c\\\n\n"},
        {"# c\nA=1\\\n", "# c\nA=1\\\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf out = {0};

        buf_printf(&out, "%s", cases[i][0]);
        env_file_end_comment(&out);
        buf_append(&out, "", 1);
        assert_string_equal((char *)out.data, cases[i][1]);
        buf_close(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_read_or_reported),
        cmocka_unit_test(one_bad_byte_loses_the_file),
        cmocka_unit_test(only_a_continued_comment_is_ended),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
