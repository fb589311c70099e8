/* Exports the kernel's statistics for this process as metrics. */
#ifndef CHORAD_ROUTES_PROCESS_H
#define CHORAD_ROUTES_PROCESS_H

#include "chorad/base/mem.h"

/* Appends a /proc file and a NUL, or only the NUL if the file cannot be read. */
void process_read(const char *path, struct buf *out);

/* Registers process_* and os_fd_*. */
void process_metrics_open(void);
/* Updates those metrics, with a few system calls. */
void process_metrics_update(void);

#endif
