/* Moves a host's old data to before-restore-TIME, and completes the moves of earlier restores. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/identity.h"

#include <inttypes.h>
#include <stdlib.h>

struct old_move {
    const struct host_restore *r;
    struct data_layout layout;
    struct errmsg *msg;
};

/* ---- the link to a separate WAL ---- */

static struct data_old_move host_move(const struct host_restore *r)
{
    return (struct data_old_move){r->site->data_dir, r->wal_dir,
                                  DATA_MOVER_CLUSTER_RESTORE,
                                  replaced_is_wal_of_store};
}

static void link_old_wal(const struct host_restore *r, const char *name)
{
    struct data_old_move move = host_move(r);
    struct errmsg msg = {""};

    if (data_old_link_wal(&move, name, &msg) < 0)
        (void)fprintf(stderr, "Warning: %s.\n", msg.text);
}

/* ---- the move ---- */

static void print_old_dirs(const struct old_move *move, const char *name)
{
    const struct host_restore *r = move->r;
    struct data_path old_data = data_path(r->site->data_dir, name);

    link_old_wal(r, name);
    replaced_print_dirs(&move->layout, r->wal_dir, name, stdout);
    if (r->options.join == NULL && file_exists(old_data.text))
        (void)printf("To return to it, restore with %s as --from, and with "
                     "--skip-hash-check.\n",
                     old_data.text);
}

/* An empty peers file keeps a member without data from founding a cluster, or from
 * rejoining the old one, if the command is interrupted. */
static int record_restore(const struct host_restore *r, struct errmsg *msg)
{
    const char *dir = r->site->dir;
    char *revision = mem_printf("%" PRIu64 "\n", r->next.revision);
    int err = managed_file_write(dir, RESTORE_REVISION, revision, msg);

    if (err == 0)
        err = former_peers_save(dir, msg);
    if (err == 0 && r->next.replaces_cluster)
        err = managed_file_write(dir, FORMER_PEERS_CHECK, "", msg);
    if (err == 0)
        err = managed_file_write(dir, MANAGED_PEERS, "", msg);
    free(revision);
    return err;
}

int restore_move_aside(const struct host_restore *r, struct errmsg *msg)
{
    struct old_move move = {.r = r, .msg = msg};
    struct data_old_move aside = host_move(r);
    struct data_old_name name;
    int err =
        data_layout_read(r->site->data_dir, r->wal_dir, &move.layout, msg);

    if (err == 0)
        err = record_restore(r, msg);
    if (err == 0)
        err = data_old_move_aside(&aside, &name, msg);
    if (err == 0)
        print_old_dirs(&move, name.text);
    return err;
}

/* ---- earlier restores ---- */

/* Releases up to 0.4.0 left no mark if they were killed between the moves of the store and of a
 * separate WAL. The identity file moves last. An operator may have copied the store back. */
static bool is_wal_left_behind(const struct host_restore *r, const char *name)
{
    struct data_path old = data_path(r->site->data_dir, name);
    struct data_path old_wal = data_path(r->wal_dir, name);
    struct identity of_store;
    struct identity of_wal;

    return !file_exists(data_path(old_wal.text, DATA_NAME_IDENTITY).text) &&
           identity_read_file(data_path(old.text, DATA_STORE).text, 0,
                              &of_store, NULL) == 0 &&
           identity_read_file(r->wal_dir, 0, &of_wal, NULL) == 0 &&
           of_store.n > 0 &&
           identity_directory(&of_wal, of_store.entries[0].member) ==
               of_store.entries[0].directory &&
           !file_exists(
               data_path(r->site->data_dir, DATA_STORE "/" DATA_NAME_IDENTITY)
                   .text) &&
           !restore_member_is_running(r) && restore_read_revision(r) == 0;
}

static int resume_old_move(const struct old_move *move, const char *name)
{
    struct data_old_move aside = host_move(move->r);
    int err = data_old_resume_move(&aside, name, move->msg);

    if (err == 0)
        print_old_dirs(move, name);
    return err;
}

static int complete_old_data(void *arg, const char *name)
{
    const struct old_move *move = arg;
    const struct host_restore *r = move->r;
    struct data_path old = data_path(r->site->data_dir, name);
    int err = 0;

    if (file_exists(data_path(old.text, DATA_NAME_INCOMPLETE).text))
        return restore_member_is_running(r)
                   ? data_layout_check(old.text, NULL, move->msg)
                   : resume_old_move(move, name);
    if (r->wal_dir == NULL)
        return 0;
    if (is_wal_left_behind(r, name))
        err = data_move_entries(r->wal_dir, data_path(r->wal_dir, name).text,
                                DATA_WAL_ENTRIES, move->msg);
    /* Releases up to 0.4.0 could leave the link out. */
    if (err == 0)
        link_old_wal(r, name);
    return err;
}

int restore_check_layout(const struct host_restore *r, struct errmsg *msg)
{
    const char *data_dir = r->site->data_dir;
    struct old_move move = {.r = r, .msg = msg};
    int err = data_layout_read(data_dir, r->wal_dir, &move.layout, msg);

    if (err == 0)
        err = data_layout_check_store_file(data_dir, msg);
    if (err == 0 && !r->options.dry_run)
        err = data_old_drop_obsolete_marks(data_dir, msg);
    if (err == 0 && !r->options.dry_run)
        err = data_old_for_each(data_dir, complete_old_data, &move, msg);
    return err < 0 ? err : data_layout_check(data_dir, r->wal_dir, msg);
}

void restore_name_old_data(const struct host_restore *r, FILE *out)
{
    char *paths = data_old_list(r->site->data_dir);

    if (paths != NULL)
        (void)fprintf(out,
                      "This host keeps the data from before each restore, "
                      "oldest first: %s\n",
                      paths);
    free(paths);
}
