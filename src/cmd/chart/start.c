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

struct start_options {
    const char *start_empty_after;
};

/* Replaces the process with the server, and returns only after an error. */
static int cluster_start_run(const struct invocation *call)
{
    const struct start_options *options = call->options;
    static char name[] = "chorad";
    const char *after = options->start_empty_after;
    char **argv = mem_zalloc((size_t)(call->n_args + 2) * sizeof(*argv));
    char program[PATH_MAX] = "";
    struct errmsg msg = {""};

    argv[0] = name;
    for (int i = 0; i < call->n_args; i++)
        argv[i + 1] = (char *)(uintptr_t)call->args[i];
    /* The link is resolved first, because the kernel names a process after the
     * path that it executes. */
    if (setenv(CONFIG_CLUSTER_START, after != NULL ? after : "", 1) == 0 &&
        readlink("/proc/self/exe", program, sizeof(program) - 1) > 0)
        (void)execv(program, argv);
    (void)err_errno(&msg, errno, "cannot start the server");
    free(argv);
    return tool_fail(&msg);
}

static const struct flag chart_start_flags[] = {
    {"start-empty-after", FLAG_IN(start_options, start_empty_after), "ID", NULL,
     "Allow a new, empty cluster while this is the backup's newest timeline."},
    FLAGS_END,
};

static const char chart_start_help[] =
    "It waits while a running cluster does not list the member, and moves\n"
    "the data of an earlier member to lost/ before it joins. It creates no\n"
    "new cluster if --backup-url holds a backup. Every member needs\n"
    "--auto-rejoin and --bootstrap-require-all.";

const struct command chart_start_command = {
    .name = "cluster start",
    .args = "-- <server flag>...",
    .min_args = 1,
    .max_args = INT_MAX,
    .brief = "run a member that \"chorad cluster resize\" may add or remove",
    .help = chart_start_help,
    .flags = chart_start_flags,
    .options_size = sizeof(struct start_options),
    .run = cluster_start_run,
};
