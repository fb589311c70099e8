/* Implements the outgoing gRPC client: endpoint selection, timeouts and
 * authentication. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "rpc_auth.pb-c.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The pause before a retry. It doubles after each failure, up to the
 * maximum. */
#define PAUSE_MIN_NS (50 * NS_PER_MS)
#define PAUSE_MAX_NS (800 * NS_PER_MS)
#define CANCEL_POLL_NS (100 * NS_PER_MS)
/* As often as gRPC's own resolvers. */
#define RESOLVE_AGAIN_NS (30 * NS_PER_S)

struct client {
    const struct client_config *config;
    struct endpoint *endpoints;
    /* Per endpoint, or NULL. A lookup that outlasts an attempt serves the next one. */
    struct name_lookup **lookups;
    size_t at;             /* index of the current endpoint */
    grpc_channel *channel; /* to that endpoint, or NULL */
    char *addresses;       /* the channel's target, if it came from a lookup */
    uint64_t resolved_ns;  /* when the last lookup was found to have ended */
    char *token;           /* NULL: not authenticated; "": auth is disabled */
};

struct client_stream {
    struct client *client;
    struct attempt attempt;
};

static bool is_given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static int await_lookup(struct name_lookup *lookup,
                        const struct client_call *call, uint64_t deadline_ns,
                        const char **target, struct errmsg *msg)
{
    while (call->canceled == NULL || !atomic_load(call->canceled)) {
        uint64_t poll_ns = clock_mono_ns() + CANCEL_POLL_NS;
        int err = name_lookup_wait(
            lookup, poll_ns < deadline_ns ? poll_ns : deadline_ns, target, msg);

        if (err != ERR_DEADLINE || poll_ns >= deadline_ns)
            return err;
    }
    return err_set(msg, ERR_CANCELED, "%s", err_text(ERR_CANCELED));
}

static void close_channel(struct client *client)
{
    if (client->channel != NULL)
        core.grpc_channel_destroy(client->channel);
    client->channel = NULL;
    free(client->addresses);
    client->addresses = NULL;
}

/* Returns the current endpoint's lookup, and starts one if there is none. */
static struct name_lookup *current_lookup(struct client *client)
{
    struct name_lookup **lookup = &client->lookups[client->at];

    if (*lookup == NULL)
        *lookup = name_lookup_start(client->endpoints[client->at].authority);
    return *lookup;
}

static void close_current_lookup(struct client *client)
{
    name_lookup_close(client->lookups[client->at]);
    client->lookups[client->at] = NULL;
    client->resolved_ns = clock_mono_ns();
}

static void replace_channel(struct client *client, const char *addresses)
{
    close_channel(client);
    client->channel =
        channel_open(client->config, &client->endpoints[client->at], addresses);
    client->addresses = mem_strdup(addresses);
}

/* Resolves the name of the open channel again from time to time. No call waits for that
 * lookup, and the channel is replaced only if the addresses or their order have changed. */
static void refresh_channel(struct client *client)
{
    const char *addresses;
    int err;

    if (client->endpoints[client->at].authority == NULL ||
        clock_mono_ns() - client->resolved_ns < RESOLVE_AGAIN_NS)
        return;
    err = name_lookup_wait(current_lookup(client), 0, &addresses, NULL);
    if (err == 0 && strcmp(addresses, client->addresses) != 0)
        replace_channel(client, addresses);
    if (err != ERR_DEADLINE)
        close_current_lookup(client);
}

/* Opens a channel to the current endpoint, unless there is one. */
static int open_channel(struct client *client, const struct client_call *call,
                        uint64_t deadline_ns, struct errmsg *msg)
{
    const struct endpoint *endpoint = &client->endpoints[client->at];
    const char *addresses = NULL;
    int err;

    if (client->channel != NULL) {
        refresh_channel(client);
        return 0;
    }
    if (endpoint->authority == NULL) {
        client->channel =
            channel_open(client->config, endpoint, endpoint->target);
        return 0;
    }
    err = await_lookup(current_lookup(client), call, deadline_ns, &addresses,
                       msg);
    if (err == 0)
        replace_channel(client, addresses);
    if (err != ERR_DEADLINE)
        close_current_lookup(client);
    return err;
}

/* True if the error is transient: another server, or a later retry, may
 * succeed. */
static bool is_passing(int err)
{
    return err == ERR_DEADLINE ||
           err_grpc_status(err) == GRPC_STATUS_UNAVAILABLE;
}

static void leave_server(struct client *client)
{
    close_channel(client);
    client->at = (client->at + 1) % client->config->n_endpoints;
}

/* ---- calls ---- */

/* Receives a response as attempt_receive does. If the call can be canceled,
 * this polls `call->canceled` and also waits for the status, so that
 * attempt_end does not block afterwards. */
static int receive_unless_canceled(struct attempt *attempt,
                                   const struct client_call *call,
                                   ProtobufCMessage **response)
{
    int err = ERR_AGAIN;

    if (call->canceled == NULL)
        return attempt_receive(attempt, call, NO_DEADLINE, response);
    while (!atomic_load(call->canceled)) {
        uint64_t until_ns = clock_mono_ns() + CANCEL_POLL_NS;

        if (err == ERR_AGAIN)
            err = attempt_receive(attempt, call, until_ns, response);
        if (err != ERR_AGAIN && attempt_has_ended(attempt, until_ns))
            return err;
    }
    return ERR_CANCELED;
}

/* Waits for a unary call's outcome, and closes the attempt. */
static int finish_attempt(struct attempt *attempt,
                          const struct client_call *call,
                          ProtobufCMessage **response, struct errmsg *msg)
{
    int received = receive_unless_canceled(attempt, call, response);
    int err = received == ERR_CANCELED
                  ? err_set(msg, received, "%s", err_text(received))
                  : attempt_end(attempt, msg);

    attempt_close(attempt);
    if (err == 0 && received < 0)
        err = err_set(msg, ERR_MALFORMED, "%s: cannot decode the response",
                      call->method);
    return err;
}

static int ask_once(struct client *client, const struct client_call *call,
                    uint64_t deadline_ns, ProtobufCMessage **response,
                    struct errmsg *msg)
{
    struct attempt attempt;
    char *reason;
    int err = open_channel(client, call, deadline_ns, msg);

    if (err < 0)
        return err;
    free(channel_error());
    attempt_open(&attempt, client->channel, call->method, deadline_ns);
    attempt_send(&attempt, call->request, client->token, true);
    err = finish_attempt(&attempt, call, response, msg);
    reason = err == ERR_BUSY ? channel_error() : NULL;
    if (reason != NULL)
        err_set(msg, err, "%s", reason);
    free(reason);
    return err;
}

/* Each attempt gets a share of the timeout, so that an unresponsive server
 * leaves time for the others. */
static uint64_t attempt_share_ns(const struct client *client,
                                 const struct client_call *call)
{
    return (uint64_t)call->timeout_ns / client->config->n_endpoints;
}

/* Tries the endpoints in turn, until the call succeeds, fails permanently or
 * times out. With `no_retry`, it makes only one attempt. */
static int ask(struct client *client, const struct client_call *call,
               ProtobufCMessage **response, struct errmsg *msg)
{
    struct timespec pause = {.tv_nsec = PAUSE_MIN_NS};
    uint64_t share_ns = attempt_share_ns(client, call);
    struct errmsg cause = {""};
    uint64_t now_ns = clock_mono_ns();
    uint64_t deadline_ns = now_ns + (uint64_t)call->timeout_ns;

    while (now_ns < deadline_ns) {
        uint64_t left_ns = deadline_ns - now_ns;
        struct errmsg why = {""};
        int err = ask_once(client, call,
                           now_ns + (left_ns < share_ns ? left_ns : share_ns),
                           response, &why);

        if (err == 0)
            return 0;
        if (!is_passing(err) || client->config->no_retry) {
            err_set(msg, err, "%s", why.text);
            return err;
        }
        /* Without a channel, the deadline has passed during a lookup. */
        if (err != ERR_DEADLINE ||
            (client->channel == NULL && cause.text[0] == '\0'))
            cause = why;
        leave_server(client);
        (void)nanosleep(&pause, NULL);
        if (pause.tv_nsec < (long)PAUSE_MAX_NS)
            pause.tv_nsec *= 2;
        now_ns = clock_mono_ns();
    }
    err_set(msg, ERR_DEADLINE, "%s%s%s%s", err_text(ERR_DEADLINE),
            cause.text[0] == '\0' ? "" : " (", cause.text,
            cause.text[0] == '\0' ? "" : ")");
    return ERR_DEADLINE;
}

/* As in etcd's clients, a user name without a password is ignored. */
static bool has_user(const struct client *client)
{
    return is_given(client->config->user) && is_given(client->config->password);
}

/* Stores the server's token. It is sent back in a header, so it must be a legal
 * header value. */
static int take_token(struct client *client, const char *token,
                      struct errmsg *msg)
{
    grpc_slice slice = core.grpc_slice_from_copied_string(token);
    bool legal = core.grpc_header_nonbin_value_is_legal(slice) != 0;

    core.grpc_slice_unref(slice);
    if (!legal)
        return err_set(
            msg, ERR_MALFORMED,
            "the auth token from the server is not a valid header value");
    client->token = mem_strdup(token);
    return 0;
}

/* Authenticates if necessary, with the timeout of `for_call`. */
static int log_in(struct client *client, const struct client_call *for_call,
                  struct errmsg *msg)
{
    Etcdserverpb__AuthenticateRequest request =
        ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    struct arena arena = {0};
    const struct client_call call = {
        .method = "/etcdserverpb.Auth/Authenticate",
        .request = &request.base,
        .response_type = &etcdserverpb__authenticate_response__descriptor,
        .timeout_ns = for_call->timeout_ns,
        .arena = &arena};
    ProtobufCMessage *response;
    int err;

    if (!has_user(client) || client->token != NULL)
        return 0;
    request.name = (char *)(uintptr_t)client->config->user;
    request.password = (char *)(uintptr_t)client->config->password;
    err = ask(client, &call, &response, msg);
    if (err == 0)
        err = take_token(
            client,
            ((const Etcdserverpb__AuthenticateResponse *)response)->token, msg);
    /* The cluster has authentication disabled, so no token is needed. */
    if (err == ERR_AUTH_NOT_ENABLED) {
        client->token = mem_strdup("");
        err = 0;
    }
    arena_close(&arena);
    return err;
}

/* True if a new token may help: tokens expire, and the cluster's auth settings
 * may have changed. */
static bool is_token_refused(int err)
{
    return err == ERR_AUTH_TOKEN || err == ERR_AUTH_OLD_REVISION ||
           err == ERR_USER_EMPTY;
}

int client_call(struct client *client, const struct client_call *call,
                ProtobufCMessage **response, struct errmsg *msg)
{
    int err = log_in(client, call, msg);

    if (err == 0)
        err = ask(client, call, response, msg);
    if (!is_token_refused(err) || client->token == NULL)
        return err;
    free(client->token);
    client->token = NULL;
    err = log_in(client, call, msg);
    return err < 0 ? err : ask(client, call, response, msg);
}

void client_begin_attempt(struct client *client, const struct client_call *call,
                          struct attempt *attempt)
{
    CHECK(client->channel != NULL);
    attempt_open(attempt, client->channel, call->method,
                 clock_mono_ns() + attempt_share_ns(client, call));
    attempt_send(attempt, call->request, client->token, true);
}

int client_finish_attempt(struct client *client, const struct client_call *call,
                          struct attempt *attempt, ProtobufCMessage **response)
{
    int err = finish_attempt(attempt, call, response, NULL);

    if (is_passing(err) && !client->config->no_retry)
        leave_server(client);
    return err;
}

/* ---- streams ---- */

int client_stream_open(struct client *client, const struct client_call *call,
                       struct client_stream **out, struct errmsg *msg)
{
    struct client_stream *stream;
    int err = log_in(client, call, msg);

    if (err < 0)
        return err;
    err = open_channel(client, call,
                       clock_mono_ns() + (uint64_t)call->timeout_ns, msg);
    if (err < 0) {
        leave_server(client);
        return err;
    }
    stream = mem_zalloc(sizeof(*stream));
    stream->client = client;
    attempt_open(&stream->attempt, client->channel, call->method, NO_DEADLINE);
    attempt_send(&stream->attempt, call->request, client->token, false);
    *out = stream;
    return 0;
}

int client_stream_send(struct client_stream *stream,
                       const struct client_call *call, struct errmsg *msg)
{
    if (attempt_send_more(&stream->attempt, call->request,
                          clock_mono_ns() + (uint64_t)call->timeout_ns))
        return 0;
    return err_set(msg, ERR_DEADLINE, "%s", err_text(ERR_DEADLINE));
}

int client_stream_next(struct client_stream *stream,
                       const struct client_call *call,
                       ProtobufCMessage **response, struct errmsg *msg)
{
    uint64_t deadline_ns = clock_mono_ns() + (uint64_t)call->timeout_ns;
    int err = attempt_receive(&stream->attempt, call, deadline_ns, response);

    if (err != ERR_NOTFOUND)
        return err_set(msg, err, "%s", err_text(err));
    err = attempt_end(&stream->attempt, msg);
    if (is_passing(err))
        leave_server(stream->client);
    return err < 0 ? err
                   : err_set(msg, ERR_NOTFOUND, "the server closed the stream");
}

void client_stream_close(struct client_stream *stream)
{
    attempt_close(&stream->attempt);
    free(stream);
}

/* ---- opening and closing ---- */

bool client_config_has_tls(const struct client_config *config)
{
    return config->tls || config->skip_verify || is_given(config->cert_file) ||
           is_given(config->key_file) || is_given(config->ca_file);
}

static int read_endpoints(struct client *client, struct errmsg *msg)
{
    const struct client_config *config = client->config;
    bool tls = client_config_has_tls(config);
    int err = 0;

    client->endpoints =
        mem_zalloc(config->n_endpoints * sizeof(*client->endpoints));
    client->lookups =
        mem_zalloc(config->n_endpoints * sizeof(struct name_lookup *));
    for (size_t i = 0; i < config->n_endpoints && err == 0; i++)
        err = endpoint_parse(config->endpoints[i], tls, &client->endpoints[i],
                             msg);
    return err;
}

int client_load_library(struct errmsg *msg)
{
    return core_load(channel_on_log, msg);
}

int client_open(const struct client_config *config, struct client **out,
                struct errmsg *msg)
{
    struct client *client;
    int err = credentials_check(config, msg);

    if (err == 0)
        err = client_load_library(msg);
    if (err < 0)
        return err;
    core.grpc_init();
    client = mem_zalloc(sizeof(*client));
    client->config = config;
    err = read_endpoints(client, msg);
    if (err == 0)
        *out = client;
    else
        client_close(client);
    return err;
}

void client_close(struct client *client)
{
    if (client == NULL)
        return;
    close_channel(client);
    for (size_t i = 0; i < client->config->n_endpoints; i++) {
        name_lookup_close(client->lookups[i]);
        endpoint_close(&client->endpoints[i]);
    }
    free(client->lookups);
    free(client->endpoints);
    free(client->token);
    free(client);
    core.grpc_shutdown_blocking();
}
