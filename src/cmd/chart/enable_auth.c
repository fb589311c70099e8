/* Implements "chorad cluster enable-auth", which creates the user root and enables
 * authentication. Every step can be repeated. */
#include "internal.h"

#include <string.h>
#include <unistd.h>

struct enable_auth_options {
    struct retry_options retry;
};

/* Succeeds only if it finds authentication already enabled, so the last attempt
 * also verifies the password. */
static int attempt_enable_auth(struct retry *retry, void *arg)
{
    const struct client_config *config = &retry->connection.config;
    bool is_enabled;
    int err;

    (void)arg;
    if (config->user == NULL || strcmp(config->user, "root") != 0)
        return err_set(&retry->msg, ERR_CANCELED,
                       "the command needs --user root and its password");
    err = admin_auth_status(retry->admin, &is_enabled, &retry->msg);
    if (err == 0 && is_enabled)
        return 0;
    /* The password is reset, because any client can have created root with
     * another one while authentication was off. */
    if (err == 0)
        err = admin_enable_auth(retry->admin, config->password, true,
                                &retry->msg);
    return err < 0
               ? err_wrap(&retry->msg, err,
                          "cannot enable authentication at %s", retry->endpoint)
               : err_set(&retry->msg, ERR_AGAIN, "checking the password");
}

/* A mistyped password would lock out an operator who has no certificate of root. */
static int ask_for_new_password(struct connection_options *options,
                                struct arena *arena, struct errmsg *msg)
{
    if (options->password.text != NULL || options->user.text == NULL ||
        strcmp(options->user.text, "root") != 0 || !isatty(STDIN_FILENO))
        return 0;
    options->password.text = tool_ask_password("Password: ", arena);
    if (strcmp(options->password.text,
               tool_ask_password("Type the password again: ", arena)) == 0)
        return 0;
    return err_set(msg, ERR_INVALID,
                   "the two passwords differ, so nothing was changed; run the "
                   "command again");
}

static int enable_auth_run(const struct invocation *call)
{
    struct enable_auth_options *options = call->options;
    struct arena arena = {0};
    struct retry retry = {0};
    int err =
        ask_for_new_password(&options->retry.connection, &arena, &retry.msg);

    if (err == 0)
        err = retry_run(&retry, &options->retry, attempt_enable_auth, NULL);
    arena_close(&arena);
    if (err < 0)
        return err == ERR_INVALID ? tool_misuse(retry.msg.text)
                                  : tool_fail(&retry.msg);
    (void)puts("authentication is enabled");
    return EXIT_OK;
}

static const struct flag chart_enable_auth_flags[] = {
    RETRY_FLAGS(enable_auth_options, retry),
    FLAGS_END,
};

static const char chart_enable_auth_help[] =
    "Pass --user root and the new password. If authentication is already\n"
    "enabled, the command only checks the password.";

const struct command chart_enable_auth_command = {
    .name = "cluster enable-auth",
    .args = "",
    .brief = "create the user root and enable authentication",
    .help = chart_enable_auth_help,
    .flags = chart_enable_auth_flags,
    .options_size = sizeof(struct enable_auth_options),
    .run = enable_auth_run,
};
