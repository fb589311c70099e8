/* Finds a member's database, and makes a verified copy without changing the original. */
#include "cmd/offline.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool names_directory(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

bool database_is_meant(const char *path)
{
    return names_directory(path) || store_is_file(path);
}

/* etcd's database counts only if chorad has not imported it, because it is out of date
 * afterwards. */
static bool is_etcd_data_dir(const char *dir)
{
    bool has_store = false;

    (void)data_store_exists(data_path(dir, DATA_STORE).text, &has_store, NULL);
    return !has_store && file_exists(data_path(dir, DATA_ETCD_DB).text) &&
           !file_exists(data_path(dir, DATA_README).text);
}

static int no_database_in(const char *dir, struct errmsg *msg)
{
    struct data_path etcd = data_path(dir, DATA_ETCD_DB);

    if (is_etcd_data_dir(dir))
        return err_set(msg, ERR_NOTFOUND,
                       "%s is an etcd data directory; start chorad on it to "
                       "import it, or pass its database, %s, which lacks the "
                       "writes that are only in the WAL",
                       dir, etcd.text);
    return err_set(msg, ERR_NOTFOUND,
                   "%s is not a regular file, and has no " DATA_STORE_FILE
                   "; pass a snapshot file or a chorad data directory",
                   dir);
}

static int find_database_file(struct database *db, const char *path,
                              struct errmsg *msg)
{
    static const char *const names[] = {
        DATA_STORE_FILE, DATA_NAME_STORE "/data.mdb", "data.mdb"};

    db->is_file = !names_directory(path);
    if (db->is_file) {
        db->file = mem_strdup(path);
        return 0;
    }
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct data_path file = data_path(path, names[i]);
        bool exists;
        int err = file_check_exists(file.text, &exists, msg);

        if (err == 0 && exists)
            db->file = mem_strdup(file.text);
        if (err < 0 || exists)
            return err;
    }
    return no_database_in(path, msg);
}

/* Finds the directories of a member that has lost its store's file. */
static bool find_lost_database(struct database *db, const char *dir)
{
    struct data_path kv_dir = data_path(dir, DATA_STORE);

    if (is_etcd_data_dir(dir) ||
        (!names_directory(kv_dir.text) &&
         !names_directory(data_path(dir, DATA_WAL).text)))
        return false;
    db->is_lost = true;
    db->file = mem_strdup(data_path(dir, DATA_STORE_FILE).text);
    db->kv_dir = mem_strdup(kv_dir.text);
    db->wal_dir = mem_strdup(data_path(dir, DATA_WAL).text);
    db->snap_dir = mem_strdup(data_path(dir, DATA_SNAP).text);
    return true;
}

/* kv_dir, which has the lock, is found with links resolved. wal/ and snap/ are
 * looked for next to kv/ as given, because kv/ may be a link to another
 * disk. */
static int find_database_dirs(struct database *db, struct errmsg *msg)
{
    char *real = realpath(db->file, NULL);
    char *given = mem_strdup(db->file);
    char *dir = dirname(given);
    char *member = NULL;
    int err = real == NULL ? err_errno(msg, errno, "%s", db->file) : 0;

    if (err == 0) {
        db->kv_dir = mem_strdup(dirname(real));
        if (strcmp(basename(dir), DATA_NAME_STORE) == 0)
            member = mem_strdup(dirname(dir));
        else if (file_is_same(db->file,
                              data_path(db->kv_dir, "../kv/data.mdb").text))
            member = mem_printf("%s/..", db->kv_dir);
    }
    if (member != NULL) {
        db->wal_dir = mem_printf("%s/wal", member);
        db->snap_dir = mem_printf("%s/snap", member);
    }
    free(member);
    free(given);
    free(real);
    return err;
}

static int database_in_use(const struct database *db, struct errmsg *msg)
{
    return err_set(msg, ERR_BUSY,
                   "%s is in use by a running member or another command; stop "
                   "it first, or use `etcdctl snapshot save`",
                   db->file);
}

int database_open(struct database *db, const char *path, struct errmsg *msg)
{
    int err;

    *db = (struct database){.lock = -1};
    err = find_database_file(db, path, msg);
    if (err == 0)
        err = find_database_dirs(db, msg);
    /* The lock protects only data.mdb, so a copy under another name needs
     * none. */
    if (err == 0 &&
        file_is_same(db->file, data_path(db->kv_dir, "data.mdb").text))
        err = store_lock_shared(db->kv_dir, &db->lock, msg);
    return err == ERR_BUSY ? database_in_use(db, msg) : err;
}

int database_open_lost(struct database *db, const char *path,
                       struct errmsg *msg)
{
    int err = database_open(db, path, msg);

    if (err != ERR_NOTFOUND || db->file != NULL ||
        !find_lost_database(db, path))
        return err;
    err = store_lock_shared(db->kv_dir, &db->lock, msg);
    return err == ERR_BUSY ? database_in_use(db, msg) : err;
}

int database_damaged(struct errmsg *msg)
{
    return err_set(
        msg, ERR_CORRUPT,
        "%.280s; the database is damaged, or it changed while it was "
        "copied. Use another member's data or a backup. Back up a "
        "running member with `etcdctl snapshot save` or --backup-url",
        msg->text);
}

static int report_verified(void *meter, uint64_t done, uint64_t total)
{
    progress_meter_at(meter, done, total, done);
    return 0;
}

int database_copy(const struct database *db, const char *kv_dir, bool progress,
                  struct errmsg *msg)
{
    struct progress_meter meter;
    bool spans_commits = false;
    const struct store_verify verify = {.records = true,
                                        .name = db->file,
                                        .spans_commits = &spans_commits,
                                        .progress = report_verified,
                                        .arg = &meter};
    int err = store_copy_file(db->file, kv_dir, msg);

    if (err == 0) {
        tool_progress_meter(&meter, progress, "checking pages");
        err = store_verify(kv_dir, &verify, msg);
        progress_meter_end(&meter);
    }
    if (spans_commits)
        (void)fprintf(stderr,
                      "Warning: %s changed while it was copied. Its pages "
                      "verify, but a few may be newer than the others; prefer "
                      "a snapshot, or check the data\n",
                      db->file);
    if (err == ERR_BUSY)
        return database_in_use(db, msg);
    return err == ERR_CORRUPT ? database_damaged(msg) : err;
}

void database_close(struct database *db)
{
    if (db->file != NULL && db->lock >= 0)
        (void)close(db->lock);
    free(db->file);
    free(db->kv_dir);
    free(db->wal_dir);
    free(db->snap_dir);
    *db = (struct database){0};
}
