/* Validates etcdctl's connection flags. */
#include "cmd/connection.h"

#include "chorad/base/trim.h"
#include "chorad/base/units.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ENDPOINTS_MAX 64
#define KEEPALIVE_TIMEOUT_NS ((int64_t)(20 * NS_PER_S))
#define RESPONSE_BYTES_MAX ((size_t)64 * 1024 * 1024)

static char *copy_setting(struct tool_connection *connection, const char *text)
{
    return arena_dup(&connection->arena, text, strlen(text) + 1);
}

static int split_endpoints(struct tool_connection *connection, const char *text,
                           struct errmsg *msg)
{
    static const char separators[] = ", \t\r\n";
    const char **list =
        arena_alloc(&connection->arena, ENDPOINTS_MAX * sizeof(*list));
    size_t count = 0;
    char *rest;

    for (const char *endpoint =
             strtok_r(copy_setting(connection, text), separators, &rest);
         endpoint != NULL; endpoint = strtok_r(NULL, separators, &rest)) {
        if (count == ENDPOINTS_MAX)
            return err_set(msg, ERR_INVALID,
                           "--endpoints lists more than %d endpoints",
                           ENDPOINTS_MAX);
        list[count++] = endpoint;
    }
    if (count == 0)
        return err_set(msg, ERR_INVALID, "--endpoints lists no endpoint");
    connection->config.endpoints = list;
    connection->config.n_endpoints = count;
    return 0;
}

static int read_user(struct tool_connection *connection,
                     const struct options *options, struct errmsg *msg)
{
    char *user = copy_setting(connection, options->user);
    const char *password = options->password;
    char *colon = strchr(user, ':');

    if (password == NULL && colon != NULL) {
        *colon = '\0';
        password = colon + 1;
    }
    if (password == NULL && isatty(STDIN_FILENO))
        password = getpass("Password: ");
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
    connection->config.password = copy_setting(connection, password);
    return 0;
}

int tool_connection_init(struct tool_connection *connection,
                         const struct options *options, struct errmsg *msg)
{
    int err;

    *connection = (struct tool_connection){
        .config = {.ca_file = options->cacert,
                   .cert_file = options->cert,
                   .key_file = options->key,
                   .skip_verify = options->insecure_skip_tls_verify,
                   .keepalive_timeout_ns = KEEPALIVE_TIMEOUT_NS,
                   .max_response_bytes = RESPONSE_BYTES_MAX}};
    err = split_endpoints(connection, options->endpoints, msg);
    if (err == 0)
        err = flags_read_duration("--dial-timeout", options->dial_timeout, 1,
                                  &connection->config.connect_timeout_ns, msg);
    if (err == 0)
        err = flags_read_duration("--command-timeout", options->command_timeout,
                                  1, &connection->timeout_ns, msg);
    if (err == 0 && options->user != NULL && options->user[0] != '\0')
        err = read_user(connection, options, msg);
    return err;
}

void tool_connection_close(struct tool_connection *connection)
{
    arena_close(&connection->arena);
}
