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
    struct flag_text cacert;
    struct flag_text cert;
    struct flag_text key;
    bool insecure_skip_tls_verify;
    struct flag_text user;
    struct flag_text password;
    const char *dial_timeout;
    const char *command_timeout;
    struct member_access member_access;
};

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
    struct arena arena; /* owns the strings of `config` */
};

/* Connects to no cluster yet. Prompts on the terminal for a missing password.
 * Close it even after an error, which is always a usage error. */
int tool_connection_init(struct tool_connection *connection,
                         const struct connection_options *options,
                         struct errmsg *msg);
/* The same for a command with OWN_MEMBER_FLAG. It uses a managed member's admin certificate
 * with --dir. If neither flags nor a member's settings have given an endpoint or TLS files, it
 * tries that of /etc/chorad at the default endpoint. Prints an error, and returns an `enum exit_code`. */
int tool_connection_find(struct tool_connection *connection,
                         const struct connection_options *options);
/* The same, but uses this host's admin certificate even if its member does not respond, unless
 * the host's settings do not name the cluster directory and another server is running. */
int tool_connection_find_host(struct tool_connection *connection,
                              const struct connection_options *options,
                              const struct member_settings *member);
/* Explains --dir if the command has failed without credentials on a managed host. */
void tool_connection_advise(const struct tool_connection *connection, int code);
void tool_connection_close(struct tool_connection *connection);

/* Reads a line from the terminal without showing it. Returns "" if that fails. */
const char *tool_ask_password(const char *prompt, struct arena *arena);

/* Returns an admin client that borrows the connection, and is not connected yet. */
struct admin *tool_connection_admin(const struct tool_connection *connection);

/* enforcement.c: prints a warning for each member that is not known to have the feature, and
 * so to enforce `what`. Returns EXIT_OK if there is none, and otherwise EXIT_DAMAGED. */
int tool_check_enforcement(struct admin *admin, const char *feature,
                           const char *what);

/* Returns whether TOOL_DEFAULT_PORT of 127.0.0.1 accepts connections. */
bool tool_default_port_is_open(void);

#endif
