/* Fuzzes the identity and the process id that peers send, and the identity file. */
#include "chorad/identity.h"

#include "chorad/base/check.h"
#include "node/standing/internal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct standing standing;
    struct identity first;
    struct identity second;
    struct buf file = {0};
    uint64_t member;

    (void)standing_read_process(&standing, 1, 200, bytes_of(data, size));
    (void)identity_parse_file(bytes_of(data, size), &first);
    if (identity_parse(bytes_of(data, size), &first) < 0)
        return 0;
    identity_format_file(&first, &file);
    CHECK(identity_parse_file(bytes_of(file.data, file.len), &second) == 0);
    CHECK(second.n == first.n);
    CHECK(identity_compare(&first, &second, &member) == IDENTITY_SAME);
    buf_close(&file);
    return 0;
}
