/* Reads and writes the records of certificates and revocations (chorad/credentials.h). */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

static bool is_revocation_of(const char *role, struct bytes user,
                             struct revocation *out)
{
    return revocation_parse_role(bytes_of_string(role), out) &&
           bytes_cmp(out->user, user) == 0;
}

static bool is_certificate_of(const char *role, struct bytes user,
                              struct certificate_record *out)
{
    return certificate_parse_role(bytes_of_string(role), out) &&
           bytes_cmp(out->user, user) == 0;
}

struct admin_credentials admin_find_credentials(const struct admin_names *roles,
                                                struct bytes user)
{
    struct admin_credentials found = {0};

    for (size_t i = 0; i < roles->count; i++) {
        struct certificate_record record;
        struct revocation revocation;

        if (is_revocation_of(roles->items[i], user, &revocation) &&
            revocation.number > found.revocation)
            found.revocation = revocation.number;
        if (is_certificate_of(roles->items[i], user, &record) &&
            (!found.has_certificate ||
             certificate_is_newer(&record, &found.certificate))) {
            found.has_certificate = true;
            found.certificate = record;
        }
    }
    return found;
}

/* `kept` may be NULL. */
static int delete_records(struct admin *admin, const struct admin_names *roles,
                          struct bytes user, const char *kept,
                          struct errmsg *msg)
{
    int err = 0;

    for (size_t i = 0; i < roles->count && err == 0; i++) {
        struct certificate_record record;

        if (is_certificate_of(roles->items[i], user, &record) &&
            (kept == NULL || strcmp(roles->items[i], kept) != 0))
            err = admin_delete_role(admin, roles->items[i], msg);
    }
    return err;
}

int admin_record_certificate(struct admin *admin,
                             const struct admin_names *roles,
                             const struct certificate_record *record,
                             struct errmsg *msg)
{
    char *role = certificate_role(record);
    int err = admin_add_role(admin, role, msg);

    if (err == 0)
        err = delete_records(admin, roles, record->user, role, msg);
    free(role);
    return err;
}

int admin_forget_certificates(struct admin *admin,
                              const struct admin_names *roles,
                              struct bytes user, struct errmsg *msg)
{
    return delete_records(admin, roles, user, NULL, msg);
}

static int lock_password(struct admin *admin, struct bytes user,
                         struct errmsg *msg)
{
    char *name = mem_printf("%.*s", (int)user.len, (const char *)user.data);
    char password[CREDENTIALS_PASSWORD_SIZE];
    int err;

    credentials_new_password(password);
    err = admin_set_password(admin, name, password, msg);
    free(name);
    return err == ERR_USER_NOT_FOUND || err == ERR_NO_PASSWORD_USER ? 0 : err;
}

/* The password comes first, so that no login can follow the revocation. */
int admin_revoke(struct admin *admin, const struct admin_names *roles,
                 struct revocation revocation, struct errmsg *msg)
{
    char *role = revocation_role(revocation);
    int err = lock_password(admin, revocation.user, msg);

    if (err == 0)
        err = admin_add_role(admin, role, msg);
    for (size_t i = 0; i < roles->count && err == 0; i++) {
        struct revocation older;

        if (is_revocation_of(roles->items[i], revocation.user, &older) &&
            older.number < revocation.number)
            err = admin_delete_role(admin, roles->items[i], msg);
    }
    free(role);
    return err;
}
