/* Keeps the host's copy of the cluster's records (chorad/credentials.h) current. If a restore
 * or a recovery has lost some, it returns them to the cluster first.
 *
 * A record that disappears at any other time was deleted by an administrator or a tool, and is
 * only reported. The copy has the Raft
 * term of a restored cluster, because the next restore makes that term leap. */
#include "internal.h"

#include "chorad/base/decimal.h"
#include "chorad/base/log.h"
#include "chorad/client.h"
#include "chorad/managed_admin.h"
#include "chorad/restriction.h"

#include <inttypes.h>

#define TERM_LINE "term:"
/* The term of a restore counts 10 ms, and no restore follows another within a second. */
#define TERM_LEAP_MIN 100

void host_view_records(struct node *node, struct membership_view *view)
{
    struct auth *auth = node_auth(node);
    uint64_t term = node_status(node).raft_term;

    auth_roles_with_prefix(auth, REVOCATION_ROLE_PREFIX, record_list_add,
                           &view->revocations);
    if (credentials_restored_ms(term) > 0) {
        view->restored_term = term;
        buf_printf(&view->records, TERM_LINE "%" PRIu64 "\n", term);
    }
    auth_roles_with_prefix(auth, AUTH_REVOKED_PEER_PREFIX, record_list_add,
                           &view->records);
    auth_roles_with_prefix(auth, CERTIFICATE_ROLE_PREFIX, record_list_add,
                           &view->records);
}

static uint64_t term_of_copy(struct bytes copy)
{
    const struct bytes start = bytes_of_string(TERM_LINE);
    uint64_t copied = 0;
    struct bytes line;

    while (record_list_next(&copy, &line))
        if (bytes_has_prefix(line, start) &&
            decimal_parse(bytes_of(line.data + start.len, line.len - start.len),
                          &copied))
            break;
    return copied;
}

static bool is_term_leap(uint64_t from, uint64_t to)
{
    return to > from && to - from >= TERM_LEAP_MIN;
}

/* Appends the records of the copy that the cluster lacks. */
static void find_lacking_records(const struct membership_view *view,
                                 struct bytes copy, struct buf *out)
{
    struct buf present = {0};
    struct buf missing = {0};
    struct bytes rest;
    struct bytes role;

    buf_append(&present, view->revocations.data, view->revocations.len);
    buf_append(&present, view->records.data, view->records.len);
    record_list_find_missing(copy, bytes_of(present.data, present.len),
                             &missing);
    rest = bytes_of(missing.data, missing.len);
    while (record_list_next(&rest, &role))
        if (!bytes_has_prefix(role, bytes_of_string(TERM_LINE)))
            record_list_add(out, role);
    buf_close(&present);
    buf_close(&missing);
}

/* Spares the usual check the sorting of all records. */
static bool is_copy_of_view(const struct membership_view *view,
                            struct bytes copy)
{
    size_t split = view->revocations.len;

    return copy.len == 0 ||
           (copy.len == split + view->records.len &&
            bytes_has_prefix(copy, bytes_of(view->revocations.data, split)) &&
            bytes_cmp(bytes_of(copy.data + split, copy.len - split),
                      bytes_of(view->records.data, view->records.len)) == 0);
}

static void add_restrictions(struct buf *to, const struct buf *records)
{
    struct bytes rest = bytes_of(records->data, records->len);
    struct restriction restriction;
    struct bytes role;

    while (record_list_next(&rest, &role))
        if (restriction_parse_role(role, &restriction))
            record_list_add(to, role);
}

/* ERR_AGAIN: the cluster has changed, so the view is outdated. */
static int return_lost_records(struct host_tasks *tasks, struct bytes copy,
                               struct errmsg *msg)
{
    struct admin *admin = NULL;
    struct buf added = {0};
    struct bytes rest;
    struct bytes role;
    int err = client_load_library(msg);

    if (err == 0)
        err = host_open_admin(tasks, &admin, msg);
    if (err == 0)
        err = managed_return_records(admin, copy, &added, msg);
    admin_close(admin);
    rest = bytes_of(added.data, added.len);
    while (record_list_next(&rest, &role))
        log_warn("added a revocation that a restore or a recovery had lost",
                 LOG_BYTES("role", role.data, role.len));
    if (err < 0)
        err = err_wrap(msg, ERR_IO,
                       "cannot return those that a restore or a recovery has "
                       "lost");
    else if (added.len > 0)
        err = ERR_AGAIN;
    buf_close(&added);
    return err;
}

static void warn_of_lost_revocations(struct bytes copy, struct bytes current)
{
    struct buf lost = {0};
    struct revocation old;
    struct bytes rest;
    struct bytes role;

    record_list_find_missing(copy, current, &lost);
    rest = bytes_of(lost.data, lost.len);
    while (record_list_next(&rest, &role))
        if (revocation_parse_role(role, &old))
            log_warn(
                "the cluster has lost a revocation, by a restore, a recovery "
                "or a deleted role",
                LOG_BYTES("user-name", old.user.data, old.user.len),
                LOG_STR(
                    "remedy",
                    "unless that was intended, run `chorad app revoke` again"));
    buf_close(&lost);
}

static int update_copy(const char *dir, const char *name,
                       const struct buf *view, struct errmsg *msg)
{
    struct bytes current = bytes_of(view->data, view->len);
    struct buf copy = {0};
    int err = managed_read_records(dir, name, &copy, msg);

    if (err < 0 || bytes_cmp(bytes_of(copy.data, copy.len), current) != 0) {
        err = managed_write_records(dir, name, current, msg);
        if (err == 0)
            warn_of_lost_revocations(bytes_of(copy.data, copy.len), current);
    }
    buf_close(&copy);
    return err;
}

int host_copy_records(struct host_tasks *tasks, struct errmsg *msg)
{
    const struct membership_view *view = &tasks->view;
    struct buf text = {0};
    struct buf lacking = {0};
    struct bytes copy;
    struct errmsg save_msg = {""};
    uint64_t copied_term;
    int save_err;
    int err = 0;

    /* A file that cannot be read is replaced below. */
    (void)managed_read_revocations(tasks->dir, &text, NULL);
    copy = bytes_of(text.data, text.len);
    copied_term = term_of_copy(copy);
    if (!is_copy_of_view(view, copy))
        find_lacking_records(view, copy, &lacking);
    /* The term leaps back if this host has abandoned its restore. Its copy is then that of
     * another cluster. */
    if (is_term_leap(copied_term, view->restored_term) && lacking.len > 0)
        err = return_lost_records(tasks, copy, msg);
    else if (!is_term_leap(view->restored_term, copied_term))
        add_restrictions(&tasks->deleted.found, &lacking);
    buf_close(&lacking);
    buf_close(&text);
    /* This precedes the update of the copy, but must not prevent it. */
    save_err = host_save_deleted_roles(tasks, &view->deleted, &save_msg);
    if (err == 0)
        err = update_copy(tasks->dir, MANAGED_REVOCATIONS, &view->revocations,
                          msg);
    if (err == 0)
        err = update_copy(tasks->dir, MANAGED_RECORDS, &view->records, msg);
    if (err == 0 && save_err < 0)
        return err_set(msg, save_err, "%s", save_msg.text);
    return err == ERR_AGAIN ? 0 : err;
}
