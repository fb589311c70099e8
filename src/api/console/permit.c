/* Implements the `permit` endpoint: lists a user's roles and permissions,
 * and checks access to a key. */
#include "internal.h"

/* Limits the ranges in a response, because they are listed on the main loop. */
#define RANGES_MAX 1000

struct permit {
    struct auth_who who;
    bool asks; /* the request names a key to check */
    bool write;
    struct span asked;
    struct json_object *roles;
    struct json_object *ranges;
    struct bytes role; /* the role being listed */
    bool more;         /* there are more than RANGES_MAX ranges */
};

/* ---- on the main loop, which owns the roles ---- */

static struct span span_of_permission(struct arena *arena,
                                      const struct auth_permission *p)
{
    if (p->end.len == 0)
        return span_of_key(arena, p->key);
    return (struct span){p->key, p->end.len == 1 && p->end.data[0] == 0
                                     ? bytes_of(NULL, 0)
                                     : p->end};
}

static void json_out_permission(void *arg, const struct auth_permission *p)
{
    struct job *job = arg;
    struct permit *permit = job->state;
    struct span span = span_of_permission(&job->arena, p);
    bool read = p->type == AUTH_READ || p->type == AUTH_READWRITE;
    bool write = p->type == AUTH_WRITE || p->type == AUTH_READWRITE;
    struct json_object *row;

    if (json_object_array_length(permit->ranges) == RANGES_MAX) {
        permit->more = true;
        return;
    }
    row = json_out_item(permit->ranges);
    json_out_bytes(row, "role", "role64", permit->role);
    json_out_span(row, span);
    json_out_true(row, "read", read);
    json_out_true(row, "write", write);
    if (permit->asks && (permit->write ? write : read))
        json_out_true(row, "covers", span_covers(span, permit->asked));
}

static void json_out_role(void *arg, struct bytes role)
{
    struct job *job = arg;
    struct permit *permit = job->state;

    json_object_array_add(
        permit->roles,
        json_object_new_string_len((const char *)role.data, (int)role.len));
    permit->role = role;
    /* Ignore ERR_ROLE_NOT_FOUND, because a user can have the root role even if
     * that role was never created. */
    (void)auth_role_permissions(job->console->auth, role, json_out_permission,
                                job);
}

static void inspect_roles(struct job *job)
{
    const struct permit *permit = job->state;

    job->err = auth_user_roles(job->console->auth, auth_name(&permit->who),
                               json_out_role, job);
    job_resume(job);
}

/* ---- the request --------------------------------------------------------- */

static struct span ask_span(struct job *job)
{
    struct bytes key = ask_bytes(job, "key");
    struct bytes end = ask_bytes(job, "end");

    return span_of_permission(
        &job->arena, &(struct auth_permission){.key = key, .end = end});
}

static int begin_permit(struct job *job)
{
    struct auth *auth = job->console->auth;
    struct permit *permit = arena_zalloc(&job->arena, sizeof(*permit));
    struct bytes user = ask_bytes(job, "user");
    struct bytes key = ask_bytes(job, "key");
    struct bytes end = ask_bytes(job, "end");
    int err = 0;

    permit->asks = key.len > 0;
    permit->write = ask_bool(job, "write");
    permit->asked = ask_span(job);
    permit->who = user.len > 0 ? auth_who_named(auth, user) : job->caller.who;
    if (job->err < 0)
        return job->err;
    /* As with UserGet, users may query themselves. */
    if (bytes_cmp(auth_name(&permit->who), auth_name(&job->caller.who)) != 0)
        err = auth_may_manage(auth, &job->caller.who);
    if (err < 0)
        return err;
    job->state = permit;
    if (permit->asks)
        json_out_true(job->response, "allowed",
                      (permit->write ? auth_may_write : auth_may_read)(
                          auth, &permit->who, key, end) == 0);
    if (permit->who.len == 0)
        return 0;
    json_out_bytes(job->response, "user", "user64", auth_name(&permit->who));
    permit->roles = json_out_list(job->response, "roles");
    permit->ranges = json_out_list(job->response, "ranges");
    job->on_loop = inspect_roles;
    return 0;
}

/* Runs a second time if the roles had to be listed on the main loop. */
int permit_run(struct job *job)
{
    const struct permit *permit = job->state;

    if (permit == NULL)
        return begin_permit(job);
    if (permit->more)
        json_out_true(job->response, "at_least", true);
    return job->err;
}
