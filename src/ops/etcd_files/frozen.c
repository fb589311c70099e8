/* Hides etcd's database from backup jobs while etcd could still use it.
 *
 * In a cluster with few writes, a return to etcd can stay possible for months.
 * A job that copies member/snap/db would save the same old data all that time.
 * The file is therefore renamed to db.frozen, and an operator who returns to
 * etcd renames it back. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"

/* Never replaces a file. Returns whether it has renamed one. */
static bool rename_database(const char *data_dir, const char *from_name,
                            const char *to_name)
{
    struct data_path from = data_path(data_dir, from_name);
    struct data_path to = data_path(data_dir, to_name);
    struct errmsg msg = {""};

    if (!file_exists(from.text) || file_exists(to.text))
        return false;
    if (file_rename_durably(from.text, to.text, &msg) == 0)
        return true;
    log_warn("failed to rename etcd's database; a copy of it is not a backup",
             LOG_STR("error", msg.text));
    return false;
}

void leftover_hide(const char *data_dir)
{
    struct leftover db;

    /* A file that an operator has put there is left for the next startup to report. */
    if (!file_exists(data_path(data_dir, DATA_ETCD_DB).text) ||
        leftover_read(data_dir, &db, NULL) < 0 || !db.note.exists ||
        leftover_is_foreign(&db, 0))
        return;
    if (rename_database(data_dir, DATA_ETCD_DB, DATA_ETCD_DB_FROZEN))
        log_warn(
            "renamed etcd's database, because a copy of it is not a backup",
            LOG_STR("path", data_path(data_dir, DATA_ETCD_DB_FROZEN).text),
            LOG_STR("remedy",
                    "take backups with `etcdctl snapshot save`; to return to "
                    "etcd, see README.chorad in the data directory"));
}

void leftover_reveal(const char *data_dir)
{
    (void)rename_database(data_dir, DATA_ETCD_DB_FROZEN, DATA_ETCD_DB);
}

void leftover_warn_if_frozen(const char *data_dir)
{
    struct data_path path = data_path(data_dir, DATA_ETCD_DB);

    if (file_exists(path.text))
        log_warn("etcd's database is no longer updated, so a copy of it is not "
                 "a backup",
                 LOG_STR("path", path.text),
                 LOG_STR("remedy",
                         "take backups with `etcdctl snapshot save`; the file "
                         "will be renamed in a minute"));
}
