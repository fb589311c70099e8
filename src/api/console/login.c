/* Handles /v3/auth/authenticate on the console port, with a delay after
 * failures to slow down password guessing.
 *
 * login_run checks the delay, and login_reply then calls Auth.Authenticate. */
#include "internal.h"

#include "attempts.h"
#include "chorad/base/clock.h"
#include "chorad/base/pb.h"
#include "chorad/grpc.h"
#include "chorad/grpc_local.h"

#include <stdlib.h>
#include <string.h>

/* Field numbers of etcdserverpb.AuthenticateRequest, AuthenticateResponse and
 * ResponseHeader (proto/). */
enum { REQUEST_NAME = 1, REQUEST_PASSWORD = 2 };
enum { RESPONSE_HEADER = 1, RESPONSE_TOKEN = 2 };
enum { HEADER_IDS = 4 };

struct login {
    struct responder responder;
    struct attempts *attempts;
    struct http_exchange *x;
    struct rpc_local *call; /* NULL: the call has ended */
    struct arena arena;
    bool tries; /* attempts_end is still due */
    const char *address;
    struct bytes user;
    struct bytes request;
    struct json_object *response;
};

static void end_try(struct login *login, enum attempt_end end)
{
    if (login->tries)
        attempts_end(login->attempts, login->address, login->user,
                     clock_mono_ns(), end);
    login->tries = false;
}

static void free_login(struct login *login)
{
    end_try(login, ATTEMPT_LEFT);
    json_object_put(login->response);
    arena_close(&login->arena);
    free(login);
}

/* ---- the response ---- */

static void json_out_header(struct json_object *response, struct bytes header)
{
    static const char *const names[HEADER_IDS + 1] = {
        NULL, "cluster_id", "member_id", "revision", "raft_term"};
    struct json_object *object = json_out_object(response, "header");
    struct pb_reader r = pb_over(header);
    struct pb_field field;

    while (pb_next(&r, &field) == PB_FIELD)
        if (field.number <= HEADER_IDS && field.wire == PB_VARINT)
            json_out_id(object, names[field.number], field.value);
}

static void on_login_message(void *user, struct bytes message)
{
    struct login *login = user;
    struct pb_reader r = pb_over(message);
    struct pb_field field;

    while (pb_next(&r, &field) == PB_FIELD) {
        if (field.number == RESPONSE_HEADER && field.wire == PB_LEN)
            json_out_header(login->response, field.bytes);
        if (field.number == RESPONSE_TOKEN && field.wire == PB_LEN)
            json_out_bytes(login->response, "token", "token64", field.bytes);
    }
}

static void on_login_end(void *user, int code, const char *text)
{
    struct login *login = user;
    struct buf json = {0};

    login->call = NULL;
    /* Only INVALID_ARGUMENT, the code for a wrong name or password, counts as a
     * failed attempt. */
    end_try(login, code == GRPC_OK                 ? ATTEMPT_DONE
                   : code == GRPC_INVALID_ARGUMENT ? ATTEMPT_FAILED
                                                   : ATTEMPT_LEFT);
    if (code != GRPC_OK) {
        respond_error(login->x, rpc_http_status(code), code, text);
        return;
    }
    json_out_json(&json, login->response);
    respond_json(login->x, bytes_of(json.data, json.len));
    buf_close(&json);
}

static void on_login_closed(struct responder *responder)
{
    struct login *login = container_of(responder, struct login, responder);

    if (login->call != NULL)
        rpc_local_cancel(login->call);
    free_login(login);
}

/* ---- the request --------------------------------------------------------- */

static struct bytes write_request(struct arena *arena, struct bytes name,
                                  struct bytes password)
{
    size_t size = pb_bytes_size(REQUEST_NAME, name) +
                  pb_bytes_size(REQUEST_PASSWORD, password);
    uint8_t *out = arena_alloc(arena, size);

    pb_put_bytes(pb_put_bytes(out, REQUEST_NAME, name), REQUEST_PASSWORD,
                 password);
    return bytes_of(out, size);
}

/* Returns the name under which attempts.c and the audit log record the login. All unknown users
 * share the name "", so that a client cannot make up enough names to evict the failures of real
 * users from the table, and because such a name may contain a password. */
static struct bytes known_name(const struct job *job, struct bytes name)
{
    return auth_user_exists(job->console->auth, name) ? name : bytes_of("", 0);
}

static int login_run(struct job *job)
{
    struct attempts *attempts = job->console->attempts;
    struct bytes name = ask_text(job, "name", "");
    struct bytes user = known_name(job, name);
    struct bytes password = ask_text(job, "password", "");
    struct login *login;
    unsigned wait_s;

    if (job->err < 0)
        return job->err;
    wait_s = attempts_begin(attempts, job->peer, user, clock_mono_ns());
    if (wait_s > 0) {
        audit_job_refusal(job, user, ERR_TOO_MANY_REQUESTS);
        return err_set(&job->msg, ERR_TOO_MANY_REQUESTS,
                       "chorad: a recent login failed; try again in %u s",
                       wait_s);
    }
    login = mem_zalloc(sizeof(*login));
    login->attempts = attempts;
    login->address = arena_strdup(&login->arena, job->peer);
    login->user =
        bytes_of(arena_dup(&login->arena, user.data, user.len), user.len);
    login->tries = true;
    login->request = write_request(&login->arena, name, password);
    login->response = json_object_new_object();
    job->state = login;
    return 0;
}

static void login_reply(struct job *job)
{
    static const struct rpc_local_handler handler = {
        .on_message = on_login_message, .on_end = on_login_end};
    struct login *login = job->state;
    struct rpc_metadata metadata = {
        .peer = connection_peer(http_connection(job->x))};

    job->state = NULL;
    login->responder.closed = on_login_closed;
    login->x = job->x;
    http_set_user(job->x, &login->responder);
    login->call = rpc_local_open(job->console->config.rpc, job->shard,
                                 "/etcdserverpb.Auth/Authenticate", &metadata,
                                 &handler, login);
    (void)rpc_local_send(login->call, login->request);
}

static void login_end(struct job *job)
{
    free_login(job->state);
}

const struct endpoint login_endpoint = {
    .name = "/v3/auth/authenticate",
    .run = login_run,
    .end = login_end,
    .for_anybody = true,
    .reply = login_reply,
};
