/* Repeats an administrative step against a running cluster until it succeeds. */
#include "internal.h"

#include "chorad/base/clock.h"

#include <signal.h>
#include <unistd.h>

#define SIGNAL_EXIT_BASE 128

const struct flag retry_flags[] = {
    RESULT_TIMEOUT_FLAG(retry_options, timeout),
    CONNECTION_FLAGS(retry_options, connection),
    FLAGS_END,
};

static void exit_by_signal(int number)
{
    _exit(SIGNAL_EXIT_BASE + number);
}

/* With --user, ERR_USER_EMPTY is retried: it only means that authentication was
 * enabled after this attempt's login. */
static bool rejects_credentials(const struct retry *retry, int err)
{
    return err == ERR_AUTH_FAILED ||
           (retry->connection.config.user == NULL &&
            (err == ERR_USER_EMPTY || err == ERR_PERMISSION_DENIED));
}

static int repeat_until(struct retry *retry, uint64_t deadline_ns,
                        int (*attempt)(struct retry *retry, void *arg),
                        void *arg)
{
    const struct client_config *config = &retry->connection.config;
    struct errmsg reported = {""};

    for (size_t i = 0;; i += !retry->keeps_endpoint) {
        int err;

        retry->endpoint = config->endpoints[i % config->n_endpoints];
        retry->keeps_endpoint = false;
        retry->admin = admin_new(&(struct admin_config){
            .client = config, .timeout_ns = retry->connection.timeout_ns});
        err = admin_connect(retry->admin, retry->endpoint, &retry->msg);
        if (err == 0)
            err = attempt(retry, arg);
        admin_close(retry->admin);
        if (err == 0 || err == ERR_CANCELED)
            return err;
        if (rejects_credentials(retry, err))
            return err_wrap(&retry->msg, err,
                            "the command needs the password of a user with the "
                            "root role (in Helm, auth.rootPasswordSecret)");
        if (clock_mono_ns() >= deadline_ns)
            return err_wrap(&retry->msg, ERR_DEADLINE,
                            "--timeout expired; run the command again to "
                            "continue. The last attempt reported");
        retry_pause("", &retry->msg, &reported);
    }
}

int retry_run(struct retry *retry, const struct retry_options *options,
              int (*attempt)(struct retry *retry, void *arg), void *arg)
{
    int64_t timeout_ns;
    int err = flags_read_duration("--timeout", options->timeout, 1, &timeout_ns,
                                  &retry->msg);

    if (err < 0)
        return err;
    /* The first process of a container ignores SIGTERM by default. */
    (void)signal(SIGTERM, exit_by_signal);
    err = tool_connection_open(&retry->connection, &options->connection,
                               &retry->msg);
    /* The client must not repeat a request, because each attempt chooses its
     * change from the current state. */
    retry->connection.config.no_retry = true;
    if (err == 0)
        err = client_load_library(&retry->msg);
    if (err == 0)
        err = repeat_until(retry, clock_mono_ns() + (uint64_t)timeout_ns,
                           attempt, arg);
    tool_connection_close(&retry->connection);
    return err;
}
