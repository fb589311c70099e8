/* Implements UserAdd and UserChangePassword. The member that receives the
 * request hashes the password. Only the hash reaches the Raft log and other
 * members, unless one of them may run etcd 3.4 (node/members/etcd34.c). */
#include "internal.h"
#include "password_job.h"

#include "chorad/base/base64.h"

/* Decodes the request again, because the first decoded copy was on the stack.
 * The call still holds the encoded request. */
static void propose_with_hash(const struct password_job *job, int err,
                              enum service_type type, enum request_kind kind)
{
    struct rpc_call *call = job->call;
    struct request_auth req;
    struct request_auth hashed = {0};
    struct buf text = {0};
    struct bytes payload;

    if (err < 0) {
        rpc_fail(call, err);
        return;
    }
    if (!auth_request_read(call, kind, &req))
        return;
    base64_encode(&text, BASE64_PADDED,
                  bytes_of(job->hash.data, job->hash.len));
    hashed.name = req.name;
    hashed.hashed = bytes_of(text.data, text.len);
    payload = request_write_auth(kind, &hashed, &call->arena);
    buf_close(&text);
    call_propose_password(call, type, kind, payload, req.password);
}

/* ---- UserAdd ---- */

static void add_hashed(struct password_job *job, int err)
{
    propose_with_hash(job, err, SERVICE_USER_ADD, REQUEST_USER_ADD);
}

/* Proposes a user without a password. Any password in the original request is
 * dropped. */
static void add_without(struct rpc_call *call, struct bytes name)
{
    struct request_auth req = {.name = name, .no_password = true};

    call_propose(call, SERVICE_USER_ADD, REQUEST_USER_ADD,
                 request_write_auth(REQUEST_USER_ADD, &req, &call->arena));
}

void auth_user_add_open(struct rpc_call *call)
{
    struct request_auth req;

    if (!auth_request_read(call, REQUEST_USER_ADD, &req))
        return;
    if (req.name.len > AUTH_NAME_MAX)
        rpc_fail(call, ERR_NAME_TOO_LONG);
    else if (req.no_password)
        add_without(call, req.name);
    else
        password_hash(call, req.name, req.password, add_hashed, NULL);
}

/* ---- UserChangePassword ---- */

static void change_hashed(struct password_job *job, int err)
{
    propose_with_hash(job, err, SERVICE_USER_CHANGE_PASSWORD,
                      REQUEST_USER_CHANGE_PASSWORD);
}

/* A request without a plaintext password may contain a hash that the client
 * computed. */
void auth_change_password_open(struct rpc_call *call)
{
    struct request_auth req;

    if (!auth_request_read(call, REQUEST_USER_CHANGE_PASSWORD, &req))
        return;
    if (req.password.len > 0)
        password_hash(call, req.name, req.password, change_hashed, NULL);
    else
        call_propose(call, SERVICE_USER_CHANGE_PASSWORD,
                     REQUEST_USER_CHANGE_PASSWORD, call->request);
}
