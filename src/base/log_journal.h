/* Sends log lines to systemd-journald. Private to base. */
#ifndef CHORAD_BASE_LOG_JOURNAL_H
#define CHORAD_BASE_LOG_JOURNAL_H

#include "log_line.h"

/* Returns a socket for log_journal_send, or an error. journald need not be running. */
int log_journal_open(void);

/* Sends `text`, the encoding of `line`, as one journal entry, and never blocks. Returns 0
 * or an errno value: EAGAIN if journald's queue is full. */
int log_journal_send(int fd, const struct log_line *line,
                     const struct log_text *text);

#endif
