/* Declares the report of "chorad backup verify". As text, each result is printed at once. */
#ifndef CHORAD_CMD_BACKUP_VERIFY_REPORT_H
#define CHORAD_CMD_BACKUP_VERIFY_REPORT_H

#include "cmd/backup.h"

struct verify_report {
    bool as_json;
    json_object *chains;
    json_object *problems;
};

/* Discards all results. Also call it before the first use, with both arrays NULL. */
void verify_report_reset(struct verify_report *r);
void verify_report_close(struct verify_report *r);

void verify_report_problem(struct verify_report *r, const char *text);
void verify_report_chain(struct verify_report *r,
                         const struct backup_chain *chain,
                         const struct replay_status *status);

/* Prints the summary, or the JSON object. Returns an `enum exit_code`. */
int verify_report_print(const struct verify_report *r, uint64_t history);

#endif
