/* Declares `chorad space` and `chorad space limit`. */
#ifndef CHORAD_CMD_SPACE_H
#define CHORAD_CMD_SPACE_H

#include "chorad/admin.h"
#include "cmd/cli.h"

extern const struct command space_usage_command;
extern const struct command space_limit_command;

/* What a member reports about one prefix. */
struct space_summary {
    uint64_t used_bytes; /* live and history */
    bool
        inherits_limit; /* the prefix is a folder that has the limit of "--each" */
    uint64_t inherited_bytes;
    uint64_t quota_bytes; /* 0: none */
};

/* ERR_UNSUPPORTED: no endpoint reports this. */
int space_ask_summary(struct admin *admin, struct bytes prefix,
                      struct space_summary *out, struct errmsg *msg);

struct space_query {
    struct bytes prefix;
    struct space_summary summary; /* the result */
};

/* The same for many prefixes, concurrently. */
int space_ask_summaries(struct admin *admin, struct space_query *queries,
                        size_t count, struct errmsg *msg);

/* Prints on stderr the command that removes the limit. */
void space_print_removal(struct admin_limited target);

/* Prints a warning if the quota cannot honour the limit. */
void space_warn_of_quota(uint64_t limit_bytes, uint64_t quota_bytes);

#endif
