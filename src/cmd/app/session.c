/* Connects a "chorad app" command to the cluster, and reads the state that it starts from. */
#include "internal.h"

#include "chorad/base/quote.h"
#include "chorad/host_identity.h"

#include <stdlib.h>
#include <string.h>

/* Leaves space in a role's name for the rest of a record. */
#define NAME_BYTES_MAX 400

int app_find_sharer(struct app_session *s, const char **out)
{
    const Etcdserverpb__AuthUserGetResponse **found = NULL;
    struct admin_names users = {0};
    int err = 0;

    *out = NULL;
    if (admin_names_have(&s->roles, s->name))
        err = admin_list_users(s->admin, &users, &s->msg);
    if (err == 0)
        err = admin_get_users(s->admin, &users, &found, &s->msg);
    for (size_t i = 0; i < users.count && err == 0 && *out == NULL; i++)
        if (found[i] != NULL && strcmp(users.items[i], s->name) != 0 &&
            admin_names_have(
                &(struct admin_names){found[i]->roles, found[i]->n_roles},
                s->name))
            *out = arena_take_string(
                &s->arena, quote_shell_text(bytes_of_string(users.items[i])));
    return err;
}

static int check_application_name(const char *name, struct errmsg *msg)
{
    char host[MANAGED_NAME_SIZE];

    if (name[0] == '\0' || strlen(name) > NAME_BYTES_MAX ||
        !quote_is_printable(bytes_of_string(name)))
        return err_set(msg, ERR_INVALID,
                       "the name must be printable text of 1 to %d bytes",
                       NAME_BYTES_MAX);
    if (host_identity_parse(name, host))
        return err_set(
            msg, ERR_INVALID,
            "that name is the identity of a host, not of an application; "
            "to revoke it, run \"chorad cluster remove\"");
    return 0;
}

static int read_named_user(struct app_session *s)
{
    int err = admin_user_roles(s->admin, s->name, &s->user_roles, &s->msg);

    s->shown = arena_take_string(&s->arena,
                                 quote_shell_text(bytes_of_string(s->name)));
    s->has_user = err == 0;
    s->credentials =
        admin_find_credentials(&s->roles, bytes_of_string(s->name));
    return err == ERR_USER_NOT_FOUND ? 0 : err;
}

static int read_session_state(struct app_session *s)
{
    int err = admin_connect_configured(s->admin, &s->msg);

    if (err == 0)
        err = admin_list_roles(s->admin, &s->roles, &s->msg);
    if (err == ERR_PERMISSION_DENIED || err == ERR_USER_EMPTY ||
        err == ERR_USER_NOT_FOUND)
        return err_wrap(&s->msg, err,
                        "the command needs a user with the root role");
    if (err == 0)
        err = admin_auth_status(s->admin, &s->has_auth, &s->msg);
    if (err == 0 && s->name != NULL)
        err = read_named_user(s);
    return err < 0 ? err_wrap(&s->msg, err, "cannot read the users and roles")
                   : 0;
}

int app_session_run(const struct invocation *call,
                    const struct connection_options *connection,
                    int (*run)(struct app_session *s))
{
    struct app_session s = {.options = call->options,
                            .connection_options = connection,
                            .name = call->n_args > 0 ? call->args[0] : NULL};
    int code;

    if (s.name != NULL && check_application_name(s.name, &s.msg) < 0)
        return tool_misuse(s.msg.text);
    code = tool_connection_find(&s.connection, connection);
    if (code == EXIT_OK) {
        s.admin = tool_connection_admin(&s.connection);
        if (read_session_state(&s) < 0) {
            code = tool_fail(&s.msg);
            tool_connection_advise(&s.connection, code);
        } else if (run(&s) < 0) {
            (void)fflush(stdout);
            code = tool_fail(&s.msg);
        } else if (s.is_incomplete) {
            code = EXIT_DAMAGED;
        }
    }
    admin_close(s.admin);
    tool_connection_close(&s.connection);
    arena_close(&s.arena);
    return code;
}
