/* Checks whether --backup-url holds a backup, before an empty cluster is founded. */
#include "internal.h"

#include "node/backup.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* --start-empty-after names the newest history, so it stops matching once the
 * new cluster has backed up its own. */
int boot_list_backup(struct boot *boot, struct errmsg *msg)
{
    const struct node_config *config = boot->startup->config;
    char newest[sizeof("0123456789abcdef")];
    uint64_t history = 0;
    int err = config->backup.url != NULL
                  ? uploader_newest_history(&config->backup, &history, msg)
                  : 0;

    if (err < 0)
        return err_wrap(msg, err,
                        "cannot check that --backup-url is unused, so no new "
                        "cluster is created");
    (void)snprintf(newest, sizeof(newest), "%016" PRIx64, history);
    if (history == 0 || strcmp(config->start_empty_after, newest) == 0) {
        startup_set(&boot->facts, BACKUP_NONE);
        return 0;
    }
    startup_set(&boot->facts, BACKUP_FOUND);
    (void)err_set(&boot->cause, ERR_EXISTS,
                  "refusing to create an empty cluster: %s holds a backup. "
                  "Start the other members, restore the backup, or pass "
                  "--start-empty-after %s (in Helm, backup.startEmptyAfter)",
                  config->backup.url, newest);
    return 0;
}
