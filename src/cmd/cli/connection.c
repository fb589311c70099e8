/* Validates etcdctl's connection flags and variables, and makes a client's settings of them. */
#include "cmd/connection.h"

#include "chorad/base/trim.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ENDPOINTS_MAX 64
#define KEEPALIVE_TIMEOUT_NS ((int64_t)(20 * NS_PER_S))
#define RESPONSE_BYTES_MAX ((size_t)64 * 1024 * 1024)

int tool_connection_set_endpoints(struct tool_connection *connection,
                                  const char *list, struct errmsg *msg)
{
    static const char separators[] = ", \t\r\n";
    const char **items =
        arena_alloc(&connection->arena, ENDPOINTS_MAX * sizeof(*items));
    size_t count = 0;
    char *rest;

    for (const char *endpoint = strtok_r(arena_strdup(&connection->arena, list),
                                         separators, &rest);
         endpoint != NULL; endpoint = strtok_r(NULL, separators, &rest)) {
        if (count == ENDPOINTS_MAX)
            return err_set(msg, ERR_INVALID,
                           "--endpoints lists more than %d endpoints",
                           ENDPOINTS_MAX);
        items[count++] = endpoint;
    }
    if (count == 0)
        return err_set(msg, ERR_INVALID, "--endpoints lists no endpoint");
    connection->config.endpoints = items;
    connection->config.n_endpoints = count;
    return 0;
}

const char *tool_ask_password(const char *prompt, struct arena *arena)
{
    const char *typed = getpass(prompt);

    return arena_strdup(arena, typed != NULL ? typed : "");
}

static int read_user(struct tool_connection *connection,
                     const struct connection_options *options,
                     struct errmsg *msg)
{
    char *user = arena_strdup(&connection->arena, options->user.text);
    const char *password = options->password.text;
    char *colon = strchr(user, ':');

    if (password == NULL && colon != NULL) {
        *colon = '\0';
        password = colon + 1;
    }
    if (password == NULL && isatty(STDIN_FILENO))
        password = tool_ask_password("Password: ", &connection->arena);
    if (password == NULL || password[0] == '\0')
        return err_set(msg, ERR_INVALID,
                       "--user needs a password; pass --user NAME:PASSWORD or "
                       "--password, or set ETCDCTL_PASSWORD");
    if (trim_text(bytes_of_string(password)).len != strlen(password))
        (void)fputs("Warning: the password is used as given, including the "
                    "blank, line break or carriage return at its start or "
                    "end\n",
                    stderr);
    connection->config.user = user;
    connection->config.password = arena_strdup(&connection->arena, password);
    return 0;
}

static bool has_etcdctl_variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0';
}

bool tool_variable_is_off(const char *name)
{
    static const struct flag row = {"", FLAG_ALONE(bool), .help = ""};
    const struct flag_text value = {getenv(name), FLAG_FROM_VARIABLE};
    bool is_on;

    return has_etcdctl_variable(name) &&
           !(flag_store(&row, &is_on, value) && is_on);
}

/* etcdctl prefers the SRV records even to --endpoints, which the user may not expect. Either
 * choice could change the wrong cluster. --dir overrides the variables of both. */
static int read_endpoint_flags(struct tool_connection *connection,
                               const struct connection_options *options,
                               const char *endpoints, struct errmsg *msg)
{
    struct flag_text domain = options->discovery_srv;
    struct buf list = {0};
    int err;

    if (options->dir == NULL && has_etcdctl_variable("ETCDCTL_ENDPOINT") &&
        tool_target(options).origin == FLAG_FROM_DEFAULT)
        (void)fputs("Warning: ETCDCTL_ENDPOINT is ignored; the variable's name "
                    "is ETCDCTL_ENDPOINTS.\n",
                    stderr);
    if (options->dir != NULL || domain.text == NULL || domain.text[0] == '\0')
        return tool_connection_set_endpoints(connection, endpoints, msg);
    if (options->endpoints.origin >= domain.origin)
        return err_set(
            msg, ERR_INVALID,
            "both %s and %s are set, and they may name different clusters; "
            "remove one of them",
            flag_is_given(domain) ? "--discovery-srv" : "ETCDCTL_DISCOVERY_SRV",
            flag_is_given(options->endpoints) ? "--endpoints"
                                              : "ETCDCTL_ENDPOINTS");
    err = tool_discover_endpoints(options, &list, msg);
    buf_append(&list, "", 1);
    if (err == 0)
        err = tool_connection_set_endpoints(connection, (char *)list.data, msg);
    buf_close(&list);
    return err;
}

int tool_connection_init(struct tool_connection *connection,
                         const struct connection_options *options,
                         struct errmsg *msg)
{
    struct member_access to = options->member_access;
    int err;

    if (to.endpoint == NULL)
        to = (struct member_access){options->endpoints.text,
                                    options->cacert.text, options->cert.text,
                                    options->key.text};
    *connection = (struct tool_connection){
        .config = {.ca_file = to.cacert,
                   .cert_file = to.cert,
                   .key_file = to.key,
                   .skip_verify = options->insecure_skip_tls_verify,
                   .tls = tool_variable_is_off("ETCDCTL_INSECURE_TRANSPORT"),
                   .keepalive_timeout_ns = KEEPALIVE_TIMEOUT_NS,
                   .max_response_bytes = RESPONSE_BYTES_MAX}};
    /* With a token, etcdctl ignores --user, so the command would act as another user. */
    if (has_etcdctl_variable("ETCDCTL_AUTH_JWT_TOKEN"))
        return err_set(msg, ERR_INVALID,
                       "ETCDCTL_AUTH_JWT_TOKEN is not supported; unset it, and "
                       "log in with --user or a certificate");
    err = read_endpoint_flags(connection, options, to.endpoint, msg);
    if (err == 0)
        err = flags_read_duration("--dial-timeout", options->dial_timeout, 1,
                                  &connection->config.connect_timeout_ns, msg);
    if (err == 0)
        err = flags_read_duration("--command-timeout", options->command_timeout,
                                  1, &connection->timeout_ns, msg);
    if (err == 0 && options->user.text != NULL && options->user.text[0] != '\0')
        err = read_user(connection, options, msg);
    return err;
}

void tool_connection_close(struct tool_connection *connection)
{
    arena_close(&connection->arena);
}

struct admin *tool_connection_admin(const struct tool_connection *connection)
{
    return admin_new(&(struct admin_config){
        .client = &connection->config, .timeout_ns = connection->timeout_ns});
}
