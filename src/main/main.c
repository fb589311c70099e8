/* Runs a command, or loads the settings and runs a member. */
#include "chorad/base/mem.h"
#include "chorad/config.h"
#include "chorad/node_request.h"
#include "chorad/server.h"
#include "chorad/tool.h"

#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define EXIT_USAGE 2

static int refuse_start(const struct errmsg *msg)
{
    (void)fprintf(stderr, "%s\n", msg->text);
    return SERVER_EXIT_SETTING;
}

static int refuse_usage(const struct config *config, const struct errmsg *msg)
{
    char *advice =
        config->unknown_arg != NULL ? tool_suggest(config->unknown_arg) : NULL;

    (void)fprintf(stderr, "%s\n", msg->text);
    if (advice != NULL)
        (void)fprintf(stderr, "%s\n", advice);
    (void)fputs("\"chorad --help\" lists the commands and flags.\n", stderr);
    free(advice);
    return EXIT_USAGE;
}

/* Reports a stray word as a mistyped command if it is the first argument, or
 * with a suggestion if it resembles a command or a flag. Any other error goes
 * to the server log, as in etcd. */
static int refuse_settings(const struct config *config, const char *first,
                           const struct errmsg *msg)
{
    const char *word = config->unknown_arg;
    char *advice = word != NULL ? tool_suggest(word) : NULL;

    if (word != NULL && word == first)
        tool_report_unknown(word);
    else if (advice != NULL)
        (void)fprintf(stderr, "Error: \"%s\" is not a valid flag. %s\n", word,
                      advice);
    else
        (void)server_reject_settings(config, msg);
    free(advice);
    return SERVER_EXIT_SETTING;
}

static int act_on_settings(enum config_action action, struct config *config,
                           const char *first, const struct errmsg *msg)
{
    switch (action) {
    case CONFIG_RUN:
        return server_start(config);
    case CONFIG_PRINT_HELP:
        tool_print_help(stdout);
        return 0;
    case CONFIG_PRINT_VERSION:
        config_print_version(stdout);
        return 0;
    case CONFIG_BAD_USAGE:
        return refuse_usage(config, msg);
    case CONFIG_BAD_SETTING:
        return refuse_settings(config, first, msg);
    case CONFIG_NOT_SUPPORTED:
        return refuse_start(msg);
    }
    return SERVER_EXIT_SETTING;
}

/* Opens /dev/null for each of stdin, stdout and stderr that is closed.
 * Otherwise the next file would get that descriptor, and log lines could go
 * into a database or a socket. */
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
    /* gRPC's detached threads may still use OpenSSL while the process exits. */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    /* libuv reads this variable when its pool is first used. setenv is safe,
     * because no other thread exists yet. */
    (void)setenv("UV_THREADPOOL_SIZE", NODE_POOL_THREADS, 1);
    config_trim_environment(environ);
    if (tool_knows(argc, argv))
        return tool_main(argc, argv);
    action = config_load(argc, argv, environ, &config, &msg);
    code = act_on_settings(action, &config, argv[1], &msg);
    config_close(&config);
    return code;
}
