/* Finds the settings of the member in whose environment a command runs. The command then acts
 * for that member: it takes the values that its flags leave out from those settings.
 *
 * The first of these that exists is used:
 *
 *   1. the settings file of --dir;
 *   2. in a container whose main process is the server, its flags and the ETCD_* variables;
 *   3. the command's ETCD_* variables, if they describe a member: ETCD_CONFIG_FILE, or both
 *      ETCD_NAME and ETCD_DATA_DIR. In the container image, one of those two is enough;
 *   4. /etc/default/chorad, if it is readable and sets any ETCD_* variable.
 *
 * The dispatcher sets `invocation.member` to the result. It is NULL if there is no such member,
 * and always under the name etcdutl. */
#ifndef CHORAD_CMD_MEMBER_SETTINGS_H
#define CHORAD_CMD_MEMBER_SETTINGS_H

#include "chorad/base/env_file.h"
#include "chorad/config.h"
#include "cmd/backup_flags.h"
#include "cmd/cli.h"

/* Selects the commands that a hint names for stopping and starting a member. */
enum member_platform {
    MEMBER_ON_HOST,
    MEMBER_IN_CONTAINER,
    MEMBER_IN_POD,
};

struct member_settings {
    /* As the server would have them, with defaults. config_is_set shows which were given.
     * Call member_settings_check before reading anything but `config.backup`. */
    struct config config;
    /* For messages: "the environment", "the server's command line", or a file's path. */
    char *origin;
    enum member_platform platform;
    /* The variables of a host's settings file. Empty for the other origins. */
    struct env_list file_variables;
    /* Why the server would refuse these settings. Empty if they are valid. */
    struct errmsg problem;
    /* If these settings have no backup location: only the ETCD_BACKUP_* variables of the host's
     * settings file. Otherwise, or without that file, NULL. */
    struct member_settings *host_backup;
};

/* Returns the settings, to be freed with member_settings_free, or NULL. `dir` is the value
 * of --dir, or NULL. */
struct member_settings *member_settings_find(const char *dir);
void member_settings_free(struct member_settings *member);

/* ERR_INVALID if the server would refuse the settings. */
int member_settings_check(const struct member_settings *member,
                          struct errmsg *msg);

/* Returns `member`, or NULL if the name or the data directory is another member's. Each argument
 * may be NULL. */
const struct member_settings *member_settings_of(
    const struct member_settings *member, const char *name,
    const char *data_dir);

/* Prints on stderr that the command acts for the member, and what it has taken from the
 * settings, as in "the data directory /etcd-data". */
void member_settings_announce(const struct member_settings *member,
                              const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* If `backup` has no URL, takes the member's with its S3 settings, and returns true. It also
 * exports the AWS_* and proxy variables of a settings file. `member` may be NULL. */
bool member_settings_fill_backup(const struct member_settings *member,
                                 struct backup_options *backup);
/* The same, but announces it. */
void member_settings_take_backup(const struct member_settings *member,
                                 struct backup_options *backup);

/* Exports the proxy variables of a settings file, and its AWS_* variables unless the process
 * has credentials. Variables that are already set keep their values. */
void member_settings_export_s3_variables(const struct env_list *variables);

#endif
