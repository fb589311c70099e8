/* Adds to a restored store the revocations that it lacks, and tells the operator which access
 * the restore may give back. */
#include "cmd/restore.h"

#include "chorad/auth.h"
#include "chorad/base/crc32c.h"
#include "chorad/base/quote.h"
#include "chorad/credentials.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define NAMES_BYTES_MAX 2000
#define HOST_USER_PREFIX "member:"
/* A JWT holds the auth revision in a double. */
#define AUTH_REVISION_MAX (UINT64_C(1) << 52)
/* The Base64 of a bcrypt hash whose digest is all zeros, which no known password has. A random
 * password would differ between members that are restored separately. */
#define LOCKED_HASH                                                            \
    "JDJhJDEwJC4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4uLi4u" \
    "Li4uLi4u"

/* ---- what is known ---- */

static void note_user(void *users, struct bytes name)
{
    char *user = mem_printf("%.*s", (int)name.len, (const char *)name.data);

    if (strlen(user) == name.len &&
        !bytes_has_prefix(name, bytes_of_string(HOST_USER_PREFIX)))
        env_list_set(users, user, "");
    free(user);
}

/* The values are the password hashes, which are empty while authentication is disabled. */
static void list_passwords(struct auth *auth, struct env_list *users)
{
    auth_users(auth, note_user, users);
    for (size_t i = 0; i < users->count; i++) {
        struct buf hash = {0};
        uint64_t revision;

        (void)auth_password_of(auth, bytes_of_string(users->items[i].name),
                               &hash, &revision);
        buf_append(&hash, "", 1);
        env_list_set(users, users->items[i].name, (const char *)hash.data);
        buf_close(&hash);
    }
}

static void list_records(struct auth *auth, struct buf *list)
{
    auth_roles_with_prefix(auth, REVOCATION_ROLE_PREFIX, record_list_add, list);
    auth_roles_with_prefix(auth, AUTH_REVOKED_PEER_PREFIX, record_list_add,
                           list);
    auth_roles_with_prefix(auth, CERTIFICATE_ROLE_PREFIX, record_list_add,
                           list);
}

void restore_later_add(struct restore_later *later, struct auth *auth)
{
    list_records(auth, &later->records);
    if (!auth_enabled(auth) || auth_revision(auth) < later->auth_revision)
        return;
    later->auth_revision = auth_revision(auth);
    env_list_close(&later->passwords);
    later->passwords = (struct env_list){0};
    list_passwords(auth, &later->passwords);
}

void restore_later_close(struct restore_later *later)
{
    buf_close(&later->records);
    buf_close(&later->histories);
    buf_close(&later->checked);
    buf_close(&later->unchecked);
    env_list_close(&later->passwords);
    *later = (struct restore_later){0};
}

/* ---- keeping the records ---- */

void restore_print_kept(FILE *out, struct bytes role)
{
    size_t skipped = strlen(AUTH_REVOKED_PEER_PREFIX);
    struct revocation revocation;
    bool is_client = revocation_parse_role(role, &revocation);
    char *name = quote_shell_text(
        is_client ? revocation.user
                  : bytes_of(role.data + skipped, role.len - skipped));

    (void)fprintf(
        out, "The source lacks the revocation of %s%s, so it is added.%s\n",
        is_client ? "" : "the peer ", name,
        is_client ? " If that user has a password, run \"chorad app "
                    "renew\" for a new one."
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
    int err = bytes_has_prefix(peer, bytes_of_string(HOST_USER_PREFIX))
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

    list_records(auth, &present);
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
    (void)fputs("The restore of each member must add the same revocations, or "
                "the members refuse each other.\n",
                stderr);
}

/* The records of certificates are left out, because they change with each renewal, and so
 * between the restores of two members. */
int restore_keep_later(struct store *store, struct restore_edits *edits,
                       struct errmsg *msg)
{
    const struct buf *known = &edits->later->records;
    struct auth_tokens *tokens;
    struct auth *auth;
    struct buf added = {0};
    int err = auth_tokens_open("", 0, &tokens, msg);

    if (err < 0)
        return err;
    err = auth_open(store, tokens, AUTH_COST_DEFAULT, &auth, msg);
    if (err < 0) {
        auth_tokens_close(tokens);
        return err;
    }
    err = restore_keep_records(auth, bytes_of(known->data, known->len), false,
                               &added);
    if (err == 0 && added.len > 0) {
        announce_added(auth, bytes_of(added.data, added.len));
        edits->origin ^= crc32c(0, added.data, added.len);
    }
    buf_close(&added);
    auth_close(auth);
    return err < 0 ? err_set(msg, err, "cannot add the later revocations: %s",
                             err_text(err))
                   : 0;
}

/* ---- the warning ---- */

static void add_listed_name(struct buf *names, struct bytes name)
{
    if (names->len > NAMES_BYTES_MAX)
        return;
    buf_printf(names, "%s", names->len > 0 ? ", " : "");
    quote_shell_word(names, name);
    if (names->len > NAMES_BYTES_MAX)
        buf_printf(names, " and others");
}

static void add_revoked_name(void *names, struct bytes role)
{
    struct revocation revocation;

    if (revocation_parse_role(role, &revocation))
        add_listed_name(names, revocation.user);
}

static const char *buf_chars(const struct buf *text)
{
    return text->len > 0 ? (const char *)text->data : "";
}

static void warn_of_changed_users(struct auth *auth,
                                  const struct restore_later *later)
{
    struct bytes known = bytes_of(later->records.data, later->records.len);
    struct env_list users = {0};
    struct buf names = {0};

    if (later->auth_revision <= auth_revision(auth))
        return;
    if (!auth_enabled(auth))
        (void)fputs("Warning: authentication is off in the source, but was "
                    "enabled later.\n",
                    stderr);
    list_passwords(auth, &users);
    for (size_t i = 0; i < users.count; i++) {
        struct bytes name = bytes_of_string(users.items[i].name);
        const char *hash = env_list_get(&later->passwords, users.items[i].name);

        if (record_list_find_revocation(known, name) <=
                auth_revocation(auth, name) &&
            (hash == NULL ||
             (auth_enabled(auth) && strcmp(hash, users.items[i].value) != 0)))
            add_listed_name(&names, name);
    }
    if (names.len > 0)
        (void)fprintf(stderr,
                      "Warning: these users were later deleted or given "
                      "another password, without a revocation, so their old "
                      "credentials work again: %.*s.\n",
                      (int)names.len, buf_chars(&names));
    env_list_close(&users);
    buf_close(&names);
}

static void print_access_warning(struct auth *auth, const struct buf *names,
                                 const struct restore_later *later)
{
    (void)fprintf(stderr, "%.*sThe source has %s%.*s. ",
                  (int)later->unchecked.len, buf_chars(&later->unchecked),
                  names->len > 0 ? "revocations of " : "no revocations",
                  (int)names->len, buf_chars(names));
    if (later->checked.len > 0)
        (void)fprintf(stderr, "Later ones are taken from %.*s. ",
                      (int)later->checked.len, buf_chars(&later->checked));
    (void)fprintf(
        stderr,
        "If \"chorad app revoke\", \"chorad app remove\" or \"chorad cluster "
        "remove\" was run after the restored point%s, run it again: those "
        "certificates and passwords work again. Also repeat any later change "
        "of a user, a password or a permission.\n",
        later->checked.len > 0 ? " and is not reported as added" : "");
    warn_of_changed_users(auth, later);
}

static void count_user(void *count, struct bytes name)
{
    (void)name;
    ++*(size_t *)count;
}

void restore_warn_of_access(struct store *store,
                            const struct restore_later *later)
{
    static const struct restore_later nothing;
    struct buf names = {0};
    struct auth *auth = NULL;
    size_t users = 0;

    if (auth_open(store, NULL, AUTH_COST_DEFAULT, &auth, NULL) < 0)
        return;
    auth_roles_with_prefix(auth, REVOCATION_ROLE_PREFIX, add_revoked_name,
                           &names);
    auth_users(auth, count_user, &users);
    if (later != NULL || users > 0 || names.len > 0)
        print_access_warning(auth, &names, later != NULL ? later : &nothing);
    buf_close(&names);
    auth_close(auth);
}
