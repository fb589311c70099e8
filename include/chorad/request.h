/* Decodes requests without copying, validates them, computes their cost and
 * required permissions, and encodes them for the Raft log. Pure: any thread uses
 * it before proposing or reading, and the loop again when it applies an
 * entry. */
#ifndef CHORAD_REQUEST_H
#define CHORAD_REQUEST_H

#include "chorad/auth.h"
#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/base/pb.h"
#include "chorad/codec.h"
#include "chorad/lease.h"
#include "chorad/raft.h"
#include "rpc.pb-c.h"

#include <stdbool.h>
#include <stdint.h>

/* ---- proposing ---- */

/* Kinds of proposals: field numbers of InternalRaftRequest
 * (proto/raft_internal.proto). */
enum request_kind {
    REQUEST_PUT = 4,
    REQUEST_DELETE_RANGE = 5,
    REQUEST_TXN = 6,
    REQUEST_COMPACTION = 7,
    REQUEST_LEASE_GRANT = 8,
    REQUEST_LEASE_REVOKE = 9,
    REQUEST_ALARM = 10,
    REQUEST_LEASE_CHECKPOINT = 11,
    REQUEST_AUTH_ENABLE = 1000,
    REQUEST_AUTH_DISABLE = 1011,
    REQUEST_AUTHENTICATE = 1012,
    REQUEST_AUTH_STATUS = 1013,
    REQUEST_USER_ADD = 1100,
    REQUEST_USER_DELETE = 1101,
    REQUEST_USER_GET = 1102,
    REQUEST_USER_CHANGE_PASSWORD = 1103,
    REQUEST_USER_GRANT_ROLE = 1104,
    REQUEST_USER_REVOKE_ROLE = 1105,
    REQUEST_USER_LIST = 1106,
    REQUEST_ROLE_LIST = 1107,
    REQUEST_ROLE_ADD = 1200,
    REQUEST_ROLE_DELETE = 1201,
    REQUEST_ROLE_GET = 1202,
    REQUEST_ROLE_GRANT_PERMISSION = 1203,
    REQUEST_ROLE_REVOKE_PERMISSION = 1204,
    REQUEST_CLUSTER_VERSION = 1300,
    REQUEST_MEMBER_ATTR = 1301,
    REQUEST_DOWNGRADE_INFO = 1302,
    /* Used by etcd's own tests; changes nothing. */
    REQUEST_DOWNGRADE_TEST = 9900,
};

/* The header of a proposal: its id and, while auth is enabled, its user and the auth
 * revision at which the user was identified. */
struct request_stamp {
    uint64_t id;
    struct bytes user;
    uint64_t auth_rev;
};

/* Returns the plain encoding (chorad/codec.h) of a client's request, which request_unpack must
 * accept. Only that form may be proposed, because etcd's releases read other encodings
 * differently: some take an explicit empty range_end for "all later keys", and crash on a field
 * with another wire type. The result is `request` itself if possible, or else in the arena. */
struct bytes request_plain(enum request_kind kind, struct bytes request,
                           struct arena *arena);

/* Returns an InternalRaftRequest with the stamp as its header, followed by the
 * request's bytes. The caller owns the one reference. */
struct shared *request_wrap(const struct request_stamp *stamp,
                            enum request_kind kind, struct bytes request);
/* Returns the size of request_wrap's result for a request of `len` bytes. */
size_t request_wrapped_size(const struct request_stamp *stamp,
                            enum request_kind kind, size_t len);

/* Returns the id of the request in a normal entry; 0 if it has none or is malformed. */
uint64_t request_id_of(const struct raft_entry *entry);

/* The field number that indicates a possible v2 API request. */
#define REQUEST_V2 2

/* Finds the request in an entry: its field number and encoded bytes. found->number is
 * REQUEST_V2 for the v2 API, and 0 if there is no request. ERR_MALFORMED. */
int request_find(const struct raft_entry *entry, struct pb_field *found);
/* Reads the user and the auth revision from the entry's header. */
void request_find_who(const struct raft_entry *entry, struct auth_who *who);

/* The member whose attributes an entry sets. */
struct request_publisher {
    uint64_t id; /* 0: the entry sets none */
    struct bytes
        record; /* its JSON, borrowed; etcd and releases up to 0.4.0 omit it */
};
struct request_publisher request_publisher_of(const struct raft_entry *entry);

/* ---- decoding without copying (pure) ------------------------------------- */

/* Decode a request; its byte fields point into `data`. ERR_MALFORMED. The Raft log may
 * contain only requests that these decoders accept. */
int request_read_put(struct bytes data, Etcdserverpb__PutRequest *out);
int request_read_range(struct bytes data, Etcdserverpb__RangeRequest *out);

/* Any request of the Auth service. Fields that its type lacks are zero. */
struct request_auth {
    struct bytes name; /* the user or role that the request refers to */
    struct bytes password;
    struct bytes hashed;
    struct bytes role;
    struct bytes token;
    uint64_t login_wall_ns;     /* 0: the entry has none */
    struct bytes prefix_digest; /* a hashed login has it instead of `token` */
    bool no_password;
    bool has_permission;
    struct auth_permission permission;
};
/* The fields that chorad adds to InternalAuthenticateRequest. */
#define REQUEST_FIELD_LOGIN_TIME 1000
#define REQUEST_FIELD_HASHED_NAME 1001
#define REQUEST_FIELD_PREFIX_DIGEST 1002
/* The kind of a client's AuthenticateRequest, which is proposed as another message. */
#define REQUEST_ASKED_TO_AUTHENTICATE 0
/* Decodes an Auth request. `kind` is an enum request_kind or the value above.
 * ERR_MALFORMED; ERR_INVALID: a string is not UTF-8. */
int request_read_auth(uint32_t kind, struct bytes data,
                      struct request_auth *out);
/* Returns the plain encoding of the fields that this kind of Auth request has in etcd, in the
 * arena. */
struct bytes request_write_auth(enum request_kind kind,
                                const struct request_auth *req,
                                struct arena *arena);

/* ---- request types in the Raft log (pure) ---- */

struct request_type {
    uint32_t kind;    /* enum request_kind */
    const char *name; /* the label in etcd's metrics */
    /* NULL: a request of the Auth service, see struct request_auth. */
    const ProtobufCMessageDescriptor *message;
};

#define REQUEST_TYPES 29
extern const struct request_type request_types[REQUEST_TYPES];

/* Returns the type with that field number in InternalRaftRequest; NULL if unknown. */
const struct request_type *request_type_of(uint32_t number);
/* Decodes a request into the arena, as a message of its type or a struct request_auth.
 * The result may point into `data`. Returns NULL if it is malformed. */
void *request_unpack(const struct request_type *type, struct bytes data,
                     struct arena *arena);

/* Validates a normal entry in another member's proposal or append.
 * ERR_MALFORMED, ERR_NAME_TOO_LONG, ERR_NOT_CAPABLE: applying it would stop the
 * member, and again at each restart. Empty entries pass, as do unknown request
 * types and the v2 requests that change nothing. Decodes into `scratch`, which
 * the caller resets. */
int request_check_entry(const struct raft_entry *entry, struct arena *scratch);

/* ---- checks before anything is proposed or read (pure) ------------------- */

int request_check_range(const Etcdserverpb__RangeRequest *req);
int request_check_put(const Etcdserverpb__PutRequest *req);
int request_check_delete(const Etcdserverpb__DeleteRangeRequest *req);
/* Checks the number of operations, keys that are written twice, and each operation.
 * `arena` is scratch memory. */
int request_check_txn(const Etcdserverpb__TxnRequest *req, uint32_t max_ops,
                      struct arena *arena);

/* Returns whether both branches have only ranges; a nested transaction counts as a
 * write. */
bool request_txn_is_readonly(const Etcdserverpb__TxnRequest *req);
/* Returns whether both branches have only serializable ranges. */
bool request_txn_is_serializable(const Etcdserverpb__TxnRequest *req);

/* Return the bytes that a request is charged against the quota, 0 if none: 256 per put
 * plus key and value, and 64 per lease (source: etcd's quota). */
uint64_t request_put_cost(const Etcdserverpb__PutRequest *req);
uint64_t request_txn_cost(const Etcdserverpb__TxnRequest *req);
#define REQUEST_LEASE_COST 64

/* ---- permission checks: any thread, but with a lessor only the loop ---- */

/* These return 0 while auth is disabled. Errors as for auth_may_read. */

int request_permit_put(struct auth *auth, const struct lessor *lessor,
                       const struct auth_who *who,
                       const Etcdserverpb__PutRequest *req);
int request_permit_delete(struct auth *auth, const struct auth_who *who,
                          const Etcdserverpb__DeleteRangeRequest *req);
/* Checks all compares, and all operations of both branches. If `lessor` is
 * NULL, the keys of a put's lease are not checked. */
int request_permit_txn(struct auth *auth, const struct lessor *lessor,
                       const struct auth_who *who,
                       const Etcdserverpb__TxnRequest *req);
/* Checks access to all keys of a lease. Root always passes, as does an unknown
 * lease. */
int request_permit_lease(struct auth *auth, const struct lessor *lessor,
                         const struct auth_who *who, int64_t id, bool write);
/* Checks a result of request_unpack that needs permission for its keys or for those of a lease.
 * Other kinds pass, also if they need the root role. */
int request_permit(struct auth *auth, const struct lessor *lessor,
                   const struct auth_who *who, uint32_t kind, const void *req);

#endif
