/* Turns etcdctl's connection flags into the settings of a client. */
#ifndef CHORAD_CMD_CONNECTION_H
#define CHORAD_CMD_CONNECTION_H

#include "chorad/admin.h"
#include "cmd/cli.h"

#define TOOL_DEFAULT_PORT 2379
#define TOOL_DEFAULT_ENDPOINT "127.0.0.1:2379"

/* How a command reaches the member in whose environment it runs. If `endpoint` is set, these
 * replace the connection flags of the same names, none of which was given. */
struct member_access {
    const char *endpoint;
    const char *cacert;
    const char *cert;
    const char *key;
};

struct connection_options {
    const char *dir; /* of OWN_MEMBER_FLAG, or NULL */
    struct flag_text endpoints;
    struct flag_text discovery_srv;
    struct flag_text discovery_srv_name;
    struct flag_text cacert;
    struct flag_text cert;
    struct flag_text key;
    bool insecure_skip_tls_verify;
    struct flag_text user;
    struct flag_text password;
    const char *dial_timeout;
    const char *command_timeout;
    /* member_defaults_take_connection sets these two. `member` may be NULL. */
    const struct member_settings *member;
    struct member_access member_access;
};

/* Returns the flag that selects the cluster. Its origin is FLAG_FROM_DEFAULT if neither
 * --endpoints nor --discovery-srv is set. */
static inline struct flag_text tool_target(
    const struct connection_options *options)
{
    return options->discovery_srv.origin > options->endpoints.origin &&
                   options->discovery_srv.text[0] != '\0'
               ? options->discovery_srv
               : options->endpoints;
}

/* etcdctl's flags, each with its ETCDCTL_ variable. */
extern const struct flag connection_flags[];
#define CONNECTION_FLAGS(options, field)                                       \
    FLAGS_SHARED(connection_flags, struct connection_options, options, field)

/* --dir, which selects a managed member. */
extern const struct flag own_member_flag[];
#define OWN_MEMBER_FLAG(options, field)                                        \
    FLAGS_SHARED(own_member_flag, struct connection_options, options, field)

struct tool_connection {
    struct client_config config;
    int64_t timeout_ns; /* of one request */
    /* If the endpoint is the member of this managed host: its cluster directory. Else NULL. */
    const char *host_dir;
    /* These two are for tool_connection_advise. The text is NULL unless the command is for its
     * own member. */
    const char *advice_if_closed;
    bool uses_peer;
    struct arena arena; /* owns the strings */
};

/* Connects to no cluster yet, but may query DNS. Prompts on the terminal for a missing password.
 * Close it even after an error. ERR_INVALID is a usage error. */
int tool_connection_init(struct tool_connection *connection,
                         const struct connection_options *options,
                         struct errmsg *msg);
/* Replaces the endpoints with a list that is separated by commas. */
int tool_connection_set_endpoints(struct tool_connection *connection,
                                  const char *list, struct errmsg *msg);
void tool_connection_close(struct tool_connection *connection);

/* Returns whether a variable of etcdctl, whose default is true, has any other value. */
bool tool_variable_is_off(const char *name);

/* connection_srv.c: appends the client URLs of the SRV records to `list`, each after a comma. */
int tool_discover_endpoints(const struct connection_options *options,
                            struct buf *list, struct errmsg *msg);

/* ---- connection_host.c ---- */

/* Calls tool_connection_init. On a managed host, it then takes the admin certificate and the
 * endpoint of tool_serving_host, unless the flags name another cluster. */
int tool_connection_open(struct tool_connection *connection,
                         const struct connection_options *options,
                         struct errmsg *msg);
/* The same, but prints an error, and returns an `enum exit_code`. */
int tool_connection_find(struct tool_connection *connection,
                         const struct connection_options *options);
/* The same for the doctor, which examines this host's member even if it does not serve, or if
 * another server has the default endpoint. */
int tool_connection_find_host(struct tool_connection *connection,
                              const struct connection_options *options);
/* After a failure, explains what to do if the command's own member is stopped, or if the command
 * has used no credentials on a managed host. */
void tool_connection_advise(const struct tool_connection *connection, int code);

/* serving_host.c: returns `own_url`, the client URL of the managed member whose cluster directory
 * is `dir`. If that member is not a voter with a leader but a recorded peer is, it returns the
 * peer's URL instead, and prints that on stderr. The caller frees the result. */
char *tool_serving_host(const char *dir, const char *own_url);

/* Reads a line from the terminal without showing it. Returns "" if that fails. */
const char *tool_ask_password(const char *prompt, struct arena *arena);

/* Returns an admin client that borrows the connection, and is not connected yet. */
struct admin *tool_connection_admin(const struct tool_connection *connection);

/* enforcement.c: prints a warning for each member that is not known to have the feature, and
 * so to enforce `what`. Returns EXIT_OK if there is none, and otherwise EXIT_DAMAGED. */
int tool_check_enforcement(struct admin *admin, const char *feature,
                           const char *what);

/* Returns whether the port accepts connections. */
bool tool_port_is_open(const char *host, int port);
/* The same for TOOL_DEFAULT_PORT of 127.0.0.1. */
bool tool_default_port_is_open(void);

#endif
