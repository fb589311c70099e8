/* Runs a program as a filter, without blocking on any one of its three streams. */
#ifndef CHORAD_FILTER_PROCESS_H
#define CHORAD_FILTER_PROCESS_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <sys/types.h>

struct filter_process {
    const char *program;
    pid_t pid;  /* 0 once it has been waited for */
    int fds[3]; /* our ends of its stdin, stdout and stderr; -1 once closed */
    char stderr_text[400];
    size_t stderr_len;
};

/* Starts `argv[0]`, which is searched in PATH and must outlive the process. The
 * program inherits no descriptors and no environment. ERR_NOTFOUND if it is not
 * installed. Call filter_process_close even after an error. */
int filter_process_start(struct filter_process *process, char *const argv[],
                         struct errmsg *msg);

/* Waits until the program accepts input, produces output or closes a stream. Advances
 * `input` and appends to `output` up to its capacity, which must not be used up. If
 * the program has closed its stdin, the input is dropped. */
int filter_process_exchange(struct filter_process *process, struct bytes *input,
                            struct buf *output, struct errmsg *msg);

void filter_process_end_input(struct filter_process *process);

/* True until the program has closed stdout and stderr. */
bool filter_process_is_active(const struct filter_process *process);

/* Waits for a program that is no longer active. If its exit status is not 0, returns
 * `failure` with the program's message. */
int filter_process_wait(struct filter_process *process, int failure,
                        struct errmsg *msg);

/* Kills the program if it is still running. */
void filter_process_close(struct filter_process *process);

#endif
