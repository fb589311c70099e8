/* Checks that this member could continue a file:// backup if it became the leader. */
#include "host_checks.h"

#include "chorad/base/clock.h"
#include "chorad/base/metrics.h"
#include "chorad/base/units.h"
#include "chorad/data_dir.h"
#include "chorad/identity.h"
#include "host_metrics.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SHARE_HANGS_NS (10 * NS_PER_S)

static struct {
    char *path;
    struct data_path wal;
    struct metric *problem;
    atomic_bool is_usable;
    _Atomic uint64_t
        waiting_since_ns; /* for the file system; 0: it does not wait */
} backup_dir;

static double read_backup_dir_usable(void *arg)
{
    uint64_t since_ns = atomic_load(&backup_dir.waiting_since_ns);

    (void)arg;
    return atomic_load(&backup_dir.is_usable) &&
           (since_ns == 0 || clock_mono_ns() - since_ns < SHARE_HANGS_NS);
}

/* The history's folder tells the share from an empty mount point. It may be missing until the
 * member has learned that the history has a backup. */
static int check_history_folder(const struct identity *identity,
                                struct errmsg *msg)
{
    char *folder =
        mem_printf("%s/%016" PRIx64, backup_dir.path, identity->history);
    bool must_exist =
        identity->history != 0 && identity->backup_history == identity->history;
    int err = 0;

    atomic_store(&backup_dir.waiting_since_ns, clock_mono_ns());
    if (access(folder, R_OK | W_OK | X_OK) != 0 &&
        (errno != ENOENT || must_exist))
        err = err_errno(msg, errno, "%s", folder);
    atomic_store(&backup_dir.waiting_since_ns, 0);
    free(folder);
    return err;
}

static void check_backup_dir(void)
{
    struct errmsg msg = {""};
    struct identity identity;
    int err;

    if (identity_read_file(backup_dir.wal.text, 0, &identity, NULL) < 0)
        return;
    err = check_history_folder(&identity, &msg);
    host_metrics_describe(&backup_dir.problem, "backup-directory",
                          err < 0 ? msg.text : NULL);
    atomic_store(&backup_dir.is_usable, err == 0);
}

void backup_dir_check_start(const struct config *config)
{
    static struct host_check check = {"check-backup", check_backup_dir};
    const char *url = config->backup.url + strspn(config->backup.url, " ");

    if (strncmp(url, "file:///", strlen("file:///")) != 0)
        return;
    backup_dir.path = mem_strdup(url + strlen("file://"));
    backup_dir.wal = data_wal_path(config->data_dir, config->wal_dir);
    atomic_store(&backup_dir.is_usable, true);
    metric_read(METRIC_GAUGE, "chorad_backup_directory_usable",
                "0 if this member lacks the file:// backup, may not write to "
                "it, or gets no response from its file system.",
                NULL, 0,
                (struct metric_source){.read = read_backup_dir_usable});
    host_check_start(&check);
}
