/* Opens gRPC channels and records why their TLS handshakes fail. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

/* The shortest keepalive interval, as in grpc-go's client. Servers close
 * connections that ping too often. */
#define KEEPALIVE_MIN_NS ((int64_t)(10 * NS_PER_S))
#define CONNECT_DEFAULT_NS ((int64_t)(20 * NS_PER_S))

static _Atomic(char *) handshake_error;

/* gRPC tells a call only that the TLS handshake failed, so the reason is taken
 * from its log. */
void channel_on_log(struct core_log_record *args)
{
    log_debug("gRPC", LOG_STR("message", args->message));
    if (strstr(args->message, "SSL routines") != NULL)
        free(atomic_exchange(&handshake_error, mem_strdup(args->message)));
}

char *channel_error(void)
{
    return atomic_exchange(&handshake_error, NULL);
}

static grpc_arg int_arg(const char *key, int64_t value)
{
    return (grpc_arg){.type = GRPC_ARG_INTEGER,
                      .key = (char *)(uintptr_t)key,
                      .value.integer =
                          value > INT32_MAX ? INT32_MAX : (int)value};
}

static grpc_arg text_arg(const char *key, char *value)
{
    return (grpc_arg){.type = GRPC_ARG_STRING,
                      .key = (char *)(uintptr_t)key,
                      .value.string = value};
}

grpc_channel *channel_open(const struct client_config *config,
                           const struct endpoint *endpoint, const char *target)
{
    int64_t every_ns = config->keepalive_time_ns < KEEPALIVE_MIN_NS
                           ? KEEPALIVE_MIN_NS
                           : config->keepalive_time_ns;
    int64_t connect_ns = config->connect_timeout_ns <= 0
                             ? CONNECT_DEFAULT_NS
                             : config->connect_timeout_ns;
    int64_t every_ms = every_ns / (int64_t)NS_PER_MS;
    grpc_arg args[] = {
        int_arg(GRPC_ARG_KEEPALIVE_TIME_MS, every_ms),
        int_arg(GRPC_ARG_KEEPALIVE_TIMEOUT_MS,
                config->keepalive_timeout_ns / (int64_t)NS_PER_MS),
        /* By default, gRPC stops pinging an idle stream after two pings. */
        int_arg(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0),
        int_arg(GRPC_ARG_HTTP2_MIN_SENT_PING_INTERVAL_WITHOUT_DATA_MS,
                every_ms),
        int_arg(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS,
                connect_ns / (int64_t)NS_PER_MS),
        int_arg(GRPC_ARG_MAX_RECEIVE_MESSAGE_LENGTH,
                config->max_response_bytes > 0
                    ? (int64_t)config->max_response_bytes
                    : (int64_t)GRPC_DEFAULT_MAX_RECV_MESSAGE_LENGTH),
        /* Do not share connections, so that a new channel to the same server
         * connects from scratch. */
        int_arg(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1),
        /* Connect directly, even if the environment names a proxy. */
        int_arg(GRPC_ARG_ENABLE_HTTP_PROXY, 0),
        /* Either sets the name that the server's certificate must have. An
         * endpoint with an IP address has neither. */
        endpoint->authority != NULL
            ? text_arg(GRPC_ARG_DEFAULT_AUTHORITY, endpoint->authority)
            : text_arg(GRPC_SSL_TARGET_NAME_OVERRIDE_ARG,
                       endpoint->server_name),
    };
    size_t n = sizeof(args) / sizeof(args[0]);
    const grpc_channel_args all = {
        .num_args = args[n - 1].value.string == NULL ? n - 1 : n, .args = args};
    grpc_channel_credentials *credentials =
        credentials_new(config, endpoint->tls);
    grpc_channel *channel = core.grpc_channel_create(target, credentials, &all);

    core.grpc_channel_credentials_release(credentials);
    return channel;
}
