/* Compares a table that a test generates with its copy in the manual. */
#include "manual_table.h"

#include "chorad/base/file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

void assert_manual_has_table(const char *path,
                             void (*print_table)(struct buf *out))
{
    struct buf table = {0};
    struct buf page = {0};

    print_table(&table);
    assert_int_equal(file_read(path, 1 << 20, &page, NULL), 0);
    if (memmem(page.data, page.len, table.data, table.len) == NULL) {
        printf("%.*s", (int)table.len, (const char *)table.data);
        (void)fflush(stdout);
        fail_msg("%s is out of date; copy the table above into it", path);
    }
    buf_close(&table);
    buf_close(&page);
}
