/* Declares the functions that name, list and clean up rotated log files. */
#ifndef CHORAD_LOGROTATE_INTERNAL_H
#define CHORAD_LOGROTATE_INTERNAL_H

#include "chorad/base/err.h"
#include "chorad/logrotate.h"

/* ---- backups.c ---- */

struct log_backup {
    char *path;
    int64_t time_ms; /* since 1970, out of its name */
    bool compressed;
};

#define LOG_BACKUP_STAMP 24 /* "2006-01-02T15-04-05.000" */

/* The name of a file that is closed at this time; the caller's to free. */
char *log_backup_path(const char *path, int64_t time_ms, bool local_time);

/* Those of the log at `path`, the newest first; a file and its compressed copy
 * are two. ERR_* of opendir(3). */
int log_backups_list(const char *path, bool local_time, struct log_backup **out,
                     size_t *n);
void log_backups_free(struct log_backup *backups, size_t n);

/* ---- cleanup.c ---- */

/* Removes what is too much or too old and compresses the rest, in a thread of
 * its own that ends when that is done. Returns at once. */
void log_cleanup_start(const char *path, const struct log_rotation *rotation);
/* Until no such thread runs. */
void log_cleanup_wait(void);

#endif
