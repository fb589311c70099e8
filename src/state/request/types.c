/* Lists the v3 request types that chorad applies from the Raft log, and how to
 * decode and encode each. */
#include "chorad/request.h"

#include "chorad/base/check.h"
#include "chorad/codec.h"
#include "raft_internal.pb-c.h"

/* Sorted by number. The first types, which include the frequent ones, have
 * consecutive numbers and are indexed directly. The others are found by binary
 * search. */
const struct request_type request_types[REQUEST_TYPES] = {
    {REQUEST_PUT, "Put", &etcdserverpb__put_request__descriptor},
    {REQUEST_DELETE_RANGE, "DeleteRange",
     &etcdserverpb__delete_range_request__descriptor},
    {REQUEST_TXN, "Txn", &etcdserverpb__txn_request__descriptor},
    {REQUEST_COMPACTION, "Compaction",
     &etcdserverpb__compaction_request__descriptor},
    {REQUEST_LEASE_GRANT, "LeaseGrant",
     &etcdserverpb__lease_grant_request__descriptor},
    {REQUEST_LEASE_REVOKE, "LeaseRevoke",
     &etcdserverpb__lease_revoke_request__descriptor},
    {REQUEST_ALARM, "Alarm", &etcdserverpb__alarm_request__descriptor},
    {REQUEST_LEASE_CHECKPOINT, "LeaseCheckpoint",
     &etcdserverpb__lease_checkpoint_request__descriptor},
    {REQUEST_AUTH_ENABLE, "AuthEnable", NULL},
    {REQUEST_AUTH_DISABLE, "AuthDisable", NULL},
    {REQUEST_AUTHENTICATE, "Authenticate", NULL},
    /* etcd's apply duration metric labels this type "unknown". */
    {REQUEST_AUTH_STATUS, "unknown", NULL},
    {REQUEST_USER_ADD, "AuthUserAdd", NULL},
    {REQUEST_USER_DELETE, "AuthUserDelete", NULL},
    {REQUEST_USER_GET, "AuthUserGet", NULL},
    {REQUEST_USER_CHANGE_PASSWORD, "AuthUserChangePassword", NULL},
    {REQUEST_USER_GRANT_ROLE, "AuthUserGrantRole", NULL},
    {REQUEST_USER_REVOKE_ROLE, "AuthUserRevokeRole", NULL},
    {REQUEST_USER_LIST, "AuthUserList", NULL},
    {REQUEST_ROLE_LIST, "AuthRoleList", NULL},
    {REQUEST_ROLE_ADD, "AuthRoleAdd", NULL},
    {REQUEST_ROLE_DELETE, "AuthRoleDelete", NULL},
    {REQUEST_ROLE_GET, "AuthRoleGet", NULL},
    {REQUEST_ROLE_GRANT_PERMISSION, "AuthRoleGrantPermission", NULL},
    {REQUEST_ROLE_REVOKE_PERMISSION, "AuthRoleRevokePermission", NULL},
    {REQUEST_CLUSTER_VERSION, "ClusterVersionSet",
     &membershippb__cluster_version_set_request__descriptor},
    {REQUEST_MEMBER_ATTR, "ClusterMemberAttrSet",
     &membershippb__cluster_member_attr_set_request__descriptor},
    {REQUEST_DOWNGRADE_INFO, "DowngradeInfoSet",
     &membershippb__downgrade_info_set_request__descriptor},
    {REQUEST_DOWNGRADE_TEST, "DowngradeVersionTest",
     &etcdserverpb__downgrade_version_test_request__descriptor},
};

#define DENSE_FROM REQUEST_PUT
#define DENSE_TO REQUEST_LEASE_CHECKPOINT

const struct request_type *request_type_of(uint32_t number)
{
    size_t from = DENSE_TO - DENSE_FROM + 1;
    size_t to = REQUEST_TYPES;

    if (number >= DENSE_FROM && number <= DENSE_TO)
        return &request_types[number - DENSE_FROM];
    while (from < to) {
        size_t middle = from + (to - from) / 2;

        if (request_types[middle].kind == number)
            return &request_types[middle];
        if (request_types[middle].kind < number)
            from = middle + 1;
        else
            to = middle;
    }
    return NULL;
}

void *request_unpack(const struct request_type *type, struct bytes data,
                     struct arena *arena)
{
    if (type->message == NULL) {
        struct request_auth *auth = arena_alloc(arena, sizeof(*auth));

        return request_read_auth(type->kind, data, auth) < 0 ? NULL : auth;
    }
    /* Puts are the most frequent requests, so they are decoded without copying
     * the value. */
    if (type->kind == REQUEST_PUT) {
        Etcdserverpb__PutRequest *put = arena_alloc(arena, sizeof(*put));

        return request_read_put(data, put) < 0 ? NULL : put;
    }
    /* Limit the nesting first, because protobuf-c recurses for each nested
     * transaction. */
    if (type->kind == REQUEST_TXN && codec_txn_depth(data) < 0)
        return NULL;
    return codec_unpack(type->message, arena, data);
}

/* The new encoding is made from what chorad's decoder has read, so it has the meaning that the
 * services have validated. Auth requests are rare, and are always encoded again. */
struct bytes request_plain(enum request_kind kind, struct bytes request,
                           struct arena *arena)
{
    const struct request_type *type = request_type_of(kind);
    void *decoded;

    if (type->message != NULL && codec_is_plain(type->message, request))
        return request;
    decoded = request_unpack(type, request, arena);
    CHECK(decoded != NULL);
    return type->message != NULL ? codec_pack_plain(decoded, arena)
                                 : request_write_auth(kind, decoded, arena);
}
