/* Reads and writes a host's copy of the cluster's records (chorad/credentials.h), and returns
 * them to a cluster that has lost them. */
#include "internal.h"

#include "chorad/auth.h"
#include "chorad/base/file.h"
#include "chorad/managed_admin.h"

#include <stdlib.h>
#include <string.h>

#define RECORDS_BYTES_MAX ((size_t)64 << 20)

int managed_read_records(const char *dir, const char *name, struct buf *list,
                         struct errmsg *msg)
{
    char *path = mem_printf("%s/%s", dir, name);
    struct buf text = {0};
    int err = file_read(path, RECORDS_BYTES_MAX, &text, msg);

    if (err == 0 && text.len > 0) {
        buf_append(list, text.data, text.len);
        if (text.data[text.len - 1] != '\n')
            buf_append(list, "\n", 1);
    }
    buf_close(&text);
    free(path);
    return err == ERR_NOTFOUND ? 0 : err;
}

int managed_read_revocations(const char *dir, struct buf *list,
                             struct errmsg *msg)
{
    int err = managed_read_records(dir, MANAGED_REVOCATIONS, list, msg);

    return err < 0 ? err
                   : managed_read_records(dir, MANAGED_RECORDS, list, msg);
}

int managed_write_records(const char *dir, const char *name, struct bytes list,
                          struct errmsg *msg)
{
    char *path = mem_printf("%s/%s", dir, name);
    int err = file_write_atomic(path, list.data, list.len, 0600, msg);

    free(path);
    return err;
}

/* ---- returning them ---- */

struct record_return {
    struct admin *admin;
    struct admin_names roles;
    struct admin_names users;
    const Etcdserverpb__MemberListResponse *members;
    struct buf *added;
};

/* A restore revokes the hosts of the old cluster, to which the restored host can return. */
static bool is_serving_host(const struct record_return *r, const char *user)
{
    char name[MANAGED_NAME_SIZE];

    if (!admin_names_have(&r->users, user) || !host_identity_parse(user, name))
        return false;
    for (size_t i = 0; i < r->members->n_members; i++)
        if (strcmp(r->members->members[i]->name, name) == 0)
            return true;
    return false;
}

static int return_peer_revocation(struct record_return *r, struct bytes role,
                                  struct errmsg *msg)
{
    char *text = mem_printf("%.*s", (int)role.len, (const char *)role.data);
    char *peer = text + strlen(AUTH_REVOKED_PEER_PREFIX);
    char name[MANAGED_NAME_SIZE];
    int err = 0;

    if (!is_serving_host(r, peer)) {
        if (host_identity_parse(peer, name))
            err = admin_delete_user(r->admin, peer, msg);
        /* The role comes last, because a later attempt skips a peer that has one. */
        if (err == 0)
            err = admin_add_role(r->admin, text, msg);
        if (err == 0)
            record_list_add(r->added, role);
    }
    free(text);
    return err;
}

static int return_revocation(struct record_return *r, struct bytes role,
                             struct revocation revocation, struct errmsg *msg)
{
    char *user = mem_printf("%.*s", (int)revocation.user.len,
                            (const char *)revocation.user.data);
    int err = 0;

    if (!is_serving_host(r, user)) {
        err = admin_revoke(r->admin, &r->roles, revocation, msg);
        if (err == 0)
            record_list_add(r->added, role);
    }
    free(user);
    return err;
}

static int return_certificate(struct record_return *r,
                              const struct certificate_record *record,
                              struct errmsg *msg)
{
    for (size_t i = 0; i < r->users.count; i++)
        if (bytes_cmp(bytes_of_string(r->users.items[i]), record->user) == 0)
            return admin_record_certificate(r->admin, &r->roles, record, msg);
    return 0;
}

static int return_record(struct record_return *r, struct bytes role,
                         struct errmsg *msg)
{
    struct certificate_record record;
    struct revocation revocation;

    if (bytes_has_prefix(role, bytes_of_string(AUTH_REVOKED_PEER_PREFIX)))
        return return_peer_revocation(r, role, msg);
    if (certificate_parse_role(role, &record))
        return return_certificate(r, &record, msg);
    return revocation_parse_role(role, &revocation)
               ? return_revocation(r, role, revocation, msg)
               : 0;
}

int managed_return_records(struct admin *admin, struct bytes known,
                           struct buf *added, struct errmsg *msg)
{
    struct record_return r = {.admin = admin, .added = added};
    struct buf present = {0};
    struct buf missing = {0};
    struct bytes rest;
    struct bytes role;
    int err = admin_members(admin, &r.members, msg);

    if (err == 0)
        err = admin_list_users(admin, &r.users, msg);
    if (err == 0)
        err = admin_list_roles(admin, &r.roles, msg);
    for (size_t i = 0; i < r.roles.count; i++)
        record_list_add(&present, bytes_of_string(r.roles.items[i]));
    record_list_find_missing(known, bytes_of(present.data, present.len),
                             &missing);
    rest = bytes_of(missing.data, missing.len);
    while (err == 0 && record_list_next(&rest, &role))
        err = return_record(&r, role, msg);
    buf_close(&present);
    buf_close(&missing);
    return err;
}
