/* Keeps the member's list of deleted restrictions (chorad/auth_notes.h) in a file, so that it
 * survives a restart. An operator dismisses the list by deleting the file.
 *
 * The check may outlive the node, so only the loop uses the member's list. The check leaves its
 * changes in `found` and `dismissed`, and the next tick applies them. */
#include "internal.h"

#include "chorad/auth_notes.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/credentials.h"
#include "chorad/data_dir.h"

#define DELETED_ROLES_FILE "deleted-roles"

static struct bytes roles_in(const struct buf *list)
{
    return bytes_of(list->data, list->len);
}

void host_view_deleted_roles(struct host_tasks *tasks, struct buf *view)
{
    struct deleted_roles *own = &tasks->deleted;
    struct auth *auth = node_auth(tasks->node);
    struct bytes rest = roles_in(&own->found);
    struct bytes role;

    if (own->dismissed.len > 0)
        auth_forget_deleted_roles(auth, &own->dismissed);
    while (record_list_next(&rest, &role))
        auth_note_deleted_role(auth, role);
    buf_close(&own->dismissed);
    buf_close(&own->found);
    auth_list_deleted_roles(auth, view);
}

static void list_undismissed(const struct deleted_roles *own,
                             const struct buf *view, struct buf *out)
{
    struct buf all = {0};

    buf_append(&all, view->data, view->len);
    buf_append(&all, own->found.data, own->found.len);
    record_list_subtract(roles_in(&all), roles_in(&own->dismissed), out);
    buf_close(&all);
}

static int write_deleted_roles(const char *dir, const struct buf *list,
                               struct errmsg *msg)
{
    return list->len > 0 ? managed_write_records(dir, DELETED_ROLES_FILE,
                                                 roles_in(list), msg)
                         : file_remove_durably(
                               data_path(dir, DELETED_ROLES_FILE).text, msg);
}

int host_save_deleted_roles(struct host_tasks *tasks, const struct buf *view,
                            struct errmsg *msg)
{
    struct deleted_roles *own = &tasks->deleted;
    struct buf stored = {0};
    struct buf wanted = {0};
    int err =
        managed_read_records(tasks->dir, DELETED_ROLES_FILE, &stored, msg);

    if (err < 0)
        return err;
    if (!own->is_loaded)
        buf_append(&own->found, stored.data, stored.len);
    else if (stored.len == 0)
        buf_append(&own->dismissed, own->saved.data, own->saved.len);
    own->is_loaded = true;
    list_undismissed(own, view, &wanted);
    if (bytes_cmp(roles_in(&stored), roles_in(&wanted)) != 0)
        err = write_deleted_roles(tasks->dir, &wanted, msg);
    buf_close(&own->saved);
    own->saved = err == 0 ? wanted : stored;
    buf_close(err == 0 ? &stored : &wanted);
    return err;
}

void host_close_deleted_roles(struct host_tasks *tasks)
{
    struct deleted_roles *own = &tasks->deleted;
    struct errmsg msg = {""};

    if (own->at_stop.len > 0 &&
        host_save_deleted_roles(tasks, &own->at_stop, &msg) < 0)
        log_warn("failed to record the deleted roles",
                 LOG_STR("error", msg.text));
    buf_close(&own->found);
    buf_close(&own->dismissed);
    buf_close(&own->saved);
    buf_close(&own->at_stop);
}
