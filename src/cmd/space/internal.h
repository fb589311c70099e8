/* Declares what the `chorad space` commands share. */
#ifndef CHORAD_CMD_SPACE_INTERNAL_H
#define CHORAD_CMD_SPACE_INTERNAL_H

#include "chorad/space.h"
#include "chorad_space.pb-c.h"
#include "cmd/connection.h"
#include "cmd/space.h"

/* print.c: both append the report. The table lists at most `limits_max` limits, and sorts
 * them. */
void space_print_table(struct buf *out, struct bytes prefix,
                       Chorad__UsageResponse *usage, size_t limits_max);
void space_print_json(struct buf *out, struct bytes prefix,
                      const Chorad__UsageResponse *usage);

#endif
