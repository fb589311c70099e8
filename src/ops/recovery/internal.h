/* Declares the layout of reports and plans, which the reader and the writer share. */
#ifndef CHORAD_RECOVERY_INTERNAL_H
#define CHORAD_RECOVERY_INTERNAL_H

#include "chorad/json.h"
#include "chorad/recovery.h"

#define RECOVERY_VERSION 1
#define RECOVERY_REPORT_FORMAT "chorad recovery report"
#define RECOVERY_PLAN_FORMAT "chorad recovery plan"

/* A uint64_t of struct recovery_report. Ids are hexadecimal strings, because many
 * JSON tools round numbers above 2^53. */
struct recovery_number {
    const char *name;
    size_t offset;
    bool is_id;
};

#define RECOVERY_NUMBERS 8
#define RECOVERY_ROLES 3
extern const struct recovery_number recovery_numbers[RECOVERY_NUMBERS];
extern const char *const recovery_role_names[RECOVERY_ROLES];

uint32_t recovery_report_checksum(const struct recovery_report *report);
uint32_t recovery_plan_checksum(const struct recovery_plan *plan);

#endif
