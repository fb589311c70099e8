/* Declares what the `chorad space` commands share. */
#ifndef CHORAD_CMD_SPACE_INTERNAL_H
#define CHORAD_CMD_SPACE_INTERNAL_H

#include "chorad/admin.h"
#include "chorad/space.h"
#include "chorad_space.pb-c.h"
#include "cmd/connection.h"
#include "cmd/space.h"

/* usage.c: the response belongs to `admin`. */
int space_ask_usage(struct admin *admin, struct bytes prefix,
                    const char *separator, uint32_t max_rows,
                    Chorad__UsageResponse **out, struct errmsg *msg);

struct limit_change {
    struct admin_limited target;
    char *shown; /* the prefix, as a word for a shell */
    bool removes;
    uint64_t limit_bytes;
};

/* limit_effect.c: appends what a change means for the keys under its prefix. `usage` is that of
 * the prefix after the change, or NULL if no endpoint reports it. Pure. */
void space_describe_change(struct buf *out, const struct limit_change *change,
                           bool had_limit, const Chorad__UsageResponse *usage);

/* print.c: both append the report. The table lists at most `limits_max` limits, and sorts
 * them. */
void space_print_table(struct buf *out, struct bytes prefix,
                       Chorad__UsageResponse *usage, size_t limits_max);
void space_print_json(struct buf *out, struct bytes prefix,
                      const Chorad__UsageResponse *usage);

#endif
