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

#endif
