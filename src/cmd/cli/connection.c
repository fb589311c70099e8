/* Validates etcdctl's connection flags, and finds a managed host's admin certificate. */
#include "cmd/connection.h"

#include "chorad/base/file.h"
#include "chorad/base/trim.h"
#include "chorad/base/units.h"
#include "chorad/managed.h"
#include "cmd/member_settings.h"
#include "rpc_maintenance.pb-c.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ENDPOINTS_MAX 64
#define KEEPALIVE_TIMEOUT_NS ((int64_t)(20 * NS_PER_S))
#define RESPONSE_BYTES_MAX ((size_t)64 * 1024 * 1024)

static int split_endpoints(struct tool_connection *connection, const char *text,
                           struct errmsg *msg)
{
    static const char separators[] = ", \t\r\n";
    const char **list =
        arena_alloc(&connection->arena, ENDPOINTS_MAX * sizeof(*list));
    size_t count = 0;
    char *rest;

    for (const char *endpoint = strtok_r(arena_strdup(&connection->arena, text),
                                         separators, &rest);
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
                   .keepalive_timeout_ns = KEEPALIVE_TIMEOUT_NS,
                   .max_response_bytes = RESPONSE_BYTES_MAX}};
    err = split_endpoints(connection, to.endpoint, msg);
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

/* ---- the member on this host ---- */

static void use_admin_files(struct tool_connection *connection, const char *dir,
                            struct client_config *config)
{
    config->ca_file =
        arena_take_string(&connection->arena, mem_printf("%s/ca.pem", dir));
    config->cert_file =
        arena_take_string(&connection->arena, mem_printf("%s/admin.pem", dir));
    config->key_file =
        arena_take_string(&connection->arena, mem_printf("%s/admin.key", dir));
    config->skip_verify = false;
}

/* Uses this host's admin certificate if a TLS connection to the default
 * endpoint works with it. The address is not taken from the cluster directory,
 * so a stale directory cannot redirect the command to another server. */
static void try_admin_files(struct tool_connection *connection)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    const struct client_call call = {
        .method = "/etcdserverpb.Maintenance/Status",
        .request = &request.base,
        .response_type = &etcdserverpb__status_response__descriptor,
        .timeout_ns = connection->timeout_ns,
        .arena = &connection->arena};
    const char *url = "https://" TOOL_DEFAULT_ENDPOINT;
    struct client_config config = {
        .endpoints = &url, .n_endpoints = 1, .no_retry = true};
    ProtobufCMessage *response;
    struct client *client;

    use_admin_files(connection, MANAGED_DEFAULT_DIR, &config);
    if (client_open(&config, &client, NULL) < 0)
        return;
    /* ERR_BUSY: the connection or the handshake has failed. */
    if (client_call(client, &call, &response, NULL) != ERR_BUSY) {
        use_admin_files(connection, MANAGED_DEFAULT_DIR, &connection->config);
        (void)split_endpoints(connection, url, NULL);
    }
    client_close(client);
}

static int use_member_in(struct tool_connection *connection, const char *root,
                         struct errmsg *msg)
{
    const char *dir =
        arena_take_string(&connection->arena, mem_printf("%s/cluster", root));
    struct client_config *config = &connection->config;
    struct managed_host host;
    int err = managed_host_read(dir, &host, msg);

    use_admin_files(connection, dir, config);
    if (err == 0 && access(config->key_file, R_OK) != 0)
        err = err_errno(msg, errno, "%s", config->key_file);
    if (err < 0)
        return err_wrap(msg, err, "cannot read the member's credentials; %s",
                        err == ERR_NOTFOUND ? "check --dir"
                                            : "run this as root");
    return split_endpoints(
        connection,
        arena_take_string(&connection->arena,
                          managed_url(host.address, host.port)),
        msg);
}

/* A managed host whose settings are lost or invalid still has its cluster directory. */
static bool may_use_host(const struct tool_connection *connection,
                         const struct connection_options *options)
{
    return options->endpoints.origin == FLAG_FROM_DEFAULT &&
           options->member_access.endpoint == NULL &&
           !client_config_has_tls(&connection->config) &&
           file_exists(MANAGED_DEFAULT_DIR);
}

int tool_connection_find(struct tool_connection *connection,
                         const struct connection_options *options)
{
    struct errmsg msg = {""};

    if (tool_connection_init(connection, options, &msg) < 0)
        return tool_misuse(msg.text);
    if (options->dir == NULL) {
        if (may_use_host(connection, options))
            try_admin_files(connection);
        return EXIT_OK;
    }
    if (flag_is_given(options->endpoints) || flag_is_given(options->cacert) ||
        flag_is_given(options->cert) || flag_is_given(options->key))
        return tool_misuse("--dir selects the endpoint and the certificates; "
                           "omit it, or omit those flags");
    return use_member_in(connection, options->dir, &msg) < 0 ? tool_fail(&msg)
                                                             : EXIT_OK;
}

static bool settings_name_cluster_dir(const struct member_settings *member)
{
    return member != NULL &&
           env_list_get(&member->file_variables, "ETCD_CLUSTER_DIR") != NULL;
}

bool tool_default_port_is_open(void)
{
    int fd;

    if (managed_dial("127.0.0.1", TOOL_DEFAULT_PORT, &fd, NULL) < 0)
        return false;
    (void)close(fd);
    return true;
}

/* A cluster directory that the settings do not name may be a leftover beside another server. */
int tool_connection_find_host(struct tool_connection *connection,
                              const struct connection_options *options,
                              const struct member_settings *member)
{
    int code = tool_connection_find(connection, options);
    struct managed_host host;
    char *url;

    if (code != EXIT_OK || !may_use_host(connection, options) ||
        (!settings_name_cluster_dir(member) && tool_default_port_is_open()) ||
        access(MANAGED_DEFAULT_DIR "/admin.key", R_OK) != 0)
        return code;
    url = managed_host_read(MANAGED_DEFAULT_DIR, &host, NULL) == 0
              ? managed_url(host.address, host.port)
              : mem_strdup("https://" TOOL_DEFAULT_ENDPOINT);
    use_admin_files(connection, MANAGED_DEFAULT_DIR, &connection->config);
    (void)split_endpoints(connection,
                          arena_take_string(&connection->arena, url), NULL);
    return EXIT_OK;
}

void tool_connection_advise(const struct tool_connection *connection, int code)
{
    if (code == EXIT_FAILED && connection->config.n_endpoints > 0 &&
        !client_config_has_tls(&connection->config) &&
        file_exists(MANAGED_DEFAULT_DIR))
        (void)fputs("No certificate was used. For this host's managed member, "
                    "check that it is running, and run this as root with "
                    "--dir /etc/chorad. With --endpoints, also pass --cacert, "
                    "--cert and --key.\n",
                    stderr);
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
