/* Reads the server log of the systemd service. */
#ifndef CHORAD_CMD_JOURNAL_H
#define CHORAD_CMD_JOURNAL_H

#include "chorad/base/mem.h"

/* Appends the last 500 lines since that Unix time, or of any time if it is 0. It appends
 * nothing if journalctl fails, and stops after 10 seconds or about 1 MiB. */
void journal_read_service(int64_t since_s, struct buf *log);

#endif
