/* Implements UserAdd and UserChangePassword. The member that receives the
 * request hashes the password; only the hash reaches the Raft log and other
 * members. */
#include "internal.h"
#include "password_job.h"

#include "chorad/base/base64.h"
#include "chorad/base/pb.h"

/* etcdserverpb.AuthUserAddRequest, AuthUserChangePasswordRequest and
 * authpb.UserAddOptions (proto/). */
enum { USER_NAME = 1, ADD_OPTIONS = 3, ADD_HASHED = 4, CHANGE_HASHED = 3 };
enum { OPTIONS_NO_PASSWORD = 1 };

static struct bytes arena_bytes(struct rpc_call *call, const struct buf *buf)
{
    return bytes_of(arena_dup(&call->arena, buf->data, buf->len), buf->len);
}

static void put_field(struct buf *out, uint32_t field, struct bytes b)
{
    uint8_t *at = buf_reserve(out, pb_bytes_size(field, b));

    out->len += (size_t)(pb_put_bytes(at, field, b) - at);
}

/* Encodes a request with the user name, and with the hash in base64 in
 * `field`. */
static struct bytes with_hash(struct rpc_call *call, struct bytes name,
                              uint32_t field, const struct buf *hash)
{
    struct buf text = {0};
    struct buf out = {0};
    struct bytes request;

    base64_encode(&text, BASE64_PADDED, bytes_of(hash->data, hash->len));
    put_field(&out, USER_NAME, name);
    put_field(&out, field, bytes_of(text.data, text.len));
    request = arena_bytes(call, &out);
    buf_close(&text);
    buf_close(&out);
    return request;
}

/* ---- UserAdd ---- */

static void add_hashed(struct password_job *job, int err)
{
    struct rpc_call *call = job->call;
    struct request_auth req;

    if (err < 0)
        rpc_fail(call, err);
    else if (auth_request_read(call, REQUEST_USER_ADD, &req))
        call_propose(call, SERVICE_USER_ADD, REQUEST_USER_ADD,
                     with_hash(call, req.name, ADD_HASHED, &job->hash));
}

/* Proposes a user without a password. Any password in the original request is
 * dropped. */
static void add_without(struct rpc_call *call, struct bytes name)
{
    static const uint8_t options[] = {OPTIONS_NO_PASSWORD << 3 | PB_VARINT, 1};
    struct buf out = {0};
    struct bytes request;

    put_field(&out, USER_NAME, name);
    put_field(&out, ADD_OPTIONS, bytes_of(options, sizeof(options)));
    request = arena_bytes(call, &out);
    buf_close(&out);
    call_propose(call, SERVICE_USER_ADD, REQUEST_USER_ADD, request);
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

/* Decodes the request again, because the first decoded copy was on the stack.
 * The call still holds the encoded request. */
static void change_hashed(struct password_job *job, int err)
{
    struct rpc_call *call = job->call;
    struct request_auth req;

    if (err < 0)
        rpc_fail(call, err);
    else if (auth_request_read(call, REQUEST_USER_CHANGE_PASSWORD, &req))
        call_propose(call, SERVICE_USER_CHANGE_PASSWORD,
                     REQUEST_USER_CHANGE_PASSWORD,
                     with_hash(call, req.name, CHANGE_HASHED, &job->hash));
}

/* A request without a plaintext password is proposed unchanged. It may contain
 * a hash that the client computed. */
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
