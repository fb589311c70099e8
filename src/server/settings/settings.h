/* Converts the configuration into each module's own settings. Strings are
 * borrowed from `c`. The caller adds callbacks and other modules. The only I/O
 * is in settings_for_node, which reads the process's memory limit. */
#ifndef CHORAD_SERVER_SETTINGS_H
#define CHORAD_SERVER_SETTINGS_H

#include "chorad/config.h"
#include "chorad/console.h"
#include "chorad/grpc.h"
#include "chorad/node.h"
#include "chorad/routes.h"
#include "chorad/services.h"

struct node_config settings_for_node(const struct config *c);
struct services_config settings_for_services(const struct config *c);
struct rpc_config settings_for_rpc(const struct config *c);
struct routes_config settings_for_routes(const struct config *c);
struct console_config settings_for_console(const struct config *c);

#endif
