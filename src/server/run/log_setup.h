/* Sets up the server log, and logs what happened before it was open. */
#ifndef CHORAD_SERVER_LOG_SETUP_H
#define CHORAD_SERVER_LOG_SETUP_H

#include "chorad/config.h"

/* Sets the level, format and outputs of the server log. Fails with a message if an
 * output cannot be opened. */
int server_log_setup(const struct config *config, struct errmsg *msg);

/* Logs the first line of `msg` as the field "error", and the rest as "advice". */
void server_log_failure(enum log_level level, const char *text,
                        const struct errmsg *msg);

/* Logs the notes that were queued while the settings were read. */
void server_log_notes(const struct config *config);

#endif
