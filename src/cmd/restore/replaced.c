/* Reads the data of a stopped member that a restore replaces, and names its new place. */
#include "cmd/replacement.h"

#include "chorad/auth.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <fnmatch.h>
#include <stdlib.h>

/* Returns the rest of `path` from the name `member` on, or NULL if it leads elsewhere. */
static const char *path_in_member(const char *data_dir, const char *path)
{
    size_t len = strlen(data_dir);
    const char *rest;

    if (strncmp(path, data_dir, len) != 0)
        return NULL;
    rest = path + len + strspn(path + len, "/");
    return rest > path && rest[-1] == '/' &&
                   fnmatch(DATA_MEMBER "?(/*)", rest, FNM_EXTMATCH) == 0
               ? rest
               : NULL;
}

int replaced_find_wal_dir(const char *data_dir, const char *dir,
                          const char **out, struct errmsg *msg)
{
    char real_data_dir[PATH_MAX];
    char real_dir[PATH_MAX];
    const char *rest;

    *out = NULL;
    if (dir == NULL || dir[0] == '\0')
        return 0;
    rest = path_in_member(data_dir, dir);
    if (rest == NULL && realpath(data_dir, real_data_dir) != NULL &&
        realpath(dir, real_dir) != NULL)
        rest = path_in_member(real_data_dir, real_dir);
    if (rest == NULL)
        *out = dir;
    else if (fnmatch(DATA_MEMBER "+(/)wal*(/)", rest, FNM_EXTMATCH) != 0)
        return err_set(
            msg, ERR_INVALID,
            "the WAL directory %s is in the data directory's " DATA_MEMBER
            ", which a restore replaces; stop the member, move any WAL files "
            "to " DATA_WAL ", and remove the setting wal-dir",
            dir);
    return 0;
}

void replaced_read_identity(const char *data_dir, const char *wal_dir,
                            struct identity *out)
{
    if (identity_read_file(data_wal_path(data_dir, wal_dir).text, 0, out,
                           NULL) < 0)
        (void)identity_read_file(data_path(data_dir, DATA_STORE).text, 0, out,
                                 NULL);
}

uint64_t replaced_read_revision(const char *data_dir)
{
    const struct data_dirs at = {.data_dir = data_dir};
    struct errmsg ignored = {""};
    struct place place;
    int64_t revision = 0;

    /* Opening a store would create a missing file. */
    if (!store_is_file(data_path(at.data_dir, DATA_STORE "/data.mdb").text))
        return 0;
    if (place_open(&place, &at, &ignored) < 0 ||
        restore_newest_revision(place.store, &revision, NULL) < 0)
        revision = 0;
    place_close(&place);
    return (uint64_t)revision;
}

void replaced_read_access(const char *data_dir, struct restore_later *later)
{
    const struct data_dirs at = {.data_dir = data_dir};
    struct errmsg ignored = {""};
    struct place place;
    struct auth *auth;

    log_set_level(LOG_FATAL);
    if (place_open_existing(&place, &at, &ignored) == 0 &&
        auth_open(place.store, NULL, AUTH_COST_DEFAULT, &auth, &ignored) == 0) {
        restore_list_records(auth, &later->records);
        restore_later_add_users(later, auth);
        auth_close(auth);
    }
    place_close(&place);
    log_set_level(LOG_ERROR);
}

void replaced_read_members(const char *data_dir, struct cluster_list *out)
{
    const struct data_dirs at = {.data_dir = data_dir};
    struct errmsg ignored = {""};
    struct place place;

    *out = (struct cluster_list){0};
    log_set_level(LOG_FATAL);
    if (place_open_existing(&place, &at, &ignored) == 0)
        (void)restore_read_members(place.store, out, &ignored);
    place_close(&place);
    log_set_level(LOG_ERROR);
}

/* Old data that an operator has moved back meets a later cluster's WAL in --wal-dir. */
bool replaced_is_wal_of_store(const char *wal_dir, const char *old_data)
{
    struct identity of_store;
    struct identity of_wal;
    bool exists = false;

    if (wal_exists(wal_dir, &exists, NULL) < 0 || !exists)
        return false;
    return identity_read_file(data_path(old_data, DATA_STORE).text, 0,
                              &of_store, NULL) < 0 ||
           identity_read_file(wal_dir, 0, &of_wal, NULL) < 0 ||
           of_store.n == 0 || identity_is_related(&of_wal, &of_store);
}

static void print_replaced_part(const char *path, FILE *out)
{
    if (file_exists(path))
        (void)fprintf(out,
                      "A part of the old data is in %s. Keep it as long as "
                      "the rest.\n",
                      path);
}

void replaced_print_dirs(const struct data_layout *layout, const char *wal_dir,
                         const char *name, FILE *out)
{
    struct data_path old_data = data_path(layout->data_dir, name);
    struct data_path old_wal =
        data_path(data_wal_path(layout->data_dir, wal_dir).text, name);

    if (file_exists(old_data.text))
        (void)fprintf(
            out,
            "The old data is in %s. Delete it when you no longer need it.\n",
            old_data.text);
    for (enum data_part part = 0; part < DATA_PARTS; part++) {
        struct data_path dir = data_member_aside_path(layout, part, name);

        if (!file_is_same(dir.text, old_wal.text))
            print_replaced_part(dir.text, out);
    }
    print_replaced_part(old_wal.text, out);
}
