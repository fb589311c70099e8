/* Opens and locks an existing data directory, and prepares a new one. */
#include "cmd/offline.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/data_dir.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

int place_name(struct place *place, const struct data_dirs *dirs,
               struct errmsg *msg)
{
    bool is_etcd;
    bool has_store = false;
    int err;

    *place = (struct place){0};
    if (dirs->data_dir == NULL || dirs->data_dir[0] == '\0')
        return err_set(msg, ERR_INVALID, "--data-dir is required");
    place->data_dir = mem_strdup(dirs->data_dir);
    place->kv_dir = mem_strdup(data_path(dirs->data_dir, DATA_STORE).text);
    place->wal_dir =
        mem_strdup(data_wal_path(dirs->data_dir, dirs->wal_dir).text);
    err = data_layout_check(dirs->data_dir, dirs->wal_dir, msg);
    /* Only a chorad data directory has a store. */
    if (err < 0 ||
        (data_store_exists(place->kv_dir, &has_store, NULL) == 0 && has_store))
        return err;
    if (store_is_file(dirs->data_dir) ||
        file_exists(data_path(dirs->data_dir, "data.mdb").text) ||
        file_exists(data_path(dirs->data_dir, "kv/data.mdb").text))
        return err_set(msg, ERR_NOTFOUND,
                       "%s is only a part of a data directory; pass the "
                       "directory that contains member/. `chorad hashkv` "
                       "verifies a database by itself, and `chorad snapshot "
                       "restore --skip-hash-check` restores it",
                       dirs->data_dir);
    is_etcd = file_exists(data_path(dirs->data_dir, DATA_ETCD_DB).text);
    err = err_set(msg, ERR_NOTFOUND,
                  is_etcd ? "%s is an etcd data directory; start chorad on it "
                            "once to import it"
                          : "no member data in %s; check the path",
                  dirs->data_dir);
    return data_old_mention(dirs->data_dir, err, msg);
}

static int member_runs(const struct place *place, struct errmsg *msg)
{
    return err_set(
        msg, ERR_BUSY,
        "%s is in use by a running member or another command; stop it first",
        place->data_dir);
}

int place_open(struct place *place, const struct data_dirs *dirs,
               struct errmsg *msg)
{
    struct store_config config = {0};
    int err = place_name(place, dirs, msg);

    if (err < 0)
        return err;
    config.dir = place->kv_dir;
    err = store_open(&config, &place->store, msg);
    return err == ERR_BUSY ? member_runs(place, msg) : err;
}

/* Locks the store without opening it, so that check_directory can verify the
 * pages before LMDB reads them. */
int place_lock(const struct place *place, int *fd, struct errmsg *msg)
{
    int err = store_lock(place->kv_dir, fd, msg);

    return err == ERR_BUSY ? member_runs(place, msg) : err;
}

void place_close(struct place *place)
{
    if (place->store != NULL)
        store_close(place->store);
    free(place->data_dir);
    free(place->kv_dir);
    free(place->wal_dir);
    *place = (struct place){0};
}

/* ---- new data directories ---- */

/* lost+found is allowed, because the directory may be a mount point. The audit log stays,
 * because it explains the accident that the restore repairs. */
static bool is_foreign_file(const char *name)
{
    return strcmp(name, DATA_NEW) != 0 && strcmp(name, DATA_AUDIT) != 0 &&
           strcmp(name, "lost+found") != 0;
}

/* New data is never mixed with existing files, not even with an empty one. */
static int check_empty(const char *dir, struct errmsg *msg)
{
    struct dir_list list;
    int err = dir_list_read_if_exists(&list, dir, msg);

    for (size_t i = 0; i < list.count && err == 0; i++)
        if (is_foreign_file(list.entries[i].name))
            err = err_set(msg, ERR_EXISTS,
                          "data-dir \"%s\" not empty: it contains %s; use an "
                          "empty or new directory",
                          dir, list.entries[i].name);
    dir_list_close(&list);
    return err;
}

int place_prepare(const char *dir, struct errmsg *msg)
{
    struct data_path tmp = data_path(dir, DATA_NEW);
    int err = check_empty(dir, msg);

    if (err == 0)
        /* An existing member.tmp is left from an interrupted attempt, because a
         * successful one renames it. */
        err = file_remove_tree(tmp.text, msg);
    if (err == 0)
        err = file_make_dirs(tmp.text, msg);
    return err;
}

int tool_make_temp_dir(const char *purpose, char **dir, struct errmsg *msg)
{
    const char *tmp = getenv("TMPDIR");
    int err;

    *dir = mem_printf("%s/chorad-%s-XXXXXX",
                      tmp != NULL && tmp[0] != '\0' ? tmp : "/tmp", purpose);
    if (mkdtemp(*dir) != NULL)
        return 0;
    err = err_errno(msg, errno, "%s", *dir);
    free(*dir);
    *dir = NULL;
    return err;
}

int place_finish(const char *dir, struct errmsg *msg)
{
    struct data_path tmp = data_path(dir, DATA_NEW);
    int err = file_sync_dir(tmp.text, msg);

    /* The rename is atomic, so a member never starts on a partial directory. */
    return err < 0 ? err
                   : file_rename_durably(tmp.text,
                                         data_path(dir, DATA_MEMBER).text, msg);
}
