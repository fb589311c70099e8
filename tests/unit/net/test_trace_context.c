/* The rules of W3C Trace Context for the traceparent and tracestate headers. */
#include "chorad/trace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define TRACE "4bf92f3577b34da6a3ce929d0e0e4736"
#define SPAN "00f067aa0ba902b7"
#define IDS "-" TRACE "-" SPAN "-"

static void test_traceparent(void **state)
{
    static const struct {
        const char *header;
        bool valid;
        bool sampled;
    } cases[] = {
        {"00" IDS "01", true, true},
        {"00" IDS "00", true, false},
        {"00" IDS "02", true, false},
        {"00" IDS "03", true, true},
        {"cc" IDS "09-later", true, true},
        {"cc" IDS "09later", false, false},
        {"00" IDS "09", false, false},
        {"00" IDS "01-later", false, false},
        {"ff" IDS "01", false, false},
        {"0A" IDS "01", false, false},
        {"00" IDS "1", false, false},
        {"00-" TRACE "_" SPAN "-01", false, false},
        {"00-" TRACE "-0000000000000000-01", false, false},
        {"00-00000000000000000000000000000000-" SPAN "-01", false, false},
        {"", false, false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct trace_context context;
        int err = trace_context_parse(bytes_of_string(cases[i].header),
                                      bytes_of_string("a=b"), &context);

        assert_int_equal(err, cases[i].valid ? 0 : ERR_MALFORMED);
        assert_int_equal(context.has_parent, cases[i].valid);
        assert_int_equal(context.sampled, cases[i].sampled);
        assert_int_equal(context.state.len, cases[i].valid ? 3 : 0);
    }
}

static size_t kept_of(const char *tracestate, size_t len)
{
    struct trace_context context;

    assert_int_equal(trace_context_parse(bytes_of_string("00" IDS "01"),
                                         bytes_of(tracestate, len), &context),
                     0);
    return context.state.len;
}

static void test_tracestate(void **state)
{
    char text[TRACE_STATE_MAX + 1];

    (void)state;
    memset(text, 'a', sizeof(text));
    assert_int_equal(kept_of(text, TRACE_STATE_MAX), TRACE_STATE_MAX);
    assert_int_equal(kept_of(text, TRACE_STATE_MAX + 1), 0);
    assert_int_equal(kept_of("a=\xff", 3), 0);
    assert_int_equal(kept_of("a=\n", 3), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_traceparent),
        cmocka_unit_test(test_tracestate),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
