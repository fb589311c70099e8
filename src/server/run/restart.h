/* Restarts the server in place: same process id, arguments and environment. */
#ifndef CHORAD_SERVER_RESTART_H
#define CHORAD_SERVER_RESTART_H

/* Executes the running program again. Nothing is flushed, so for the data directory
 * this equals a crash. Call it on the main thread, whose priority and signal mask the
 * new program inherits. If it fails, it logs the cause and exits with status 1. */
_Noreturn void server_restart(void);

#endif
