/* Declares the flags of the commands that read a continuous backup. */
#ifndef CHORAD_CMD_BACKUP_FLAGS_H
#define CHORAD_CMD_BACKUP_FLAGS_H

#include "cmd/flags.h"

/* A string is NULL if it was not given. */
struct backup_options {
    /* member_settings_fill_backup recognizes the value of ETCD_BACKUP_URL by its address, so do
     * not replace it with a copy. */
    const char *url;
    const char *s3_endpoint;
    const char *s3_region;
    const char *s3_ca_file;
    const char *s3_credentials_file;
    bool s3_instance_role;
    bool s3_unconditional_writes;
    struct flag_list identity_files;
    const char *history;
};

/* --backup-url and the S3 flags, each with the server's variable. */
extern const struct flag backup_location_flags[];
#define BACKUP_LOCATION_FLAGS(options, field)                                  \
    FLAGS_SHARED(backup_location_flags, struct backup_options, options, field)

/* --backup-identity-file */
extern const struct flag backup_identity_flag[];
#define BACKUP_IDENTITY_FLAG(options, field)                                   \
    FLAGS_SHARED(backup_identity_flag, struct backup_options, options, field)

/* --history */
extern const struct flag backup_history_flag[];
#define BACKUP_HISTORY_FLAG(options, field)                                    \
    FLAGS_SHARED(backup_history_flag, struct backup_options, options, field)

/* The state to return to. Each field is zero if it was not given. */
struct target_options {
    uint64_t revision;
    const char *time;
    uint64_t index;
};

/* --to-revision and --to-time. Only the restores also have --to-index. */
extern const struct flag target_flags[];
#define TARGET_FLAGS(options, field)                                           \
    FLAGS_SHARED(target_flags, struct target_options, options, field)

#endif
