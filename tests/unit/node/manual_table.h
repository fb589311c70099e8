/* Compares a table that a test generates with its copy in the manual. */
#ifndef CHORAD_TESTS_MANUAL_TABLE_H
#define CHORAD_TESTS_MANUAL_TABLE_H

#include "chorad/base/mem.h"

/* Fails the test, and prints the table, unless the page at `path` contains it. */
void assert_manual_has_table(const char *path,
                             void (*print_table)(struct buf *out));

#endif
