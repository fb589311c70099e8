/* Tells the operator which access a restore may give back, from what is known of later states. */
#include "cmd/restore.h"

#include "chorad/auth.h"
#include "chorad/base/quote.h"
#include "chorad/credentials.h"
#include "chorad/host_identity.h"

#include <stdlib.h>
#include <string.h>

#define NAMES_BYTES_MAX 2000

/* ---- what is known ---- */

static void note_user(void *users, struct bytes name)
{
    char *user = mem_printf("%.*s", (int)name.len, (const char *)name.data);

    if (strlen(user) == name.len &&
        !bytes_has_prefix(name, bytes_of_string(HOST_IDENTITY_PREFIX)))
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

void restore_later_add_users(struct restore_later *later, struct auth *auth)
{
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
        (void)fputs(
            "Warning: authentication is off at the restored point, but was "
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
    (void)fprintf(stderr, "%.*sThe restored point has %s%.*s.\n",
                  (int)later->unchecked.len, buf_chars(&later->unchecked),
                  names->len > 0 ? "revocations of " : "no revocations",
                  (int)names->len, buf_chars(names));
    if (later->checked.len > 0)
        (void)fprintf(stderr, "Later ones are taken from %.*s.\n",
                      (int)later->checked.len, buf_chars(&later->checked));
    (void)fprintf(
        stderr,
        "If \"chorad app revoke\", \"chorad app remove\" or \"chorad cluster "
        "remove\" was run after the restored point%s, run it again: those "
        "certificates and passwords work again.\nAlso repeat any later change "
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
