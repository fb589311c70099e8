/* Fuzzes the reports and plans of "chorad recover". */
#include "chorad/recovery.h"

#include "chorad/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct recovery_plan plan;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct recovery_report first = {0};
    struct recovery_report second;
    struct buf file = {0};

    if (recovery_parse_plan(bytes_of(data, size), &plan, NULL) == 0)
        (void)recovery_set_revision(&plan, NULL, NULL);
    /* The fields are read before the checksum is compared, so they are worth a round
     * trip whatever the result. */
    (void)recovery_parse_report(bytes_of(data, size), &first, NULL);
    recovery_format_report(&first, &file);
    CHECK(recovery_parse_report(bytes_of(file.data, file.len), &second, NULL) ==
          0);
    CHECK(recovery_same_report(&first, &second));
    buf_close(&file);
    return 0;
}
