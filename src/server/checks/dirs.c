/* Checks the data directories before startup. An unfinished restore and a layout that
 * cannot work are fatal. Unexpected files and permissions cause warnings with etcd's messages. */
#include "dirs.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"

#include <stdlib.h>
#include <string.h>

static bool is_own_name(const char *name)
{
    static const char *const own[] = {DATA_MEMBER,    DATA_AUDIT,
                                      DATA_README,    (DATA_README ".tmp"),
                                      DATA_NAME_LOST, DATA_REJOIN_PENDING};

    for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++) {
        if (strcmp(name, own[i]) == 0)
            return true;
    }
    return strncmp(name, DATA_OLD_PREFIX, strlen(DATA_OLD_PREFIX)) == 0;
}

/* --wal-dir and --audit-log may name an entry of the data directory. */
static bool is_configured_dir(const struct config *config, const char *name)
{
    struct data_path path = data_path(config->data_dir, name);

    return file_is_same(path.text, config->wal_dir) ||
           file_is_same(path.text, config->audit_log);
}

static void name_strange_files(const struct config *config)
{
    struct dir_list list;

    /* At the first startup, the directory may not exist yet. The check of the layout has
     * already refused one that cannot be read. */
    if (dir_list_read(&list, config->data_dir, NULL) < 0)
        return;
    for (size_t i = 0; i < list.count; i++) {
        const char *name = list.entries[i].name;

        if (!is_own_name(name) && !is_configured_dir(config, name))
            log_warn("found invalid file under data directory",
                     LOG_STR("filename", name),
                     LOG_STR("data-dir", config->data_dir));
    }
    dir_list_close(&list);
}

/* Exits if a restore was interrupted. The member would otherwise find no data,
 * and could found an empty cluster. */
static void refuse_unfinished_restore(const struct config *config)
{
    struct data_path unfinished = data_path(config->data_dir, DATA_NEW);

    if (file_exists(unfinished.text) &&
        !file_exists(data_path(config->data_dir, DATA_MEMBER).text))
        log_fatal("the data directory holds an unfinished restore; run the "
                  "restore again, or remove this path to start without data",
                  LOG_STR("path", unfinished.text));
}

/* The check of the layout refuses a move that is still incomplete. */
static void finish_own_move(const struct config *config)
{
    struct errmsg msg = {""};

    if (data_old_finish_server_move(config->data_dir, config->wal_dir, &msg) <
        0)
        log_warn("failed to finish moving the data from before a restore",
                 LOG_STR("error", msg.text));
}

static void refuse_unusable_layout(const struct config *config)
{
    struct errmsg msg = {""};

    if (data_layout_check(config->data_dir, config->wal_dir, &msg) < 0 ||
        data_layout_check_store_file(config->data_dir, &msg) < 0)
        log_fatal("failed to start", LOG_STR("error", msg.text));
}

/* After an interrupted restore, the member may exit or wait without any data. */
static void name_old_data(const struct config *config)
{
    char *paths = data_old_list(config->data_dir);

    if (paths != NULL)
        log_info("the data directory holds data from before a restore",
                 LOG_STR("paths", paths));
    free(paths);
}

void server_check_dirs(const struct config *config)
{
    static const char *const below[] = {DATA_MEMBER, DATA_SNAP, (DATA_STORE),
                                        DATA_WAL};
    size_t n = sizeof(below) / sizeof(below[0]);

    finish_own_move(config);
    name_old_data(config);
    refuse_unusable_layout(config);
    refuse_unfinished_restore(config);
    name_strange_files(config);
    file_check_dir_mode(config->data_dir);
    for (size_t i = 0; i < n; i++)
        file_check_dir_mode(data_path(config->data_dir, below[i]).text);
    if (config->wal_dir[0] != '\0')
        file_check_dir_mode(config->wal_dir);
}
