/* Keeps the host's copy of the cluster's records (chorad/credentials.h) current. If a restore
 * or a recovery has lost some, it returns them to the cluster first.
 *
 * A record that disappears at any other time was deleted on purpose. The copy has the Raft
 * term of a restored cluster, because the next restore makes that term leap. */
#include "internal.h"

#include "chorad/base/decimal.h"
#include "chorad/base/log.h"
#include "chorad/client.h"
#include "chorad/managed_admin.h"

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

static bool was_restored_since(struct bytes copy, uint64_t term)
{
    const struct bytes start = bytes_of_string(TERM_LINE);
    uint64_t copied = 0;
    struct bytes line;

    while (record_list_next(&copy, &line))
        if (bytes_has_prefix(line, start) &&
            decimal_parse(bytes_of(line.data + start.len, line.len - start.len),
                          &copied))
            break;
    return term > copied && term - copied >= TERM_LEAP_MIN;
}

static bool view_lacks_records(const struct membership_view *view,
                               struct bytes copy)
{
    struct buf present = {0};
    struct buf missing = {0};
    struct bytes rest;
    struct bytes role;
    bool lacks = false;

    buf_append(&present, view->revocations.data, view->revocations.len);
    buf_append(&present, view->records.data, view->records.len);
    record_list_find_missing(copy, bytes_of(present.data, present.len),
                             &missing);
    rest = bytes_of(missing.data, missing.len);
    while (record_list_next(&rest, &role))
        lacks |= !bytes_has_prefix(role, bytes_of_string(TERM_LINE));
    buf_close(&present);
    buf_close(&missing);
    return lacks;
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
    struct revocation old;
    struct bytes role;

    while (record_list_next(&copy, &role))
        if (revocation_parse_role(role, &old) &&
            record_list_find_revocation(current, old.user) < old.number)
            log_warn(
                "the cluster has lost a revocation, by a restore, a recovery "
                "or a deleted role",
                LOG_BYTES("user-name", old.user.data, old.user.len),
                LOG_STR(
                    "remedy",
                    "unless that was intended, run `chorad app revoke` again"));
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
    struct bytes copy;
    int err = 0;

    /* A file that cannot be read is replaced below. */
    (void)managed_read_revocations(tasks->dir, &text, NULL);
    copy = bytes_of(text.data, text.len);
    if (was_restored_since(copy, view->restored_term) &&
        view_lacks_records(view, copy))
        err = return_lost_records(tasks, copy, msg);
    buf_close(&text);
    if (err == 0)
        err = update_copy(tasks->dir, MANAGED_REVOCATIONS, &view->revocations,
                          msg);
    if (err == 0)
        err = update_copy(tasks->dir, MANAGED_RECORDS, &view->records, msg);
    return err == ERR_AGAIN ? 0 : err;
}
