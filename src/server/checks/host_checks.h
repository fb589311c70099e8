/* Declares the checks of the files that a member needs only later: its settings at the next
 * startup, and its backup directory once it leads. They only read, and export their results
 * as metrics for "chorad doctor".
 *
 * A file system can hang, so each check has its own thread, which shutdown does not wait for.
 * A check therefore copies what it needs from `config`, and keeps that until the process exits.
 * Start each at most once. */
#ifndef CHORAD_SERVER_HOST_CHECKS_H
#define CHORAD_SERVER_HOST_CHECKS_H

#include "chorad/config.h"

#define HOST_CHECK_EVERY_S 2

/* Does nothing unless the member knows which file has its settings. */
void settings_check_start(const struct config *config);
/* Does nothing unless the backup's location is a directory. */
void backup_dir_check_start(const struct config *config);

/* Calls `check` at once and then periodically, on a new thread. */
struct host_check {
    const char *thread_name;
    void (*check)(void);
};
void host_check_start(struct host_check *check);

#endif
