/* The Auth service of a member, from the first user to a log-in, and what the
 * others then let whom do. */
#include "test_service_member.h"

#include "chorad/base/budget.h"
#include "chorad/connection.h"
#include "chorad/grpc_local.h"

static void add_user(struct member *m, const char *name, const char *password)
{
    Etcdserverpb__AuthUserAddRequest req =
        ETCDSERVERPB__AUTH_USER_ADD_REQUEST__INIT;

    req.name = (char *)(uintptr_t)name;
    req.password = (char *)(uintptr_t)password;
    (void)ask(m, "etcdserverpb.Auth/UserAdd", &req.base,
              &etcdserverpb__auth_user_add_response__descriptor);
}

static void grant_role(struct member *m, const char *name, const char *role)
{
    Etcdserverpb__AuthUserGrantRoleRequest req =
        ETCDSERVERPB__AUTH_USER_GRANT_ROLE_REQUEST__INIT;

    req.user = (char *)(uintptr_t)name;
    req.role = (char *)(uintptr_t)role;
    (void)ask(m, "etcdserverpb.Auth/UserGrantRole", &req.base,
              &etcdserverpb__auth_user_grant_role_response__descriptor);
}

static Etcdserverpb__AuthenticateRequest credentials(const char *name,
                                                     const char *password)
{
    Etcdserverpb__AuthenticateRequest req =
        ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;

    req.name = (char *)(uintptr_t)name;
    req.password = (char *)(uintptr_t)password;
    return req;
}

/* The calls to come are this user's. */
static void log_in(struct member *m, const char *name, const char *password)
{
    Etcdserverpb__AuthenticateRequest req = credentials(name, password);
    const Etcdserverpb__AuthenticateResponse *got;

    free(m->token);
    m->token = NULL;
    got = ask(m, "etcdserverpb.Auth/Authenticate", &req.base,
              &etcdserverpb__authenticate_response__descriptor);
    m->token = mem_strdup(got->token);
}

/* A role that may read and write [k/, k0). */
static void make_users(struct member *m)
{
    Etcdserverpb__AuthRoleAddRequest role =
        ETCDSERVERPB__AUTH_ROLE_ADD_REQUEST__INIT;
    Etcdserverpb__AuthRoleGrantPermissionRequest grant =
        ETCDSERVERPB__AUTH_ROLE_GRANT_PERMISSION_REQUEST__INIT;
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;

    add_user(m, "root", "secret");
    add_user(m, "u", "word");
    role.name = (char *)(uintptr_t) "r";
    (void)ask(m, "etcdserverpb.Auth/RoleAdd", &role.base,
              &etcdserverpb__auth_role_add_response__descriptor);
    permission.permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    permission.key = bin("k/");
    permission.range_end = bin("k0");
    grant.name = role.name;
    grant.perm = &permission;
    (void)ask(m, "etcdserverpb.Auth/RoleGrantPermission", &grant.base,
              &etcdserverpb__auth_role_grant_permission_response__descriptor);
    grant_role(m, "root", "root");
    grant_role(m, "u", "r");
}

static void nobody_logs_in_while_it_is_off(void **state)
{
    struct member *m = *state;
    Etcdserverpb__AuthenticateRequest req = credentials("u", "word");

    refused(m, "etcdserverpb.Auth/Authenticate", &req.base,
            GRPC_FAILED_PRECONDITION,
            "etcdserver: authentication is not enabled");
}

static void it_is_switched_on(void **state)
{
    struct member *m = *state;
    Etcdserverpb__AuthEnableRequest on =
        ETCDSERVERPB__AUTH_ENABLE_REQUEST__INIT;
    Etcdserverpb__AuthenticateRequest wrong = credentials("u", "words");
    Etcdserverpb__AuthStatusRequest status =
        ETCDSERVERPB__AUTH_STATUS_REQUEST__INIT;
    const Etcdserverpb__AuthStatusResponse *got;

    make_users(m);
    (void)put_key(m, "other", "1", 0);
    (void)ask(m, "etcdserverpb.Auth/AuthEnable", &on.base,
              &etcdserverpb__auth_enable_response__descriptor);
    refused(m, "etcdserverpb.Auth/Authenticate", &wrong.base,
            GRPC_INVALID_ARGUMENT,
            "etcdserver: authentication failed, invalid user ID or password");
    log_in(m, "root", "secret");
    got = ask(m, "etcdserverpb.Auth/AuthStatus", &status.base,
              &etcdserverpb__auth_status_response__descriptor);
    assert_true(got->enabled);
}

static void a_user_has_what_its_role_has(void **state)
{
    struct member *m = *state;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__HashRequest hash = ETCDSERVERPB__HASH_REQUEST__INIT;
    Etcdserverpb__LeaseLeasesRequest leases =
        ETCDSERVERPB__LEASE_LEASES_REQUEST__INIT;
    const char *denied = "etcdserver: permission denied";
    int64_t lease;

    log_in(m, "root", "secret");
    lease = grant_lease(m, 100);
    (void)put_key(m, "other", "2", lease);
    log_in(m, "u", "word");
    (void)put_key(m, "k/1", "v", 0);
    assert_int_equal(get_range(m, "k/", "k0")->count, 1);
    range.key = put.key = bin("other");
    refused(m, "etcdserverpb.KV/Range", &range.base, GRPC_PERMISSION_DENIED,
            denied);
    refused(m, "etcdserverpb.KV/Put", &put.base, GRPC_PERMISSION_DENIED,
            denied);
    refused(m, "etcdserverpb.Maintenance/Hash", &hash.base,
            GRPC_PERMISSION_DENIED, denied);
    /* Among them is one whose keys it may not see. */
    refused(m, "etcdserverpb.Lease/LeaseLeases", &leases.base,
            GRPC_PERMISSION_DENIED, denied);
}

/* ---- the order of queued writes ---- */

/* Half of the heavy user's puts fill the shard's window of proposals. */
#define HEAVY_PUTS 32
#define LIGHT_PUTS 4
#define PUT_BYTES ((size_t)256 * 1024)

struct writer {
    const char *name;
    const char *key;
    char *token;
};

/* The first is the heavy one. There are two light users, because one name in 1,024 shares
 * its place in the queue with another. */
static struct writer writers[] = {
    {"root", "k/heavy"}, {"u", "k/light"}, {"v", "k/other"}};

static void ignore_response(void *user, struct bytes message)
{
    (void)user;
    (void)message;
}

static void put_ended(void *user, int code, const char *text)
{
    (void)user;
    (void)text;
    CHECK(code == 0);
    uv_sem_post(&member.sem);
}

/* Sends the puts over one new connection, which its account stands for. */
static void send_puts(const struct writer *writer, int n)
{
    static const struct rpc_local_handler handler = {
        .on_message = ignore_response, .on_end = put_ended};
    static uint8_t value[PUT_BYTES];
    struct shard *shard = shards_at(member.client.shards, 0);
    struct rpc_metadata metadata = {
        .token = bytes_of(writer->token, strlen(writer->token)),
        .account = budget_account_new(shard_account(shard)->part)};
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    struct buf request = {0};

    put.key = bin(writer->key);
    put.value = (ProtobufCBinaryData){sizeof(value), value};
    codec_pack(&request, &put.base);
    for (int i = 0; i < n; i++)
        (void)rpc_local_send(rpc_local_open(member.client.server, shard,
                                            "/etcdserverpb.KV/Put", &metadata,
                                            &handler, NULL),
                             bytes_of(request.data, request.len));
    budget_account_unref(metadata.account);
    buf_close(&request);
}

/* No put completes on the shard before this task has queued all of them. */
static void send_all_puts(struct loop_task *task)
{
    (void)task;
    for (int i = 0; i < HEAVY_PUTS; i++)
        send_puts(&writers[0], 1);
    send_puts(&writers[1], LIGHT_PUTS);
    send_puts(&writers[2], LIGHT_PUTS);
}

/* In the order of arrival, or by connection, the light users would finish last. */
static void writes_take_turns_by_user(void **state)
{
    static struct loop_task task = {.run = send_all_puts};
    struct member *m = *state;
    int64_t last[3];

    log_in(m, "root", "secret");
    add_user(m, "v", "word");
    grant_role(m, "v", "root");
    for (int i = 2; i >= 0; i--) {
        log_in(m, writers[i].name, i == 0 ? "secret" : "word");
        writers[i].token = mem_strdup(m->token);
    }
    shard_post(shards_at(m->client.shards, 0), &task);
    for (int i = 0; i < HEAVY_PUTS + 2 * LIGHT_PUTS; i++)
        uv_sem_wait(&m->sem);
    for (int i = 0; i < 3; i++) {
        last[i] = get_range(m, writers[i].key, "")->kvs[0]->mod_revision;
        free(writers[i].token);
    }
    assert_true(last[0] - (last[1] < last[2] ? last[1] : last[2]) >=
                HEAVY_PUTS / 4);
}

static void a_token_that_is_none_is_refused(void **state)
{
    struct member *m = *state;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;

    free(m->token);
    m->token = mem_strdup("made.1");
    range.key = bin("k/1");
    refused(m, "etcdserverpb.KV/Range", &range.base, GRPC_UNAUTHENTICATED,
            "etcdserver: invalid auth token");
    free(m->token);
    m->token = NULL;
    refused(m, "etcdserverpb.KV/Range", &range.base, GRPC_INVALID_ARGUMENT,
            "etcdserver: user name is empty");
}

static void a_new_password_counts_at_once(void **state)
{
    struct member *m = *state;
    Etcdserverpb__AuthUserChangePasswordRequest req =
        ETCDSERVERPB__AUTH_USER_CHANGE_PASSWORD_REQUEST__INIT;
    Etcdserverpb__AuthenticateRequest old = credentials("u", "word");

    log_in(m, "root", "secret");
    req.name = old.name;
    req.password = (char *)(uintptr_t) "new";
    (void)ask(m, "etcdserverpb.Auth/UserChangePassword", &req.base,
              &etcdserverpb__auth_user_change_password_response__descriptor);
    refused(m, "etcdserverpb.Auth/Authenticate", &old.base,
            GRPC_INVALID_ARGUMENT,
            "etcdserver: authentication failed, invalid user ID or password");
    log_in(m, "u", "new");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_logs_in_while_it_is_off),
        cmocka_unit_test(it_is_switched_on),
        cmocka_unit_test(a_user_has_what_its_role_has),
        cmocka_unit_test(writes_take_turns_by_user),
        cmocka_unit_test(a_token_that_is_none_is_refused),
        cmocka_unit_test(a_new_password_counts_at_once),
    };

    return cmocka_run_group_tests(tests, open_member, shut_member);
}
