/* Restarts the server by executing the running program again. */
#include "restart.h"

#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SELF "/proc/self/exe"
#define ARGUMENTS_MAX_BYTES ((size_t)8 << 20)

/* Sets FD_CLOEXEC on every descriptor above stderr. LMDB opens its data file
 * without O_CLOEXEC, so that descriptor would otherwise leak at each
 * restart. */
static void close_files_on_exec(void)
{
    struct dir_list list;
    struct errmsg msg;

    if (dir_list_read_if_exists(&list, "/proc/self/fd", &msg) < 0)
        log_warn("failed to list the open files, so some may stay open after "
                 "the restart",
                 LOG_STR("error", msg.text));
    for (size_t i = 0; i < list.count; i++) {
        long fd = strtol(list.entries[i].name, NULL, 10);

        if (fd > STDERR_FILENO)
            (void)fcntl((int)fd, F_SETFD, FD_CLOEXEC);
    }
    dir_list_close(&list);
}

/* Returns the path to execute. The kernel names a process after that path, and
 * SELF would name it "exe". So SELF is used only if the program's own path is
 * unknown, or no longer leads to the running file. */
static const char *program_path(char path[PATH_MAX])
{
    ssize_t len = readlink(SELF, path, PATH_MAX - 1);

    if (len < 0)
        return SELF;
    path[len] = '\0';
    return file_is_same(SELF, path) ? path : SELF;
}

_Noreturn void server_restart(void)
{
    struct errmsg msg = {""};
    struct buf text = {0};
    char path[PATH_MAX];
    char **argv;
    size_t argc = 0;

    if (file_read("/proc/self/cmdline", ARGUMENTS_MAX_BYTES, &text, &msg) < 0)
        log_fatal("failed to restart; start the member again",
                  LOG_STR("error", msg.text));
    argv = mem_zalloc((text.len + 1) * sizeof(*argv));
    for (size_t at = 0; at < text.len; at += strlen(argv[argc++]) + 1)
        argv[argc] = (char *)text.data + at;
    log_info("restarting in place");
    close_files_on_exec();
    /* exec resets a handler to the default action, which would end the process. */
    (void)signal(SIGHUP, SIG_IGN);
    (void)execv(program_path(path), argv);
    log_fatal("failed to restart; start the member again",
              LOG_STR("error", strerror(errno)));
}
