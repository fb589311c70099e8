/* Runs "chorad backup list" and "verify" on this host's backup, unless another is given. */
#include "restore.h"

#include "chorad/base/defaults.h"
#include "cmd/backup.h"

static int run_on_host_backup(int (*run)(const struct options *options),
                              const struct options *given)
{
    struct options options = *given;
    struct env_list settings = {0};
    int code;

    if (!location_is_given(&given->backup) &&
        env_file_read(DEFAULT_SETTINGS_FILE, &settings, NULL) == 0) {
        options.backup.url = env_list_get(&settings, "ETCD_BACKUP_URL");
        restore_take_s3_settings(&settings, &options.backup);
    }
    code = run(&options);
    env_list_close(&settings);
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
