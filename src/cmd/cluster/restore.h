/* Declares `chorad cluster restore`, and --from of `chorad cluster init`. */
#ifndef CHORAD_CMD_CLUSTER_RESTORE_H
#define CHORAD_CMD_CLUSTER_RESTORE_H

#include "cmd/cluster/host.h"
#include "cmd/restore/source_flags.h"

extern const struct command cluster_restore_command;

struct host_restore_options {
    const char *from;
    const char *join; /* always NULL for init */
    bool dry_run;
    bool progress; /* ignored, because these restores always show it */
    struct restore_source_options source;
};

/* --from */
extern const struct flag restore_from_flag[];
#define RESTORE_FROM_FLAG(options, field)                                      \
    FLAGS_SHARED(restore_from_flag, struct host_restore_options, options, field)

/* Checks the flags of `cluster init` that concern --from. */
int restore_check_init(const struct site *site, const struct new_host *new,
                       const struct host_restore_options *options,
                       struct errmsg *msg);
/* Gives a founder without settings the data of --from, if that is set. After an error in
 * the source, the cluster directory is removed. */
int restore_founder(const struct site *site, struct new_host *new,
                    const struct host_restore_options *options,
                    struct errmsg *msg);

#endif
