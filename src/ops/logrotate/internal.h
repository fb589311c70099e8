/* Declares the functions that clean up rotated log files. */
#ifndef CHORAD_LOGROTATE_INTERNAL_H
#define CHORAD_LOGROTATE_INTERNAL_H

#include "chorad/base/err.h"
#include "chorad/logrotate.h"

/* ---- backups.c ---- */

#define LOG_BACKUP_STAMP 24 /* "2006-01-02T15-04-05.000" */

/* ---- cleanup.c ---- */

/* Starts a thread that deletes surplus or expired backups, compresses the rest if
 * configured, and exits. Returns immediately. */
void log_cleanup_start(const char *path, const struct log_rotation *rotation);
/* Blocks until no cleanup thread is running. */
void log_cleanup_wait(void);

#endif
