/* Declares the flags that commands of several families take. cmd/connection.h and
 * cmd/backup_flags.h have two more groups. */
#ifndef CHORAD_CMD_COMMON_FLAGS_H
#define CHORAD_CMD_COMMON_FLAGS_H

#include "cmd/flags.h"

/* --progress */
extern const struct flag progress_flag[];
#define PROGRESS_FLAG(options, field)                                          \
    FLAGS_SHARED(progress_flag, bool, options, field)

/* --write-out, for print_fields. */
extern const struct flag fields_format_flag[];
#define FIELDS_FORMAT_FLAG(options, field)                                     \
    FLAGS_SHARED(fields_format_flag, const char *, options, field)

/* --write-out, for a command that prints a text or JSON. */
extern const struct flag report_format_flag[];
#define REPORT_FORMAT_FLAG(options, field)                                     \
    FLAGS_SHARED(report_format_flag, const char *, options, field)

/* --timeout, for a command that waits for a cluster. */
extern const struct flag result_timeout_flag[];
#define RESULT_TIMEOUT_FLAG(options, field)                                    \
    FLAGS_SHARED(result_timeout_flag, const char *, options, field)

/* These have no effect. */
extern const struct flag etcdutl_format_flag[];
#define ETCDUTL_FORMAT_FLAG FLAGS_SHARED_IGNORED(etcdutl_format_flag)
extern const struct flag etcdutl_timeout_flag[];
#define ETCDUTL_TIMEOUT_FLAG FLAGS_SHARED_IGNORED(etcdutl_timeout_flag)

/* Each is NULL if it was not given. */
struct data_dirs {
    const char *data_dir;
    const char *wal_dir;
};

extern const struct flag data_dir_flags[];
#define DATA_DIR_FLAGS(options, field)                                         \
    FLAGS_SHARED(data_dir_flags, struct data_dirs, options, field)

/* How a restore from a backup, or a recovery, raises the revision. Each command has its own row
 * for --bump-revision, because their defaults differ. */
struct bump_options {
    const char *revision; /* NULL: the command chooses it */
    bool mark_compacted;
};

extern const struct flag mark_compacted_flag[];
#define MARK_COMPACTED_FLAG(options, field)                                    \
    FLAGS_SHARED(mark_compacted_flag, struct bump_options, options, field)

/* Checks the two flags. *bump is 0 if --bump-revision was not given. */
int flags_read_bump(const struct bump_options *options, uint64_t *bump,
                    struct errmsg *msg);

#endif
