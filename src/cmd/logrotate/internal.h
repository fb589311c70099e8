/* Declares the functions that name, list and clean up rotated log files. */
#ifndef CHORAD_LOGROTATE_INTERNAL_H
#define CHORAD_LOGROTATE_INTERNAL_H

#include "chorad/base/err.h"
#include "chorad/logrotate.h"

/* ---- backups.c ---- */

struct log_backup {
    char *path;
    int64_t time_ms; /* Unix time, parsed from its name */
    bool compressed;
};

#define LOG_BACKUP_STAMP 24 /* "2006-01-02T15-04-05.000" */

/* Returns the path of a backup that is rotated at this time. The caller frees it. */
char *log_backup_path(const char *path, int64_t time_ms, bool local_time);

/* Lists the backups of the log at `path`, newest first. A file and its compressed
 * copy are separate entries. Fails with the errors of opendir(3). */
int log_backups_list(const char *path, bool local_time, struct log_backup **out,
                     size_t *n);
void log_backups_free(struct log_backup *backups, size_t n);

/* ---- cleanup.c ---- */

/* Starts a thread that deletes surplus or expired backups, compresses the rest if
 * configured, and exits. Returns immediately. */
void log_cleanup_start(const char *path, const struct log_rotation *rotation);
/* Blocks until no cleanup thread is running. */
void log_cleanup_wait(void);

#endif
