/* Chooses the later revocations that a hand-built restore can add without locking anyone out.
 *
 * A restore is the remedy for a mistaken revocation, so it must not repeat one that cannot be
 * undone from inside the cluster. A managed restore needs no such choice, because each host gets
 * a new identity, which is an administrator. The choice depends only on the restored state and
 * the list, so it is the same on every member. */
#include "cmd/restore.h"

#include "chorad/auth.h"
#include "chorad/base/quote.h"
#include "chorad/credentials.h"
#include "chorad/host_identity.h"

#include <stdlib.h>
#include <string.h>

static bool is_administrator(const struct auth *auth, struct bytes user)
{
    return auth_user_has(auth, user, bytes_of_string("root"));
}

static bool has_current_certificate(struct bytes present, struct bytes user)
{
    uint64_t revocation = record_list_find_revocation(present, user);
    struct certificate_record record;
    struct bytes role;

    while (record_list_next(&present, &role))
        if (certificate_parse_role(role, &record) &&
            bytes_cmp(record.user, user) == 0 &&
            !certificate_is_revoked(&record, revocation))
            return true;
    return false;
}

/* A revocation leaves a random password, which looks like any other. */
static bool has_known_password(struct auth *auth, struct bytes user)
{
    struct buf hash = {0};
    uint64_t revision;
    bool has_hash =
        auth_password_of(auth, user, &hash, &revision) == 0 && hash.len > 0;

    buf_close(&hash);
    return has_hash && auth_revocation(auth, user) == 0;
}

static bool keeps_an_administrator(struct auth *auth, struct bytes present,
                                   struct bytes missing)
{
    struct buf users = {0};
    struct bytes rest;
    struct bytes user;
    bool keeps = !auth_enabled(auth);

    auth_users(auth, record_list_add, &users);
    rest = bytes_of(users.data, users.len);
    while (!keeps && record_list_next(&rest, &user))
        keeps = is_administrator(auth, user) &&
                record_list_find_revocation(missing, user) == 0 &&
                (has_known_password(auth, user) ||
                 has_current_certificate(present, user));
    buf_close(&users);
    return keeps;
}

/* The restore cannot know the names in the members' peer certificates. */
static void print_peer_left_out(struct bytes role)
{
    size_t skipped = strlen(AUTH_REVOKED_PEER_PREFIX);
    struct bytes peer = bytes_of(role.data + skipped, role.len - skipped);
    bool is_host =
        bytes_has_prefix(peer, bytes_of_string(HOST_IDENTITY_PREFIX));
    char *name = quote_shell_text(peer);
    char *word = quote_shell_text(role);

    (void)fprintf(stderr,
                  "Warning: the later revocation of the peer %s is not added, "
                  "so its certificate works again. Unless a member has a "
                  "certificate with that name, run: etcdctl role add %s%s%s\n",
                  name, word, is_host ? " && etcdctl user delete " : "",
                  is_host ? name : "");
    free(word);
    free(name);
}

static void print_administrator_left_out(struct bytes user)
{
    char *name = quote_shell_text(user);

    (void)fprintf(stderr,
                  "Warning: the later revocation of %s is not added, because "
                  "no administrator might be left. Its certificates and its "
                  "password work again. To revoke them, give another user the "
                  "root role, and run as that user: chorad app revoke %s\n",
                  name, name);
    free(name);
}

void restore_choose_safe(struct auth *auth, struct bytes known,
                         struct buf *safe)
{
    struct buf present = {0};
    struct buf missing = {0};
    struct revocation revocation;
    struct bytes rest;
    struct bytes role;
    bool keeps;

    restore_list_records(auth, &present);
    record_list_find_missing(known, bytes_of(present.data, present.len),
                             &missing);
    rest = bytes_of(missing.data, missing.len);
    keeps =
        keeps_an_administrator(auth, bytes_of(present.data, present.len), rest);
    while (record_list_next(&rest, &role)) {
        if (bytes_has_prefix(role, bytes_of_string(AUTH_REVOKED_PEER_PREFIX)))
            print_peer_left_out(role);
        else if (!keeps && revocation_parse_role(role, &revocation) &&
                 is_administrator(auth, revocation.user))
            print_administrator_left_out(revocation.user);
        else
            record_list_add(safe, role);
    }
    buf_close(&present);
    buf_close(&missing);
}
