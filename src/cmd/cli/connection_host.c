/* Connects a command on a managed host to that host's cluster, with its admin certificate. */
#include "cmd/connection.h"

#include "chorad/base/file.h"
#include "chorad/base/url.h"
#include "chorad/managed.h"
#include "cmd/member_settings.h"
#include "rpc_maintenance.pb-c.h"

#include <errno.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DEFAULT_TLS_ENDPOINT "https://" TOOL_DEFAULT_ENDPOINT

bool tool_port_is_open(const char *host, int port)
{
    int fd;

    if (managed_dial(host, port, &fd, NULL) < 0)
        return false;
    (void)close(fd);
    return true;
}

bool tool_default_port_is_open(void)
{
    return tool_port_is_open("127.0.0.1", TOOL_DEFAULT_PORT);
}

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
    const char *url = DEFAULT_TLS_ENDPOINT;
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
        (void)tool_connection_set_endpoints(connection, url, NULL);
    }
    client_close(client);
}

static const char *url_of_host(struct tool_connection *connection,
                               const struct managed_host *host)
{
    return arena_take_string(&connection->arena,
                             managed_url(host->address, host->port));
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
    connection->host_dir = dir;
    return tool_connection_set_endpoints(connection,
                                         url_of_host(connection, &host), msg);
}

/* A managed host whose settings are lost or invalid still has its cluster directory. */
static bool may_use_host(const struct tool_connection *connection,
                         const struct connection_options *options)
{
    struct client_config files = connection->config;

    /* The admin certificate also satisfies a wish for TLS alone. */
    files.tls = false;
    return tool_target(options).origin == FLAG_FROM_DEFAULT &&
           options->member_access.endpoint == NULL &&
           !client_config_has_tls(&files) && file_exists(MANAGED_DEFAULT_DIR);
}

/* etcdctl would use a server at the default endpoint, and a cluster directory that the settings
 * do not name may be a leftover. Either is enough to keep a command from changing the host's
 * cluster. The doctor changes nothing, so only both keep it away. */
static bool takes_silent_host(const struct connection_options *options,
                              bool only_reads)
{
    bool is_named = options->member != NULL &&
                    env_list_get(&options->member->file_variables,
                                 "ETCD_CLUSTER_DIR") != NULL;

    if (access(MANAGED_DEFAULT_DIR "/admin.key", R_OK) != 0)
        return false;
    return only_reads ? is_named || !tool_default_port_is_open()
                      : is_named && !tool_default_port_is_open();
}

static void use_default_host(struct tool_connection *connection)
{
    struct managed_host host;

    use_admin_files(connection, MANAGED_DEFAULT_DIR, &connection->config);
    (void)tool_connection_set_endpoints(
        connection,
        managed_host_read(MANAGED_DEFAULT_DIR, &host, NULL) == 0
            ? url_of_host(connection, &host)
            : DEFAULT_TLS_ENDPOINT,
        NULL);
}

/* The variables may be those of the host's etcdctl.env. With any other endpoint in them, the
 * host's peers could be another cluster than the one that is meant. */
static const char *find_host_dir(struct tool_connection *connection,
                                 struct flag_text target)
{
    const struct client_config *config = &connection->config;
    char *ca_file =
        config->ca_file != NULL ? realpath(config->ca_file, NULL) : NULL;
    struct managed_host host;
    const char *dir;

    if (ca_file == NULL)
        return NULL;
    dir = arena_strdup(&connection->arena, dirname(ca_file));
    free(ca_file);
    if (target.origin == FLAG_FROM_DEFAULT)
        return managed_file_exists(dir, MANAGED_PEERS) ? dir : NULL;
    return !flag_is_given(target) && managed_host_read(dir, &host, NULL) == 0 &&
                   strcmp(target.text, url_of_host(connection, &host)) == 0
               ? dir
               : NULL;
}

static int find_own_endpoint(struct tool_connection *connection,
                             const struct connection_options *options,
                             bool only_reads, struct errmsg *msg)
{
    int err = tool_connection_init(connection, options, msg);

    if (err < 0)
        return err;
    if (options->dir != NULL &&
        (flag_is_given(tool_target(options)) || flag_is_given(options->key) ||
         flag_is_given(options->cacert) || flag_is_given(options->cert)))
        return err_set(msg, ERR_INVALID,
                       "--dir selects the endpoint and the certificates; "
                       "omit it, or omit those flags");
    if (options->dir != NULL)
        return use_member_in(connection, options->dir, msg) < 0 ? ERR_IO : 0;
    if (may_use_host(connection, options)) {
        try_admin_files(connection);
        if (connection->config.ca_file == NULL &&
            takes_silent_host(options, only_reads))
            use_default_host(connection);
    }
    connection->host_dir = find_host_dir(connection, tool_target(options));
    return 0;
}

static const char *advise_for_platform(const struct connection_options *options)
{
    static const char *const texts[] = {
        [MEMBER_ON_HOST] = "Start it, run the command on another member's "
                           "host, or pass a running member in --endpoints.",
        [MEMBER_IN_CONTAINER] = "Run the command in a running member's "
                                "container, with \"docker compose exec\".",
        [MEMBER_IN_POD] = "Run the command in a running member's pod, with "
                          "\"kubectl exec\"."};

    const struct flag_text target = tool_target(options);

    if (options->member == NULL || flag_is_given(target))
        return NULL;
    /* A container's variables name its own member. */
    return target.origin == FLAG_FROM_DEFAULT ||
                   options->member->platform != MEMBER_ON_HOST
               ? texts[options->member->platform]
               : NULL;
}

int tool_connection_open(struct tool_connection *connection,
                         const struct connection_options *options,
                         struct errmsg *msg)
{
    int err = find_own_endpoint(connection, options, false, msg);
    char *url;

    if (err < 0)
        return err;
    if (connection->host_dir == NULL) {
        connection->advice_if_closed = advise_for_platform(options);
        return 0;
    }
    url = tool_serving_host(connection->host_dir,
                            connection->config.endpoints[0]);
    connection->uses_peer = strcmp(url, connection->config.endpoints[0]) != 0;
    connection->advice_if_closed =
        "No other member has served this host either, so the cluster may lack "
        "a quorum. Run \"chorad doctor\". If the others are healthy, run the "
        "command on another member's host.";
    err = tool_connection_set_endpoints(connection, url, msg);
    free(url);
    return err;
}

static int report_connection_error(int err, const struct errmsg *msg)
{
    if (err == 0)
        return EXIT_OK;
    return err == ERR_INVALID ? tool_misuse(msg->text) : tool_fail(msg);
}

int tool_connection_find(struct tool_connection *connection,
                         const struct connection_options *options)
{
    struct errmsg msg = {""};

    return report_connection_error(
        tool_connection_open(connection, options, &msg), &msg);
}

int tool_connection_find_host(struct tool_connection *connection,
                              const struct connection_options *options)
{
    struct errmsg msg = {""};

    return report_connection_error(
        find_own_endpoint(connection, options, true, &msg), &msg);
}

/* ---- advice ---- */

static bool endpoint_is_closed(const char *endpoint)
{
    struct url url;
    bool is_closed;

    if (strcmp(endpoint, TOOL_DEFAULT_ENDPOINT) == 0)
        return !tool_default_port_is_open();
    if (url_parse(&url, endpoint, NULL) < 0)
        return false;
    is_closed = !url_is_unix(&url) && !tool_port_is_open(url.host, url.port);
    url_close(&url);
    return is_closed;
}

static bool lacks_user(const struct tool_connection *connection)
{
    struct admin *admin = tool_connection_admin(connection);
    struct errmsg ignored = {""};
    struct admin_names users;
    int err = admin_connect_configured(admin, &ignored);

    if (err == 0)
        err = admin_list_users(admin, &users, &ignored);
    admin_close(admin);
    return err == ERR_USER_NOT_FOUND;
}

void tool_connection_advise(const struct tool_connection *connection, int code)
{
    if (code != EXIT_FAILED || connection->config.n_endpoints == 0)
        return;
    if (!client_config_has_tls(&connection->config) &&
        file_exists(MANAGED_DEFAULT_DIR))
        (void)fputs("No certificate was used. For this host's managed cluster, "
                    "run this as root with --dir /etc/chorad. With "
                    "--endpoints, also pass --cacert, --cert and --key.\n",
                    stderr);
    else if (connection->uses_peer && lacks_user(connection))
        (void)fputs("This host seems to have been removed from the cluster, "
                    "because its user no longer exists. Run the command on a "
                    "member's host.\n",
                    stderr);
    else if (connection->advice_if_closed != NULL &&
             endpoint_is_closed(connection->config.endpoints[0]))
        (void)fprintf(stderr, "No member listens at %s. %s\n",
                      connection->config.endpoints[0],
                      connection->advice_if_closed);
}
