/* Decodes requests without copying, validates them, computes their cost and
 * required permissions, and wraps them for the Raft log. Pure: any thread uses
 * it before proposing or reading, and the loop again when it applies an
 * entry. */
#ifndef CHORAD_REQUEST_H
#define CHORAD_REQUEST_H

#include "chorad/auth.h"
#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/base/pb.h"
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
    REQUEST_DOWNGRADE_TEST = 9900, /* of etcd's own tests: changes nothing */
};

/* What a request is marked with: its id, and while auth is on who it comes
 * from, as of which revision of auth. */
struct request_stamp {
    uint64_t id;
    struct bytes user;
    uint64_t auth_rev;
};

/* An InternalRaftRequest around the request as it was received: header with
 * the stamp, then the bytes. The caller owns the one reference. */
struct shared *request_wrap(const struct request_stamp *stamp,
                            enum request_kind kind, struct bytes request);
/* How long that would be. */
size_t request_wrapped_size(const struct request_stamp *stamp,
                            enum request_kind kind, size_t len);

/* The id of the request inside a normal entry; 0 if there is none or it
 * doesn't decode. */
uint64_t request_id_of(const struct raft_entry *entry);

/* Where a request may be one of the old API. */
#define REQUEST_V2 2

/* The one request inside, and its encoded bytes, or REQUEST_V2; number 0:
 * there is none. ERR_MALFORMED. */
int request_find(const struct raft_entry *entry, struct pb_field *found);
/* Who the request comes from, by its stamp. */
void request_find_who(const struct raft_entry *entry, struct auth_who *who);

/* A field that isn't there is NULL; comparing takes an address always. */
static inline struct bytes request_bytes(ProtobufCBinaryData data)
{
    return bytes_of(data.data != NULL ? data.data : (const uint8_t *)"",
                    data.len);
}

/* ---- decoding without copying (pure) ------------------------------------- */

/* The bytes of what is read lie in `data`. ERR_MALFORMED. What these take, and
 * nothing else, may stand in the log as such a request. */
int request_read_put(struct bytes data, Etcdserverpb__PutRequest *out);
int request_read_range(struct bytes data, Etcdserverpb__RangeRequest *out);

/* A request of the Auth service: those of its fields that it has. */
struct request_auth {
    struct bytes name; /* of the user or role it is about */
    struct bytes password;
    struct bytes hashed;
    struct bytes role;
    struct bytes token;
    bool no_password;
    bool has_permission;
    struct auth_permission permission;
};
/* `kind`: enum request_kind, or what a client asks for a token with, which goes
 * into the log as another message. ERR_MALFORMED, or ERR_INVALID for a string
 * that isn't UTF-8. */
#define REQUEST_ASKED_TO_AUTHENTICATE 0
int request_read_auth(uint32_t kind, struct bytes data,
                      struct request_auth *out);

/* ---- what the log may hold (pure) ---------------------------------------- */

struct request_type {
    uint32_t kind;    /* enum request_kind */
    const char *name; /* as etcd's metrics have it */
    /* NULL: a request of the Auth service, see struct request_auth. */
    const ProtobufCMessageDescriptor *message;
};

#define REQUEST_TYPES 29
extern const struct request_type request_types[REQUEST_TYPES];

/* The type with that number in an InternalRaftRequest; NULL: not known here. */
const struct request_type *request_type_of(uint32_t number);
/* The request as a message of its type or a struct request_auth, in the arena,
 * borrowing from `data`. NULL for bytes that no client's request can be. */
void *request_unpack(const struct request_type *type, struct bytes data,
                     struct arena *arena);

/* May another member have this normal entry put into the log? ERR_MALFORMED,
 * ERR_NAME_TOO_LONG, ERR_NOT_CAPABLE: apply_entry would end every member with
 * it, now and at each start. Empty entries pass, and so do requests of etcd's
 * old API and of kinds that aren't known here, which change nothing. What is
 * decoded lies in `scratch`, which is the caller's to reset. */
int request_check_entry(const struct raft_entry *entry, struct arena *scratch);

/* ---- checks before anything is proposed or read (pure) ------------------- */

int request_check_range(const Etcdserverpb__RangeRequest *req);
int request_check_put(const Etcdserverpb__PutRequest *req);
int request_check_delete(const Etcdserverpb__DeleteRangeRequest *req);
/* Operations, duplicates and every operation's own check. `arena` is for
 * scratch. */
int request_check_txn(const Etcdserverpb__TxnRequest *req, uint32_t max_ops,
                      struct arena *arena);

/* No plain write anywhere, nested transactions count as writes. */
bool request_txn_is_readonly(const Etcdserverpb__TxnRequest *req);
bool request_txn_is_serializable(const Etcdserverpb__TxnRequest *req);

/* Bytes a request is held to cost against the quota; 0: nothing (source:
 * etcd's quota: 256 a put besides key and value, 64 a lease). */
uint64_t request_put_cost(const Etcdserverpb__PutRequest *req);
uint64_t request_txn_cost(const Etcdserverpb__TxnRequest *req);
#define REQUEST_LEASE_COST 64

/* ---- what auth permits: any thread; with a lessor the loop alone ---- */

/* 0 while auth is off; errors as those of auth_may_read. */

int request_permit_put(struct auth *auth, const struct lessor *lessor,
                       const struct auth_who *who,
                       const Etcdserverpb__PutRequest *req);
int request_permit_delete(struct auth *auth, const struct auth_who *who,
                          const Etcdserverpb__DeleteRangeRequest *req);
/* All compares, and all operations of both branches. `lessor` may be NULL for
 * a read-only one. */
int request_permit_txn(struct auth *auth, const struct lessor *lessor,
                       const struct auth_who *who,
                       const Etcdserverpb__TxnRequest *req);
/* All keys of a lease; root passes, and so does a lease that isn't there. */
int request_permit_lease(struct auth *auth, const struct lessor *lessor,
                         const struct auth_who *who, int64_t id, bool write);

#endif
