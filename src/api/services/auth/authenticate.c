/* Implements Auth.Authenticate, which exchanges a user name and password for a
 * token.
 *
 * After a read barrier, it looks up the user's hash, compares the password with
 * bcrypt, and proposes a Raft entry. If the auth revision has changed when that
 * entry is applied, it starts again at the lookup. Applying the entry issues a
 * simple token. A JWT is instead signed afterwards, on a worker. */
#include "internal.h"
#include "password_job.h"
#include "services/phases.h"
#include "services/refusals.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pb.h"

/* etcdserverpb.InternalAuthenticateRequest and AuthenticateResponse
 * (proto/). */
enum { LOGIN_NAME = 1, SIMPLE_TOKEN = 3, RESPONSE_TOKEN = 2 };

struct authentication {
    struct rpc_call *call;
    struct bytes name; /* points into the request */
    struct bytes password;
    uint64_t rev; /* the auth revision at which the password hash was read */
    struct call_barrier barrier;
    struct node_request request;
    struct loop_task back;
    uint64_t proposed_ns;
};

static void look_up_user(struct authentication *a);

static void refuse_authentication(const struct authentication *a, int err)
{
    if (err != ERR_AUTH_NOT_ENABLED) {
        call_note_failed_login(a->call, a->name);
        log_warn("invalid authentication was requested",
                 LOG_STR("user-name",
                         call_login_name(a->call, &a->call->arena).marked),
                 LOG_STR("error", err_text(err)));
    }
    rpc_fail(a->call, err);
}

/* ---- the response ---- */

static int sign_token(struct loop_job *job)
{
    const struct authentication *a = job->state;
    struct services *services = services_of(job->call);
    struct apply_header header = call_header(job->call);
    struct buf token = {0};
    int err =
        auth_sign(services->auth, a->name, a->rev, clock_wall_ns(), &token);

    if (err == 0) {
        size_t size = pb_len_size(RESPONSE_TOKEN, token.len) + token.len;
        uint8_t *at;

        apply_put_header(&job->body, &header);
        at = buf_reserve(&job->body, size);
        pb_put_bytes(at, RESPONSE_TOKEN, bytes_of(token.data, token.len));
        job->body.len += size;
    }
    buf_close(&token);
    return err;
}

static void respond_signed(struct authentication *a)
{
    struct loop_job *job = loop_job_new(a->call);

    job->state = a;
    job->worker = sign_token;
    loop_job_start(job, false);
}

static void given_out(struct loop_task *task)
{
    struct authentication *a = container_of(task, struct authentication, back);
    struct node_request *request = &a->request;
    struct rpc_call *call = a->call;
    struct services *services = services_of(call);

    call_observe(call, SERVICE_AUTHENTICATE, request->applied_ns != 0,
                 clock_mono_ns() - a->proposed_ns);
    if (request->err < 0) {
        buf_close(&request->body);
        rpc_fail(call, request->err);
    } else if (a->rev != auth_revision(services->auth)) {
        /* The password may have changed before the token was issued. */
        buf_close(&request->body);
        log_info("the auth store changed during a password check; repeating "
                 "the check");
        look_up_user(a);
    } else if (auth_signs(services->auth)) {
        buf_close(&request->body);
        respond_signed(a);
    } else {
        call_record_write(call, request);
        rpc_reply(call, &request->body);
    }
}

/* ---- the Raft proposal ---- */

/* Runs on the main loop. */
static void request_done(struct node_request *request)
{
    struct authentication *a =
        container_of(request, struct authentication, request);

    rpc_post(a->call->shard, &a->back);
}

/* Proposes the authentication, for every type of token. This orders it in the
 * Raft log, so that given_out detects a password change that was committed
 * first. */
static void give_out(struct authentication *a)
{
    struct services *services = services_of(a->call);
    char prefix[AUTH_PREFIX_LEN];
    struct bytes token = {(const uint8_t *)prefix,
                          auth_new_prefix(services->auth, prefix)};
    uint64_t wall_ns = token.len > 0 ? clock_wall_ns() : 0;
    size_t size = pb_bytes_size(LOGIN_NAME, a->name) +
                  pb_bytes_size(SIMPLE_TOKEN, token) +
                  pb_u64_size(REQUEST_FIELD_LOGIN_TIME, wall_ns);
    uint8_t *payload = arena_alloc(&a->call->arena, size);
    uint8_t *at = pb_put_bytes(payload, LOGIN_NAME, a->name);

    at = pb_put_bytes(at, SIMPLE_TOKEN, token);
    pb_put_u64(at, REQUEST_FIELD_LOGIN_TIME, wall_ns);
    a->request = (struct node_request){.kind = REQUEST_AUTHENTICATE,
                                       .payload = bytes_of(payload, size),
                                       .done = request_done};
    a->back.run = given_out;
    a->proposed_ns = clock_mono_ns();
    node_propose(services->node, &a->request);
}

/* ---- the password check ---- */

static void compared(struct password_job *job, int err)
{
    struct authentication *a = job->arg;

    if (err < 0)
        rpc_fail(a->call, err);
    else if (!job->matches)
        refuse_authentication(a, ERR_AUTH_FAILED);
    else
        give_out(a);
}

static void look_up_user(struct authentication *a)
{
    struct buf hash = {0};
    int err =
        auth_password_of(services_of(a->call)->auth, a->name, &hash, &a->rev);

    if (err < 0)
        refuse_authentication(a, err);
    else
        password_compare(a->call, a->name, a->password, &hash, compared, a);
    buf_close(&hash);
}

static void users_are_current(struct call_barrier *barrier, int err)
{
    struct authentication *a =
        container_of(barrier, struct authentication, barrier);

    if (err < 0)
        rpc_fail(a->call, err);
    else
        look_up_user(a);
}

void authenticate_open(struct rpc_call *call)
{
    struct authentication *a;
    struct request_auth req;

    if (!auth_request_read(call, REQUEST_ASKED_TO_AUTHENTICATE, &req))
        return;
    a = arena_zalloc(&call->arena, sizeof(*a));
    a->call = call;
    a->name = req.name;
    a->password = req.password;
    a->barrier.call = call;
    a->barrier.then = users_are_current;
    call_barrier(&a->barrier);
}
