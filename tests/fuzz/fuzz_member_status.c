/* Fuzzes the decoder of /chorad/status. A decoded status must survive a round trip. */
#include "chorad/member_status.h"

#include "chorad/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct member_status status;
    struct member_status again;
    struct buf out = {0};

    if (member_status_decode(bytes_of(data, size), &status) < 0)
        return 0;
    member_status_encode(&status, &out);
    CHECK(member_status_decode(bytes_of(out.data, out.len), &again) == 0);
    CHECK(again.repairing == status.repairing);
    if (!status.repairing) {
        CHECK(again.defrag == status.defrag);
        CHECK(again.backup.shipped_index == status.backup.shipped_index);
    }
    member_status_close(&again);
    member_status_close(&status);
    buf_close(&out);
    return 0;
}
