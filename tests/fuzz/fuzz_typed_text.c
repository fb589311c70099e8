/* Fuzzes the parsers of text that people type: sizes, durations, blanks and names. */
#include "chorad/base/check.h"
#include "chorad/base/duration.h"
#include "chorad/base/size.h"
#include "chorad/base/spelling.h"
#include "chorad/base/trim.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = mem_printf("%.*s", (int)size, (const char *)data);
    struct spelling search = {.typed = text};
    struct bytes trimmed = trim_text(bytes_of(data, size));
    struct buf lines = {0};
    uint64_t bytes = 0;
    int64_t ns = 0;
    size_t len;

    if (size_parse(text, &bytes) < 0)
        CHECK(bytes == 0);
    CHECK(bytes <= INT64_MAX);
    if (duration_parse_days(text, &ns) < 0)
        CHECK(ns == 0);
    CHECK(ns >= 0 || text[0] == '-');
    spelling_consider(&search, "data-dir", 8);
    CHECK(trim_text(trimmed).len == trimmed.len);
    if (size > 0)
        buf_append(&lines, data, size);
    trim_lines(&lines);
    len = lines.len;
    trim_lines(&lines);
    CHECK(lines.len == len);
    buf_close(&lines);
    free(text);
    return 0;
}
