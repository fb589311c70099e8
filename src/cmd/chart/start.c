/* Implements "chorad cluster start", which lets every member run with the flags
 * of a founding member, even if it was added later. It executes the server with
 * the environment variable CONFIG_CLUSTER_START, which enables the RESIZE_ON
 * rows in node/startup/decide.c. A flag could not do that, because
 * --config-file makes the server ignore flags. */
#include "internal.h"

#include "chorad/config.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

int cluster_start_run(const struct options *options)
{
    static char name[] = "chorad";
    const char *after = options->start_empty_after;
    char **argv = mem_zalloc((size_t)(options->n_args + 2) * sizeof(*argv));
    char program[PATH_MAX] = "";
    struct errmsg msg = {""};

    argv[0] = name;
    for (int i = 0; i < options->n_args; i++)
        argv[i + 1] = (char *)(uintptr_t)options->args[i];
    /* The link is resolved first, because the kernel names a process after the
     * path that it executes. */
    if (setenv(CONFIG_CLUSTER_START, after != NULL ? after : "", 1) == 0 &&
        readlink("/proc/self/exe", program, sizeof(program) - 1) > 0)
        (void)execv(program, argv);
    (void)err_errno(&msg, errno, "cannot start the server");
    free(argv);
    return tool_fail(&msg);
}
