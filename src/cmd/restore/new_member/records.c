/* Adds to a restored store the revocations that it lacks. */
#include "cmd/restore.h"

#include "chorad/auth.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/quote.h"
#include "chorad/credentials.h"
#include "chorad/host_identity.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* A JWT holds the auth revision in a double. */
#define AUTH_REVISION_MAX (UINT64_C(1) << 52)
/* The Base64 of a bcrypt hash whose digest is all zeros, which no known password has. A random
 * password would differ between members that are restored separately. */
#define LOCKED_HASH                                                            \
    "JDJhJDEwJC4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4u" \
    "Li4uLi4u"

void restore_list_records(struct auth *auth, struct buf *list)
{
    auth_roles_with_prefix(auth, REVOCATION_ROLE_PREFIX, record_list_add, list);
    auth_roles_with_prefix(auth, AUTH_REVOKED_PEER_PREFIX, record_list_add,
                           list);
    auth_roles_with_prefix(auth, CERTIFICATE_ROLE_PREFIX, record_list_add,
                           list);
}

void restore_print_kept(FILE *out, struct bytes role)
{
    size_t skipped = strlen(AUTH_REVOKED_PEER_PREFIX);
    struct revocation revocation;
    bool is_client = revocation_parse_role(role, &revocation);
    char *name = quote_shell_text(
        is_client ? revocation.user
                  : bytes_of(role.data + skipped, role.len - skipped));

    (void)fprintf(
        out,
        "The restored point lacks the revocation of %s%s, so it is added.%s\n",
        is_client ? "" : "the peer ", name,
        is_client
            ? " Its old credentials do not work. Only if it should have access "
              "again "
              "and has a password, run \"chorad app renew\" for a new one."
            : "");
    free(name);
}

/* The restored password may be the revoked one. A later one is not taken from the backup,
 * because an intruder may have set it. */
static int keep_revocation(struct auth *auth, struct bytes role,
                           struct bytes user)
{
    int err = auth_user_set_password(
        auth, user,
        (struct auth_password){.hashed = bytes_of_string(LOCKED_HASH)});

    return err < 0 && err != ERR_USER_NOT_FOUND ? err
                                                : auth_role_add(auth, role);
}

/* A managed host is also a user with the root role. */
static int keep_peer_revocation(struct auth *auth, struct bytes role)
{
    size_t skipped = strlen(AUTH_REVOKED_PEER_PREFIX);
    struct bytes peer = bytes_of(role.data + skipped, role.len - skipped);
    int err = bytes_has_prefix(peer, bytes_of_string(HOST_IDENTITY_PREFIX))
                  ? auth_user_delete(auth, peer)
                  : 0;

    return err < 0 && err != ERR_USER_NOT_FOUND ? err
                                                : auth_role_add(auth, role);
}

static void ignore_role(void *arg, struct bytes name)
{
    (void)arg;
    (void)name;
}

static int keep_certificate(struct auth *auth, struct bytes role,
                            struct bytes user, struct bytes present)
{
    struct certificate_record old;
    struct bytes old_role;
    int err = 0;

    if (auth_user_roles(auth, user, ignore_role, NULL) < 0)
        return 0;
    while (err == 0 && record_list_next(&present, &old_role))
        if (certificate_parse_role(old_role, &old) &&
            bytes_cmp(old.user, user) == 0)
            err = auth_role_delete(auth, old_role);
    return err < 0 ? err : auth_role_add(auth, role);
}

int restore_keep_records(struct auth *auth, struct bytes known,
                         bool keeps_certificates, struct buf *added)
{
    struct buf present = {0};
    struct buf missing = {0};
    struct bytes rest;
    struct bytes role;
    int err = 0;

    restore_list_records(auth, &present);
    record_list_find_missing(known, bytes_of(present.data, present.len),
                             &missing);
    rest = bytes_of(missing.data, missing.len);
    while (err == 0 && record_list_next(&rest, &role)) {
        struct certificate_record record;
        struct revocation revocation;

        if (role.len > AUTH_NAME_MAX)
            continue;
        if (revocation_parse_role(role, &revocation)) {
            err = keep_revocation(auth, role, revocation.user);
            record_list_add(added, role);
        } else if (bytes_has_prefix(
                       role, bytes_of_string(AUTH_REVOKED_PEER_PREFIX))) {
            err = keep_peer_revocation(auth, role);
            record_list_add(added, role);
        } else if (keeps_certificates &&
                   certificate_parse_role(role, &record)) {
            err = keep_certificate(auth, role, record.user,
                                   bytes_of(present.data, present.len));
        }
    }
    buf_close(&present);
    buf_close(&missing);
    return err;
}

/* A revocation's number is its time, and so exceeds the auth revision of the JWTs before it. */
static void announce_added(struct auth *auth, struct bytes added)
{
    uint64_t latest_ms = 0;
    struct revocation revocation;
    struct bytes role;

    while (record_list_next(&added, &role)) {
        restore_print_kept(stderr, role);
        if (revocation_parse_role(role, &revocation))
            latest_ms = MAX(latest_ms, revocation.number);
    }
    auth_outdate_lost_tokens(auth, MIN(latest_ms, AUTH_REVISION_MAX));
}

int restore_open_auth(struct store *store, struct auth **out,
                      struct errmsg *msg)
{
    struct auth_tokens *tokens;
    int err = auth_tokens_open("", 0, &tokens, msg);

    if (err < 0)
        return err;
    err = auth_open(store, tokens, AUTH_COST_DEFAULT, out, msg);
    if (err < 0)
        auth_tokens_close(tokens);
    return err;
}

/* The records of certificates are left out if each member is restored, because they change with
 * each renewal, and so between two restores. */
int restore_keep_later(struct store *store, struct restore_edits *edits,
                       struct errmsg *msg)
{
    const struct buf *known = &edits->later->records;
    bool is_only_restore = edits->restored_ms != 0;
    struct buf safe = {0};
    struct auth *auth;
    struct buf added = {0};
    int err = restore_open_auth(store, &auth, msg);

    if (err < 0)
        return err;
    if (is_only_restore)
        auth_outdate_lost_tokens(auth, edits->restored_ms);
    restore_choose_safe(auth, bytes_of(known->data, known->len), &safe);
    err = restore_keep_records(auth, bytes_of(safe.data, safe.len),
                               is_only_restore, &added);
    buf_close(&safe);
    if (err == 0 && added.len > 0) {
        announce_added(auth, bytes_of(added.data, added.len));
        edits->origin ^= crc32c(0, added.data, added.len);
    }
    if (err == 0 && added.len > 0 && !is_only_restore)
        (void)fputs(
            "The restore of each member must add the same revocations, or "
            "the members refuse each other. Repeat a restore that warns "
            "that it cannot check the end of the backup.\n",
            stderr);
    buf_close(&added);
    auth_close(auth);
    return err < 0 ? err_set(msg, err, "cannot add the later revocations: %s",
                             err_text(err))
                   : 0;
}
