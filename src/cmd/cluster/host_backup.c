/* Runs "chorad backup list", "backup verify" and "undo" with this host's backup, unless
 * another is given. */
#include "restore.h"

#include "chorad/base/defaults.h"
#include "chorad/base/file.h"
#include "cmd/backup.h"
#include "cmd/undo.h"

#include <stdlib.h>

/* A member that was set up without --dir is also reached with --dir /etc/chorad. */
static char *host_settings_path(const char *dir)
{
    char *path = dir != NULL ? mem_printf("%s/chorad.env", dir) : NULL;

    if (dir != NULL && (file_exists(path) || !file_is_same(dir, "/etc/chorad")))
        return path;
    free(path);
    return mem_strdup(DEFAULT_SETTINGS_FILE);
}

static int run_on_host_backup(int (*run)(const struct options *options),
                              const struct options *given)
{
    struct options options = *given;
    struct env_list settings = {0};
    char *path = host_settings_path(given->cluster.dir);
    int code;

    if (!location_is_given(&given->backup) &&
        env_file_read(path, &settings, NULL) == 0) {
        options.backup.url = env_list_get(&settings, "ETCD_BACKUP_URL");
        restore_take_s3_settings(&settings, &options.backup);
    }
    code = run(&options);
    env_list_close(&settings);
    free(path);
    return code;
}

int cluster_backup_list_run(const struct options *options)
{
    return run_on_host_backup(backup_list_run, options);
}

int cluster_backup_verify_run(const struct options *options)
{
    return run_on_host_backup(backup_verify_run, options);
}

int cluster_undo_run(const struct options *options)
{
    return run_on_host_backup(undo_command_run, options);
}
