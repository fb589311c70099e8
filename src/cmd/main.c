/* Runs an offline command, or loads the settings and runs a member. */
#include "chorad/app.h"
#include "chorad/base/log.h"
#include "chorad/base/mem.h"
#include "chorad/config.h"
#include "chorad/node_request.h"
#include "chorad/tool.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define EXIT_SETTING 1
#define EXIT_USAGE 2

static int refuse_start(const struct errmsg *msg)
{
    (void)fprintf(stderr, "%s\n", msg->text);
    return EXIT_SETTING;
}

/* Settings that contradict each other go into the log, where etcd's users
 * look for them. */
static int reject_settings(const struct config *config,
                           const struct errmsg *msg)
{
    app_log_notes(config);
    log_warn("failed to verify flags", LOG_STR("error", msg->text));
    return EXIT_SETTING;
}

static int start_member(struct config *config)
{
    char host[INET6_ADDRSTRLEN];
    struct errmsg msg = {0};

    config_settle(config,
                  app_default_host(host, sizeof(host)) == 0 ? host : NULL);
    config_note_no_effect(config);
    if (app_log_setup(config, &msg) < 0)
        return reject_settings(config, &msg);
    app_log_notes(config);
    config_log_settings(config);
    return app_run(config);
}

static int act_on_settings(enum config_action action, struct config *config,
                           const struct errmsg *msg)
{
    switch (action) {
    case CONFIG_RUN:
        return start_member(config);
    case CONFIG_PRINT_HELP:
        config_print_usage(stderr);
        (void)fputs("\nCommands:\n\n", stderr);
        tool_print_commands(stderr);
        config_print_help(stdout);
        return 0;
    case CONFIG_PRINT_VERSION:
        config_print_version(stdout);
        return 0;
    case CONFIG_BAD_USAGE:
        (void)fprintf(stderr, "%s\n", msg->text);
        config_print_usage(stderr);
        return EXIT_USAGE;
    case CONFIG_BAD_SETTING:
        return reject_settings(config, msg);
    case CONFIG_NOT_SUPPORTED:
        return refuse_start(msg);
    }
    return EXIT_SETTING;
}

/* Where one of the three is closed the next file opened would get its number:
 * log lines would go into a database or a socket. */
static void fill_standard_streams(void)
{
    int fd;

    do {
        fd = open("/dev/null", O_RDWR);
    } while (fd >= 0 && fd <= STDERR_FILENO);
    if (fd >= 0)
        (void)close(fd);
}

int main(int argc, char *argv[])
{
    struct config config;
    struct errmsg msg = {0};
    enum config_action action;
    int code;

    mem_tune();
    fill_standard_streams();
    /* libuv reads it when the pool is first used. No other thread exists yet. */
    (void)setenv("UV_THREADPOOL_SIZE", NODE_POOL_THREADS, 1);
    if (tool_knows(argc, argv))
        return tool_main(argc, argv);
    action = config_load(argc, argv, environ, &config, &msg);
    code = act_on_settings(action, &config, &msg);
    config_close(&config);
    return code;
}
