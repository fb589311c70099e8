/* Turns etcdctl's connection flags into the settings of a client. */
#ifndef CHORAD_CMD_CONNECTION_H
#define CHORAD_CMD_CONNECTION_H

#include "chorad/admin.h"
#include "cmd/cli.h"

struct tool_connection {
    struct client_config config;
    int64_t timeout_ns; /* of one request */
    struct arena arena; /* owns the strings of `config` */
};

/* Connects to no cluster yet. Prompts on the terminal for a missing password.
 * Close it even after an error, which is always a usage error. */
int tool_connection_init(struct tool_connection *connection,
                         const struct options *options, struct errmsg *msg);
/* The same for a command with F_OWN_MEMBER. It uses a managed member's admin certificate
 * with --dir. If neither flags nor a member's settings have given an endpoint or TLS files, it
 * tries that of /etc/chorad at the default endpoint. Prints an error, and returns an `enum exit_code`. */
int tool_connection_find(struct tool_connection *connection,
                         const struct options *options);
/* The same, but uses this host's admin certificate even if its member does not respond, unless
 * the host's settings do not name the cluster directory and another server is running. */
int tool_connection_find_host(struct tool_connection *connection,
                              const struct options *options);
/* Explains --dir if the command has failed without credentials on a managed host. */
void tool_connection_advise(const struct tool_connection *connection, int code);
void tool_connection_close(struct tool_connection *connection);

/* Reads a line from the terminal without showing it. Returns "" if that fails. */
const char *tool_ask_password(const char *prompt, struct arena *arena);

/* Returns whether a connection setting was given as a flag, and not by its variable. */
bool tool_is_from_flag(const char *value, const char *variable);

/* Returns an admin client that borrows the connection, and is not connected yet. */
struct admin *tool_connection_admin(const struct tool_connection *connection);

/* enforcement.c: prints a warning for each member that is not known to have the feature, and
 * so to enforce `what`. Returns EXIT_OK if there is none, and otherwise EXIT_DAMAGED. */
int tool_check_enforcement(struct admin *admin, const char *feature,
                           const char *what);

#define TOOL_DEFAULT_PORT 2379

/* Returns whether that port of 127.0.0.1 accepts connections. */
bool tool_default_port_is_open(void);

#endif
