/* Moves a stopped member's data to before-restore-TIME, so that a restore can return to it.
 *
 * The data may be on several disks, so no single rename moves it. The file `incomplete`
 * in that directory exists from before the first rename until the last link is made, and
 * names the mover. Once the store has left, the member cannot start until the move is finished. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/mem.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MARK_MAX_BYTES 64

static const char *const mover_names[] = {
    [DATA_MOVER_CLUSTER_RESTORE] = "",
    [DATA_MOVER_RESTORE] = "restore\n",
    [DATA_MOVER_SERVER] = "server\n",
};

static bool moves_wal_dir(const struct data_old_move *move)
{
    return move->wal_dir != NULL && move->wal_dir[0] != '\0';
}

enum data_mover data_old_read_mover(const char *old_data)
{
    enum data_mover mover = DATA_MOVER_SERVER;
    struct buf text = {0};

    (void)file_read(data_path(old_data, DATA_NAME_INCOMPLETE).text,
                    MARK_MAX_BYTES, &text, NULL);
    while (mover != DATA_MOVER_CLUSTER_RESTORE &&
           bytes_cmp(bytes_of(text.data, text.len),
                     bytes_of_string(mover_names[mover])) != 0)
        mover--;
    buf_close(&text);
    return mover;
}

/* With --wal-dir the member has not used member/wal, which may be an outdated copy. */
int data_old_link_wal(const struct data_old_move *move, const char *name,
                      struct errmsg *msg)
{
    struct data_path old_data = data_path(move->data_dir, name);
    struct data_path member = data_path(old_data.text, DATA_MEMBER);
    struct data_path link = data_path(old_data.text, DATA_WAL);
    struct data_path old_wal;
    char target[PATH_MAX];

    if (!moves_wal_dir(move))
        return 0;
    old_wal = data_path(move->wal_dir, name);
    if (!file_exists(member.text) || file_is_same(link.text, old_wal.text) ||
        !data_has_entries(old_wal.text, "*.wal") ||
        (move->is_wal_of_store != NULL &&
         !move->is_wal_of_store(old_wal.text, old_data.text)))
        return 0;
    if (unlink(link.text) != 0 && rmdir(link.text) != 0)
        (void)rename(link.text,
                     data_path(old_data.text, DATA_WAL ".unused").text);
    if (realpath(old_wal.text, target) == NULL ||
        symlink(target, link.text) != 0 || file_sync_dir(member.text, NULL) < 0)
        return err_set(msg, ERR_IO,
                       "cannot create the link %s: %s. Before you return to "
                       "the old data, make that path a link to %s",
                       link.text, strerror(errno), old_wal.text);
    return 0;
}

static int finish_move(const struct data_old_move *move,
                       const struct data_layout *layout, const char *name,
                       struct errmsg *msg)
{
    struct data_path old = data_path(move->data_dir, name);
    /* A restore has its new data in DATA_NEW. For the others, that is a leftover. */
    const char *entries = move->mover == DATA_MOVER_RESTORE
                              ? DATA_REJOIN_PENDING
                              : "@(" DATA_REJOIN_PENDING "|" DATA_NEW ")";
    int err = data_member_move_aside(layout, name, msg);

    if (err == 0)
        err = data_move_entries(move->data_dir, old.text, entries, msg);
    if (err == 0 && moves_wal_dir(move))
        err = data_move_entries(move->wal_dir,
                                data_path(move->wal_dir, name).text,
                                DATA_WAL_ENTRIES, msg);
    if (err < 0)
        return err;
    /* A missing link must not stop the restore. */
    (void)data_old_link_wal(move, name, NULL);
    err = file_remove_durably(data_path(old.text, DATA_NAME_INCOMPLETE).text,
                              msg);
    /* It is empty if the member had no data. */
    (void)rmdir(old.text);
    return err;
}

static bool is_name_taken(const struct data_old_move *move,
                          const struct data_layout *layout, const char *name)
{
    bool is_taken = file_exists(data_path(move->data_dir, name).text) ||
                    (moves_wal_dir(move) &&
                     file_exists(data_path(move->wal_dir, name).text));

    for (enum data_part part = 0; part < DATA_PARTS; part++)
        is_taken |=
            file_exists(data_member_aside_path(layout, part, name).text);
    return is_taken;
}

/* The member's user must be able to see the mark that root leaves. */
static int make_old_dir(const char *data_dir, const char *old,
                        struct errmsg *msg)
{
    struct stat owner;
    int err = file_make_dirs(old, msg);

    if (err == 0 && geteuid() == 0 && stat(data_dir, &owner) == 0)
        (void)!lchown(old, owner.st_uid, owner.st_gid);
    return err;
}

int data_old_move_aside(const struct data_old_move *move,
                        struct data_old_name *name, struct errmsg *msg)
{
    const char *mover = mover_names[move->mover];
    struct data_layout layout;
    struct data_path old;
    time_t now = time(NULL);
    struct tm tm;
    int err = data_layout_read(move->data_dir, move->wal_dir, &layout, msg);

    if (err < 0)
        return err;
    do {
        (void)strftime(name->text, sizeof(name->text),
                       DATA_OLD_PREFIX "%Y%m%dT%H%M%SZ", gmtime_r(&now, &tm));
        now++;
    } while (is_name_taken(move, &layout, name->text));
    old = data_path(move->data_dir, name->text);
    err = make_old_dir(move->data_dir, old.text, msg);
    if (err == 0)
        err = file_write_atomic(data_path(old.text, DATA_NAME_INCOMPLETE).text,
                                mover, strlen(mover), 0644, msg);
    return err < 0 ? err : finish_move(move, &layout, name->text, msg);
}

/* ---- interrupted moves ---- */

static int move_to_unused(const char *from, const char *beside,
                          struct errmsg *msg)
{
    char *to = mem_printf("%s.unused", beside);
    int err;

    for (int i = 1; file_exists(to); i++) {
        free(to);
        to = mem_printf("%s.unused.%d", beside, i);
    }
    err = data_move_file(from, to, msg);
    free(to);
    return err;
}

/* A release that ignores the mark leaves an empty store when its startup fails. That one must not
 * take the place of the store that has moved. */
int data_old_resume_move(const struct data_old_move *move, const char *name,
                         struct errmsg *msg)
{
    struct data_layout layout;
    int err = data_layout_read(move->data_dir, move->wal_dir, &layout, msg);
    const char *part = layout.is_split ? DATA_STORE_FILE : DATA_MEMBER;
    struct data_path current = data_path(move->data_dir, part);
    struct data_path moved =
        data_path(data_path(move->data_dir, name).text, part);

    if (err == 0 && file_exists(moved.text) && file_exists(current.text))
        err = move_to_unused(current.text, moved.text, msg);
    return err < 0 ? err : finish_move(move, &layout, name, msg);
}

struct server_moves {
    struct data_old_move move;
    struct errmsg *msg;
};

static int resume_server_move(void *arg, const char *name)
{
    const struct server_moves *s = arg;

    return data_old_read_mover(data_path(s->move.data_dir, name).text) ==
                   DATA_MOVER_SERVER
               ? data_old_resume_move(&s->move, name, s->msg)
               : 0;
}

int data_old_finish_server_move(const char *data_dir, const char *wal_dir,
                                struct errmsg *msg)
{
    struct server_moves s = {{.data_dir = data_dir, .wal_dir = wal_dir}, msg};
    int err = data_old_drop_obsolete_marks(data_dir, msg);

    return err < 0 ? err
                   : data_old_for_each(data_dir, resume_server_move, &s, msg);
}
