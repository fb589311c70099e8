/* Fuzzes the request with which a damaged member asks for an image. */
#include "node/repair/internal.h"

#include "chorad/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct repair_request first;
    struct repair_request second;
    struct buf again = {0};

    if (repair_request_get(bytes_of(data, size), &first) < 0)
        return 0;
    repair_request_put(&first, &again);
    CHECK(repair_request_get(bytes_of(again.data, again.len), &second) == 0);
    CHECK(second.action == first.action);
    CHECK(second.wal_start == first.wal_start);
    CHECK(second.identity.n == first.identity.n);
    buf_close(&again);
    return 0;
}
