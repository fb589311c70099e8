/* Replaces a stopped cluster by restoring one member that has --auto-rejoin.
 *
 * The new data lists all members of the settings, and its identity has `restored_ms`. When the
 * other members see that, they move their own data aside, and receive a snapshot.
 *
 * A whole data directory is built in DATA_NEW, and the old data moves only once that is complete.
 * While DATA_NEW exists, a member without data does not start, so it founds no empty cluster after
 * an interruption. The data and WAL directories may be mount points, so only their entries move. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/quote.h"
#include "chorad/base/units.h"
#include "server/image.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/param.h>
#include <unistd.h>

struct whole_restore {
    const struct restore_job *job;
    struct replacement next;
    struct data_old_move move; /* has the member's directories */
    struct data_layout layout;
    struct data_path new_data;
    struct data_path new_wal;      /* only with a separate WAL directory */
    struct data_old_name old_name; /* empty until the old data begins to move */
    struct cluster_list unlisted;  /* old members that the settings lack */
    int store_lock;
    struct errmsg *msg;
};

/* ---- the old data ---- */

static int resume_interrupted_move(void *arg, const char *name)
{
    const struct whole_restore *w = arg;
    struct data_path old = data_path(w->move.data_dir, name);

    return file_exists(data_path(old.text, DATA_NAME_INCOMPLETE).text)
               ? data_old_resume_move(&w->move, name, w->msg)
               : 0;
}

static int settle_layout(struct whole_restore *w)
{
    const char *data_dir = w->move.data_dir;
    int err = data_layout_check_store_file(data_dir, w->msg);

    if (err == 0)
        err = data_old_drop_obsolete_marks(data_dir, w->msg);
    return err < 0 ? err
                   : data_old_for_each(data_dir, resume_interrupted_move, w,
                                       w->msg);
}

/* Returns the backup history to prefer, or 0. One without a parent is not preferred, because
 * it may be that of an empty cluster, founded after all data was lost. */
static uint64_t read_old_member(struct whole_restore *w)
{
    struct replacement *next = &w->next;
    struct identity old;
    uint64_t revision;

    log_set_level(LOG_FATAL);
    replaced_read_identity(w->move.data_dir, w->move.wal_dir, &old);
    revision = replaced_read_revision(w->move.data_dir);
    replaced_read_access(w->move.data_dir, &next->later);
    log_set_level(LOG_ERROR);
    next->old_revision = MAX(old.revision, revision);
    next->old_history = old.history;
    if (next->later.auth_revision > 0)
        buf_printf(&next->later.checked, "this member's old data");
    return old.parent != 0 ? old.history : 0;
}

static void unlock_old_store(struct whole_restore *w)
{
    if (w->store_lock >= 0)
        (void)close(w->store_lock);
    w->store_lock = -1;
}

static int require_all_stopped(struct whole_restore *w)
{
    int err = restore_check_peers_stopped(w->job->member, &w->unlisted, w->msg);

    unlock_old_store(w);
    return err < 0
               ? err
               : restore_lock_old_store(w->job->member, &w->store_lock, w->msg);
}

/* ---- the new data ---- */

static int edit_for_peers(void *arg, struct store *store,
                          struct restore_edits *edits, struct errmsg *msg)
{
    struct whole_restore *w = arg;
    const struct restore_later *later = edits->later;
    bool has_access = later->auth_revision > 0 || later->records.len > 0 ||
                      later->unchecked.len > 0;

    restore_note_source_members(w->job, &edits->source_members, &w->unlisted);
    edits->restored_ms = clock_wall_ns() / NS_PER_MS;
    restore_warn_of_access(store, has_access ? later : NULL);
    return restore_keep_later(store, edits, msg);
}

static int remove_new_data(const struct whole_restore *w, struct errmsg *msg)
{
    int err = file_remove_tree(w->new_data.text, msg);

    return err < 0 || w->move.wal_dir == NULL
               ? err
               : file_remove_tree(w->new_wal.text, msg);
}

/* The members are checked again, because the build can take long. */
static int install_new_data(void *arg, struct errmsg *msg)
{
    struct whole_restore *w = arg;
    const char *data_dir = w->move.data_dir;
    const char *wal_dir = w->move.wal_dir;
    int err = require_all_stopped(w);

    if (err == 0)
        err = data_member_check_space(&w->layout, w->new_data.text, msg);
    if (err < 0)
        return err;
    /* The owner of the old data is known only until that moves. The caller reports a failure. */
    (void)image_return_data(w->new_data.text, w->new_wal.text, data_dir, NULL);
    err = data_old_move_aside(&w->move, &w->old_name, msg);
    /* The store comes last, so that it is never in place without its WAL. */
    if (err == 0 && wal_dir != NULL)
        err =
            data_move_entries(w->new_wal.text, wal_dir, DATA_WAL_ENTRIES, msg);
    if (err == 0)
        err = data_member_move_in(w->new_data.text, data_dir, msg);
    return err < 0 ? data_old_mention(data_dir, err, msg) : 0;
}

static int build_and_install(struct whole_restore *w)
{
    struct restore_request request = w->job->request;
    struct restore_hook hook = {edit_for_peers, install_new_data, w};
    int err = settle_layout(w);

    unlock_old_store(w);
    if (err == 0)
        err = restore_check_old_members(w->job, &w->unlisted, w->msg);
    if (err == 0) {
        hook.history = read_old_member(w);
        err = restore_lock_old_store(w->job->member, &w->store_lock, w->msg);
    }
    if (err == 0)
        err = remove_new_data(w, w->msg);
    if (err == 0)
        err = file_make_dirs(w->new_data.text, w->msg);
    request.host_data_dir = w->move.data_dir;
    request.host_wal_dir = w->move.wal_dir;
    request.data_dir = w->new_data.text;
    request.wal_dir = w->new_wal.text;
    request.hook = &hook;
    if (err == 0)
        err = replacement_build(&w->next, request, w->job->target, w->msg);
    if (err == 0 || w->old_name.text[0] == '\0')
        (void)remove_new_data(w, NULL);
    return err;
}

/* ---- the result ---- */

static void print_way_back(const struct whole_restore *w)
{
    struct data_path old = data_path(w->move.data_dir, w->old_name.text);
    char *word = quote_shell_text(bytes_of_string(old.text));
    bool has_store = store_is_file(data_path(old.text, DATA_STORE_FILE).text);

    if (has_store)
        (void)fprintf(w->job->out,
                      "To return to it, restore again with: chorad snapshot "
                      "restore %s --skip-hash-check\n",
                      word);
    if (has_store && w->job->member->config.n_members > 1)
        (void)fputs(
            "That loses any writes that only other members had received. To "
            "keep them, run \"chorad recover inspect --data-dir DIR\" on the "
            "old data of each member, and restore on the one with the highest "
            "last_term, then last_index.\n",
            w->job->out);
    free(word);
}

static void print_replacement(const struct whole_restore *w)
{
    const struct restore_job *job = w->job;
    const struct member_settings *member = job->member;

    (void)fprintf(job->out, "%s is restored to revision %" PRIu64 ".\n",
                  member->config.name, w->next.source_revision);
    replacement_print_dropped(&w->next, job->out);
    replacement_print_revision(&w->next, job->out);
    replacement_print_backup(&w->next, job->out);
    replaced_print_dirs(&w->layout, w->move.wal_dir, w->old_name.text,
                        job->out);
    print_way_back(w);
    if (member->config.n_members > 1)
        (void)fprintf(
            job->out,
            "Do not restore the other members. They move their old data "
            "aside, and take the data of %s.\n",
            member->config.name);
    (void)fprintf(job->out, "Next, start all members%s\n",
                  member->platform == MEMBER_IN_CONTAINER
                      ? ": docker compose up -d"
                      : ".");
}

static void correct_report(const struct whole_restore *w, json_object *report)
{
    json_object_object_add(report, "dataDir",
                           json_object_new_string(w->move.data_dir));
    if (!w->next.is_bump_given)
        json_object_object_add(report, "newRevision",
                               json_object_new_uint64(w->next.revision));
}

/* ---- the whole restore ---- */

/* Two restores would remove each other's new data. */
static int lock_data_dir(const char *dir, int *fd, struct errmsg *msg)
{
    int err = file_make_dirs(dir, msg);

    if (err < 0)
        return err;
    *fd = open(dir, O_DIRECTORY | O_CLOEXEC);
    if (*fd < 0)
        return err_errno(msg, errno, "open %s", dir);
    if (flock(*fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK)
        return 0;
    return err_set(
        msg, ERR_BUSY,
        "another restore is writing to %s; wait until it has finished", dir);
}

int restore_whole_cluster(const struct restore_job *job, struct errmsg *msg)
{
    const struct restore_request *request = &job->request;
    struct whole_restore w = {
        .job = job,
        .next = {.backup = &job->backup,
                 .replaces_cluster = true,
                 .is_bump_given = request->is_bump_given,
                 .quota_bytes = job->member->config.quota_backend_bytes},
        .move = {request->data_dir, request->wal_dir, DATA_MOVER_RESTORE,
                 replaced_is_wal_of_store},
        .new_data = data_path(request->data_dir, DATA_NEW),
        .store_lock = -1,
        .msg = msg,
    };
    int dir_lock = -1;
    int err =
        data_layout_read(request->data_dir, request->wal_dir, &w.layout, msg);

    if (request->wal_dir != NULL)
        w.new_wal = data_path(request->wal_dir, RESTORE_NEW_WAL);
    if (err == 0)
        err = require_all_stopped(&w);
    if (err == 0)
        err = lock_data_dir(request->data_dir, &dir_lock, msg);
    if (err == 0)
        err = build_and_install(&w);
    if (err == 0)
        print_replacement(&w);
    if (err == 0 && request->report != NULL)
        correct_report(&w, request->report);
    restore_later_close(&w.next.later);
    cluster_list_close(&w.unlisted);
    unlock_old_store(&w);
    if (dir_lock >= 0)
        (void)close(dir_lock);
    return err;
}
