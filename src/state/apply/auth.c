/* Applies the Auth service's requests. */
#include "internal.h"

#include "state/query/encode.h"

/* Field numbers of the responses, after the header (proto/rpc_auth.proto). */
enum { STATUS_ENABLED = 2, STATUS_REVISION = 3 };
enum { TOKEN = 2, NAMES = 2, PERMISSIONS = 2 };
/* authpb.Permission (proto/auth.proto). */
enum { PERMISSION_TYPE = 1, PERMISSION_KEY = 2, PERMISSION_END = 3 };

bool apply_needs_root(uint32_t kind)
{
    switch (kind) {
    case REQUEST_AUTH_ENABLE:
    case REQUEST_AUTH_DISABLE:
    case REQUEST_USER_ADD:
    case REQUEST_USER_DELETE:
    case REQUEST_USER_CHANGE_PASSWORD:
    case REQUEST_USER_GRANT_ROLE:
    case REQUEST_USER_REVOKE_ROLE:
    case REQUEST_USER_LIST:
    case REQUEST_ROLE_LIST:
    case REQUEST_ROLE_ADD:
    case REQUEST_ROLE_DELETE:
    case REQUEST_ROLE_GRANT_PERMISSION:
    case REQUEST_ROLE_REVOKE_PERMISSION:
        return true;
    default:
        return false;
    }
}

bool apply_is_read_only(uint32_t kind)
{
    return kind == REQUEST_USER_GET || kind == REQUEST_ROLE_GET ||
           kind == REQUEST_AUTH_STATUS;
}

/* ---- queries ---- */

static void put_listed_name(void *arg, struct bytes name)
{
    encode_bytes(arg, NAMES, name);
}

/* A user without the root role may get only their own record. */
static int get_user(struct auth *auth, const struct auth_who *who,
                    struct bytes name, struct buf *out)
{
    int err = auth_may_manage(auth, who);

    if (err < 0 && bytes_cmp(auth_name(who), name) != 0)
        return err;
    return auth_user_roles(auth, name, put_listed_name, out);
}

static void put_listed_permission(void *arg,
                                  const struct auth_permission *permission)
{
    struct buf *out = arg;
    size_t mark = encode_begin(out, PERMISSIONS);

    encode_u64(out, PERMISSION_TYPE, (uint64_t)(int64_t)permission->type);
    if (permission->key.len > 0)
        encode_bytes(out, PERMISSION_KEY, permission->key);
    if (permission->end.len > 0)
        encode_bytes(out, PERMISSION_END, permission->end);
    encode_end(out, mark);
}

/* A user without the root role may get only the roles that they have. */
static int get_role(struct auth *auth, const struct auth_who *who,
                    struct bytes name, struct buf *out)
{
    int err = auth_may_manage(auth, who);

    if (err < 0 && !auth_user_has(auth, auth_name(who), name))
        return err;
    return auth_role_permissions(auth, name, put_listed_permission, out);
}

int apply_auth_query(struct auth *auth, const struct auth_who *who,
                     uint32_t kind, struct bytes name, struct buf *out)
{
    int err = apply_needs_root(kind) ? auth_may_manage(auth, who) : 0;

    if (err < 0)
        return err;
    switch (kind) {
    case REQUEST_AUTH_STATUS:
        encode_u64(out, STATUS_ENABLED, auth_enabled(auth));
        encode_u64(out, STATUS_REVISION, auth_revision(auth));
        return 0;
    case REQUEST_USER_GET:
        return get_user(auth, who, name, out);
    case REQUEST_ROLE_GET:
        return get_role(auth, who, name, out);
    case REQUEST_USER_LIST:
        auth_users(auth, put_listed_name, out);
        return 0;
    case REQUEST_ROLE_LIST:
        auth_roles(auth, put_listed_name, out);
        return 0;
    default:
        return ERR_UNSUPPORTED;
    }
}

/* ---- changes ---- */

/* Only the member that proposed a hashed login knows its prefix. */
static struct bytes prefix_of_login(const struct apply_job *job,
                                    const struct request_auth *req)
{
    struct request_auth own;

    if (req->prefix_digest.len > 0 && job->own_payload.len > 0 &&
        request_read_auth(REQUEST_AUTHENTICATE, job->own_payload, &own) == 0)
        return own.token;
    return req->token;
}

/* etcd 3.4 and the first releases of 3.5 put the entry's own index into a simple token, and the
 * others that of the entry before. A token is valid at an etcd member only if it has the same text there. */
static uint64_t token_index(const struct apply_context *ctx)
{
    uint64_t index = ctx->job->entry->index;

    return cluster_minor_version(ctx->apply->config.cluster) == 4 ? index
                                                                  : index - 1;
}

/* The proposing member has already identified the user: by password, or by an
 * earlier token (remote/admin_request.c). After a password check, it uses the
 * auth revision to detect whether the password may have changed since. */
static int authenticate(struct apply_context *ctx,
                        const struct request_auth *req)
{
    struct buf token = {0};
    const struct apply_job *job = ctx->job;
    struct auth_login login = {
        .name = req->name,
        .prefix = prefix_of_login(job, req),
        .prefix_digest = req->prefix_digest,
        .index = token_index(ctx),
        .is_dated = req->login_wall_ns != 0 &&
                    req->login_wall_ns <= job->wall_ns + AUTH_CLOCK_SKEW_NS};
    int err;

    /* A client that is still waiting has not been idle. */
    if (login.is_dated && !job->wanted && job->wall_ns > req->login_wall_ns)
        login.age_ns = job->wall_ns - req->login_wall_ns;
    err = auth_assign(ctx->apply->config.auth, &login, job->now_ns, &token);
    if (err == 0 && token.len > 0)
        encode_bytes(&ctx->result->body, TOKEN,
                     bytes_of(token.data, token.len));
    buf_close(&token);
    return err;
}

static int grant_permission(struct auth *auth, const struct request_auth *req)
{
    if (!req->has_permission)
        return ERR_PERMISSION_NOT_GIVEN;
    return auth_role_grant(auth, req->name, req->permission);
}

static int apply_auth_kind(struct apply_context *ctx, uint32_t kind,
                           const struct request_auth *req)
{
    struct auth *auth = ctx->apply->config.auth;
    struct auth_password password = {req->password, req->hashed};

    switch (kind) {
    case REQUEST_AUTH_ENABLE:
        return auth_enable(auth);
    case REQUEST_AUTH_DISABLE:
        auth_disable(auth);
        return 0;
    case REQUEST_AUTHENTICATE:
        return authenticate(ctx, req);
    case REQUEST_USER_ADD:
        return auth_user_add(auth, req->name, req->no_password, password);
    case REQUEST_USER_DELETE:
        return auth_user_delete(auth, req->name);
    case REQUEST_USER_CHANGE_PASSWORD:
        return auth_user_set_password(auth, req->name, password);
    case REQUEST_USER_GRANT_ROLE:
        return auth_user_grant(auth, req->name, req->role);
    case REQUEST_USER_REVOKE_ROLE:
        return auth_user_revoke(auth, req->name, req->role);
    case REQUEST_ROLE_ADD:
        return auth_role_add(auth, req->name);
    case REQUEST_ROLE_DELETE:
        return auth_role_delete(auth, req->name);
    case REQUEST_ROLE_GRANT_PERMISSION:
        return grant_permission(auth, req);
    case REQUEST_ROLE_REVOKE_PERMISSION:
        return auth_role_revoke(auth, req->name, req->permission.key,
                                req->permission.end);
    /* etcd, and chorad up to 0.4.0, put queries into the Raft log too. */
    default:
        return apply_auth_query(auth, &ctx->who, kind, req->name,
                                &ctx->result->body);
    }
}

int apply_auth(struct apply_context *ctx, uint32_t kind,
               const struct request_auth *req)
{
    struct apply_header header = apply_header_now(ctx->apply);

    apply_put_header(&ctx->result->body, &header);
    return apply_auth_kind(ctx, kind, req);
}
