/* Declares the flags that select the state which a restore from a backup or a snapshot returns to. */
#ifndef CHORAD_CMD_RESTORE_SOURCE_FLAGS_H
#define CHORAD_CMD_RESTORE_SOURCE_FLAGS_H

#include "cmd/backup_flags.h"
#include "cmd/common_flags.h"

struct restore_source_options {
    struct backup_options backup;
    struct target_options target;
    struct bump_options bump;
    bool skip_hash_check;
};

/* The flags of all fields but `backup`, of which each restore takes other lists. */
extern const struct flag restore_point_flags[];
#define RESTORE_POINT_FLAGS(options, field)                                    \
    FLAGS_SHARED(restore_point_flags, struct restore_source_options, options,  \
                 field)

#endif
