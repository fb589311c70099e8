/* Replaces the age process by a filter that inverts every bit, in pieces of random size.
 * Data that passes through it only on one of the two ways cannot be restored. */
#include "ops/backup/filter/process.h"
#include "sim.h"

#include <sys/eventfd.h>
#include <unistd.h>

/* The descriptors only show which streams are open. */
SIM_WRAP(int, filter_process_start, struct filter_process *process,
         char *const argv[], struct errmsg *msg)
{
    (void)msg;
    *process = (struct filter_process){.program = argv[0], .fds = {-1, -1, -1}};
    process->fds[STDIN_FILENO] = eventfd(0, 0);
    process->fds[STDOUT_FILENO] = eventfd(0, 0);
    return 0;
}

SIM_WRAP(int, filter_process_exchange, struct filter_process *process,
         struct bytes *input, struct buf *output, struct errmsg *msg)
{
    size_t space = output->cap - output->len;
    size_t n = sim_between(1, input->len + 1);

    (void)msg;
    if (process->fds[STDIN_FILENO] < 0) {
        (void)close(process->fds[STDOUT_FILENO]);
        process->fds[STDOUT_FILENO] = -1;
        return 0;
    }
    for (; n > 0 && space > 0 && input->len > 0; n--, space--) {
        output->data[output->len++] = (uint8_t)~input->data[0];
        *input = bytes_of(input->data + 1, input->len - 1);
    }
    return 0;
}
