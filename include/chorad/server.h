/* Runs the server process: sets up the server log, starts and stops the modules in
 * order, and notifies the init system. */
#ifndef CHORAD_SERVER_H
#define CHORAD_SERVER_H

#include "chorad/config.h"

#define SERVER_EXIT_SETTING 1

/* Settles the settings that config_load has accepted, and runs the member until SIGTERM,
 * SIGINT or its removal from the cluster. Returns the exit status: 0, or 1 if the server log
 * cannot be opened or the member was removed before it became ready. docs/reference/cli.md
 * lists the signals, and explains why the process does not re-raise them. */
int server_start(struct config *config);

/* Reports invalid settings in the server log, as etcd does. Returns SERVER_EXIT_SETTING. */
int server_reject_settings(const struct config *config,
                           const struct errmsg *msg);

/* Sends a state ("READY=1", "STOPPING=1") to the init system over NOTIFY_SOCKET.
 * Returns 0 if that variable is not set. Source: sd_notify(3). */
int server_notify(const char *state);

#endif
