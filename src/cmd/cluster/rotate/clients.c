/* Finds the applications that a step of a rotation would lock out.
 *
 * The cluster records the CA of each user's latest certificate, and each member reports the CA
 * of the certificates that are connected to it. No server can see which CAs a client trusts,
 * but the commands that issue a certificate of the new CA write both CAs next to it. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/quote.h"

#include <stdlib.h>

#define CONNECTED_SERIES "\nchorad_client_certificate_ca_id{user=\""
#define SEVERAL_CAS 0

static bool is_locked_out(enum rotation_step step, uint64_t id, uint32_t new_id)
{
    return step == ROTATION_CANCEL ? id == new_id : id != new_id;
}

#define UNKNOWN_REASON                                                         \
    "may have a certificate whose record a restore has lost; run \"chorad "    \
    "app "                                                                     \
    "renew\" for it, or \"chorad app revoke\" if it needs no access"

static int find_recorded_clients(struct admin *admin, enum rotation_step step,
                                 uint32_t ca_id, const char *reason,
                                 struct env_list *out, struct errmsg *msg)
{
    struct credentials_trust trust;
    struct admin_names roles = {0};
    struct admin_names users = {0};
    int err = admin_list_roles(admin, &roles, msg);

    if (err == 0)
        err = admin_list_users(admin, &users, msg);
    if (err == 0)
        err = admin_read_trust(admin, &trust, msg);
    for (size_t i = 0; i < users.count && err == 0; i++) {
        const struct admin_credentials known =
            admin_find_credentials(&roles, bytes_of_string(users.items[i]));

        if (admin_has_valid_record(&known) &&
            (int64_t)known.certificate.until_s > clock_wall_s() &&
            is_locked_out(step, known.certificate.ca_id, ca_id))
            env_list_set(out, users.items[i], reason);
        else if (known.has_certificate &&
                 certificate_may_be_replaced(&known.certificate,
                                             known.revocation, &trust))
            env_list_set(out, users.items[i], UNKNOWN_REASON);
    }
    return err < 0 ? err_wrap(msg, err, "cannot read the applications") : 0;
}

int rotate_find_locked_out(const struct survey *survey, uint32_t ca_id,
                           struct env_list *users, struct errmsg *msg)
{
    return find_recorded_clients(
        survey->admin, ROTATION_FINISH, ca_id,
        "may be locked out, because the hosts do not trust the CA of its "
        "recorded certificate; run \"chorad app renew\" for it",
        users, msg);
}

/* Removes the escapes of a label's value, and returns the position of its closing quote. */
static const char *read_user_label(const char *at, struct buf *user)
{
    for (; *at != '\0' && *at != '"'; at++) {
        bool is_escape = at[0] == '\\' && at[1] != '\0';

        at += is_escape;
        buf_append(user, is_escape && *at == 'n' ? "\n" : at, 1);
    }
    buf_append(user, "", 1);
    return at;
}

static void find_connected_clients(const struct surveyed_member *member,
                                   enum rotation_step step, uint32_t ca_id,
                                   struct env_list *out)
{
    char *reason = mem_printf("is connected to %s with %s", member->name,
                              step == ROTATION_CANCEL
                                  ? "a certificate of the new CA"
                                  : "its old certificate; give it the new "
                                    "files, and restart it");

    for (const char *at = member->metrics;
         at != NULL && (at = strstr(at, CONNECTED_SERIES)) != NULL;) {
        struct buf user = {0};
        double id;

        at = read_user_label(at + strlen(CONNECTED_SERIES), &user);
        id = strtod(at + strspn(at, "\"}"), NULL);
        if (id >= 0 && id <= UINT32_MAX &&
            (id == SEVERAL_CAS || is_locked_out(step, (uint64_t)id, ca_id)) &&
            env_list_get(out, (const char *)user.data) == NULL)
            env_list_set(out, (const char *)user.data, reason);
        buf_close(&user);
    }
    free(reason);
}

int rotate_check_clients(const struct survey *survey, enum rotation_step step,
                         uint32_t ca_id, struct env_list *users,
                         struct errmsg *msg)
{
    int err = find_recorded_clients(
        survey->admin, step, ca_id,
        step == ROTATION_CANCEL
            ? "has a certificate of the new CA; finish the rotation, or cancel "
              "it with --force on all hosts and then renew the application"
            : "has no certificate of the new CA; run \"chorad app renew\" for "
              "it",
        users, msg);
    size_t recorded = users->count;

    if (err < 0)
        return err;
    for (size_t i = 0; i < survey->count; i++)
        find_connected_clients(&survey->members[i], step, ca_id, users);
    if (users->count == 0)
        return 0;
    return err_set(msg, recorded > 0 ? ERR_INVALID : ERR_AGAIN,
                   "the step would lock out the applications above");
}

void rotate_print_clients(FILE *out, const struct env_list *users)
{
    for (size_t i = 0; i < users->count; i++) {
        char *name = quote_shell_text(bytes_of_string(users->items[i].name));

        (void)fprintf(out, "The application %s %s.\n", name,
                      users->items[i].value);
        free(name);
    }
}
