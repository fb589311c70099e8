/* Matches search patterns, using memmem for case-sensitive plain text and PCRE2
 * otherwise. */
#include "pattern.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/base/utf8.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>
#include <string.h>

/* PCRE2's step limit applies separately to each start position, and one step
 * may scan all of a long value. So PLACES start positions are tried at a time.
 * The clock is checked after each such group, and after every CLOCK_CHECK_BYTES bytes
 * scanned. */
#define PLACES 256
#define STEPS_MAX 20000
#define CLOCK_CHECK_BYTES 65536
/* Each pattern item counts as at least this many bytes scanned, because the
 * input position does not show work that ended in backtracking. */
#define PASSED_LEAST 512
/* Limits the input length times the pattern length. One item may be a character
 * class so large that each input character is compared with the whole
 * pattern. */
#define COMPARED_MAX ((size_t)1 << 30)
#define TIME_MAX_NS (100 * NS_PER_MS)
#define HEAP_MAX_KB 1024
#define PATTERN_MAX 4096

struct pattern {
    struct bytes text; /* data is NULL for a compiled pattern */
    bool whole;        /* a match covers the whole input */
    size_t in_max;     /* longer input is PATTERN_TOO_HARD */
    pcre2_code *utf8;  /* for UTF-8 input; NULL if the pattern is not UTF-8 */
    pcre2_code *plain; /* for other bytes */
    pcre2_match_data *match;
    pcre2_match_context *limits;

    /* The state of the current pattern_find. */
    uint64_t end_ns; /* 0: the clock has not been read yet */
    size_t passed;   /* bytes counted toward CLOCK_CHECK_BYTES */
    size_t at;       /* the input offset at the previous item */
};

/* ---- time ---------------------------------------------------------------- */

static bool is_late(struct pattern *pattern)
{
    uint64_t now_ns = clock_mono_ns();

    if (pattern->end_ns == 0)
        pattern->end_ns = now_ns + TIME_MAX_NS;
    return now_ns > pattern->end_ns;
}

/* PCRE2 calls this before each item of a glob or regular expression. The match
 * is aborted once TIME_MAX_NS has passed. */
static int begin_item(pcre2_callout_block *item, void *arg)
{
    struct pattern *pattern = arg;
    size_t at = item->current_position;

    pattern->passed += PASSED_LEAST + (at > pattern->at ? at - pattern->at : 0);
    pattern->at = at;
    if (pattern->passed < CLOCK_CHECK_BYTES)
        return 0;
    pattern->passed = 0;
    return is_late(pattern) ? PCRE2_ERROR_CALLOUT : 0;
}

/* ---- compiling ----------------------------------------------------------- */

static int report_why(struct errmsg *msg, int code)
{
    char text[256] = "";

    (void)pcre2_get_error_message(code, (PCRE2_UCHAR *)text, sizeof(text));
    return err_set(msg, ERR_INVALID, "chorad: invalid search pattern: %s",
                   text);
}

static int compile_text(struct bytes text, uint32_t options, pcre2_code **out,
                        struct errmsg *msg)
{
    PCRE2_SIZE at;
    int code;

    *out = pcre2_compile(text.data, text.len, options | PCRE2_USE_OFFSET_LIMIT,
                         &code, &at, NULL);
    return *out == NULL ? report_why(msg, code) : 0;
}

static int compile_both(struct pattern *pattern, struct bytes text,
                        uint32_t options, struct errmsg *msg)
{
    int err = compile_text(text, options, &pattern->plain, msg);

    /* Also compile in UTF-8 mode, in which PCRE2 matches multi-byte characters
     * as a whole and can ignore their case. */
    if (err == 0 && utf8_is_valid(text))
        err = compile_text(text, options | PCRE2_UTF | PCRE2_NO_UTF_CHECK,
                           &pattern->utf8, msg);
    return err;
}

/* PCRE2 converts the glob to a regular expression. */
static int compile_glob(struct pattern *pattern, struct bytes text,
                        uint32_t options, struct errmsg *msg)
{
    PCRE2_UCHAR *expression = NULL;
    PCRE2_SIZE len;
    int code = pcre2_pattern_convert(text.data, text.len,
                                     PCRE2_CONVERT_GLOB_NO_WILD_SEPARATOR,
                                     &expression, &len, NULL);
    int err = code != 0 ? report_why(msg, code)
                        : compile_both(pattern, bytes_of(expression, len),
                                       options, msg);

    pcre2_converted_pattern_free(expression);
    return err;
}

static int compile_pattern(struct pattern *pattern, struct bytes text,
                           enum pattern_kind kind, bool any_case,
                           struct errmsg *msg)
{
    uint32_t options = any_case ? PCRE2_CASELESS : 0;

    /* \C is forbidden, because it can stop inside a UTF-8 character, and PCRE2
     * then continues as if it were at a character boundary. */
    if (kind != PATTERN_TEXT)
        options |= PCRE2_AUTO_CALLOUT | PCRE2_NEVER_BACKSLASH_C;
    if (text.len > PATTERN_MAX)
        return err_set(
            msg, ERR_INVALID,
            "chorad: the search pattern exceeds the limit of %d bytes",
            PATTERN_MAX);
    if (kind == PATTERN_TEXT && !any_case) {
        pattern->text = text;
        return 0;
    }
    pattern->match = pcre2_match_data_create(1, NULL);
    pattern->limits = pcre2_match_context_create(NULL);
    if (pattern->match == NULL || pattern->limits == NULL)
        return ERR_NOMEM;
    (void)pcre2_set_match_limit(pattern->limits, STEPS_MAX);
    (void)pcre2_set_heap_limit(pattern->limits, HEAP_MAX_KB);
    (void)pcre2_set_callout(pattern->limits, begin_item, pattern);
    pattern->whole = kind == PATTERN_GLOB;
    pattern->in_max =
        kind == PATTERN_TEXT ? SIZE_MAX : COMPARED_MAX / (text.len + 1);
    if (pattern->whole)
        return compile_glob(pattern, text, options, msg);
    return compile_both(
        pattern, text, kind == PATTERN_TEXT ? options | PCRE2_LITERAL : options,
        msg);
}

int pattern_open(struct bytes text, enum pattern_kind kind, bool any_case,
                 struct pattern **out, struct errmsg *msg)
{
    struct pattern *pattern = mem_zalloc(sizeof(*pattern));
    int err = compile_pattern(pattern, text, kind, any_case, msg);

    if (err < 0) {
        pattern_close(pattern);
        pattern = NULL;
    }
    *out = pattern;
    return err;
}

bool pattern_is_literal(const struct pattern *pattern)
{
    return pattern->text.data != NULL;
}

void pattern_close(struct pattern *pattern)
{
    if (pattern == NULL)
        return;
    pcre2_code_free(pattern->utf8);
    pcre2_code_free(pattern->plain);
    pcre2_match_data_free(pattern->match);
    pcre2_match_context_free(pattern->limits);
    free(pattern);
}

/* ---- matching ---- */

static enum pattern_found find_literal(struct bytes text, struct bytes in,
                                       struct pattern_place *place)
{
    const uint8_t *at = memmem(in.data, in.len, text.data, text.len);

    if (at == NULL)
        return PATTERN_ABSENT;
    *place = (struct pattern_place){(size_t)(at - in.data), text.len};
    return PATTERN_THERE;
}

enum pattern_found pattern_find(struct pattern *pattern, struct bytes in,
                                struct pattern_place *place)
{
    bool utf8 = pattern->utf8 != NULL && utf8_is_valid(in);
    const pcre2_code *code = utf8 ? pattern->utf8 : pattern->plain;

    if (pattern->text.data != NULL)
        return find_literal(pattern->text, in, place);
    if (in.len > pattern->in_max)
        return PATTERN_TOO_HARD;
    pattern->end_ns = 0;
    pattern->passed = 0;
    for (size_t from = 0;;) {
        size_t to = from + PLACES;
        const size_t *found = pcre2_get_ovector_pointer(pattern->match);
        int n;

        while (utf8 && to < in.len && (in.data[to] & 0xc0) == 0x80)
            to++;
        (void)pcre2_set_offset_limit(pattern->limits, to);
        n = pcre2_match(code, in.data, in.len, from,
                        utf8 ? PCRE2_NO_UTF_CHECK : 0, pattern->match,
                        pattern->limits);
        if (n >= 0) {
            *place =
                pattern->whole
                    ? (struct pattern_place){0, in.len}
                    : (struct pattern_place){found[0], found[1] - found[0]};
            return PATTERN_THERE;
        }
        if (n != PCRE2_ERROR_NOMATCH)
            return PATTERN_TOO_HARD;
        if (to >= in.len)
            return PATTERN_ABSENT;
        from = to;
        if (is_late(pattern))
            return PATTERN_TOO_HARD;
    }
}
