/* Rotates the server's log file by size, then compresses or deletes the backups.
 *
 *   name.log                           the current file
 *   name-2006-01-02T15-04-05.000.log   a backup, named by its rotation time
 *   name-....log.gz                    a compressed backup
 *
 * The names are those of lumberjack, the library that etcd uses. */
#ifndef CHORAD_LOGROTATE_H
#define CHORAD_LOGROTATE_H

#include "chorad/base/log.h"

struct log_rotation {
    uint64_t max_bytes;    /* of one file; more than 0 */
    uint64_t max_age_days; /* of a backup; 0: no limit */
    uint64_t max_backups;  /* 0: no limit */
    bool local_time;       /* name backups in local time instead of UTC */
    bool compress;         /* gzip backups in a background thread */
};

/* Like log_set_outputs, but rotates the file among the outputs. A new file gets
 * mode 0600, and its missing parent directories are created. Copies `rotation`. */
int logrotate_set_outputs(const char *const *outputs, size_t n,
                          const struct log_rotation *rotation, size_t *bad);

/* ---- the backups of any log ---- */

struct log_backup {
    char *path;
    int64_t time_ms; /* Unix time, parsed from its name */
    bool compressed;
};

/* Returns the path of a backup that is rotated at this time. The caller frees it. */
char *log_backup_path(const char *path, int64_t time_ms, bool local_time);

/* Lists the backups of the log at `path`, newest first. A file and its compressed
 * copy are separate entries. Fails with the errors of dir_list_read, and then lists nothing. */
int log_backups_list(const char *path, bool local_time, struct log_backup **out,
                     size_t *n);
void log_backups_free(struct log_backup *backups, size_t n);

#endif
