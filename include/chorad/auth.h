/* Manages users, roles, permissions and tokens: identifies the user of a request and
 * authorizes it.
 *
 * Changes come from the Raft log, on the loop thread, and are deterministic: the same
 * requests leave the same bytes in the store and the same auth revision. Unless noted,
 * any thread may call the other functions; they hold a lock only briefly. The caller
 * passes the time.
 *
 * While auth is disabled, which is the default, every request is permitted. */
#ifndef CHORAD_AUTH_H
#define CHORAD_AUTH_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/store.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* User and role names are keys in the store, so LMDB's limit applies. */
#define AUTH_NAME_MAX 511

struct auth;

/* ---- token configuration ---- */

struct auth_tokens;

/* Parses --auth-token and reads the key files that it names. `options` is "simple",
 * "jwt,sign-method=M,pub-key=F,priv-key=F,ttl=D", or "" for no tokens. A `simple_ttl_s`
 * of 0 means 300. ERR_INVALID, ERR_IO, ERR_NOTFOUND; `msg` names the option. */
int auth_tokens_open(const char *options, uint64_t simple_ttl_s,
                     struct auth_tokens **out, struct errmsg *msg);
void auth_tokens_close(struct auth_tokens *tokens);

/* ---- the store ----------------------------------------------------------- */

/* Loads the auth buckets; a new store gets revision 1. Takes ownership of `tokens` on
 * success. With NULL tokens the result is only for auth_swap. `legacy_cost` is the
 * bcrypt cost for the cleartext passwords in logs written by etcd before 3.5. The store
 * must outlive the result. ERR_CORRUPT. */
int auth_open(struct store *store, struct auth_tokens *tokens,
              unsigned legacy_cost, struct auth **out, struct errmsg *msg);
void auth_close(struct auth *auth);
/* Takes over the state of `with`, which was loaded from a snapshot; `with` gets the old
 * users and roles. Simple tokens stay valid only if both have the same revision. Loop
 * thread only. */
void auth_swap(struct auth *auth, struct auth *with);

/* Returns the flag that auth_enabled reads, for callers that test it on every
 * request. */
const atomic_bool *auth_switch(const struct auth *auth);
bool auth_enabled(const struct auth *auth);
/* Returns the auth revision, which counts changes to users, roles and permissions. */
uint64_t auth_revision(const struct auth *auth);

/* ---- identifying users ---- */

/* An authenticated user, as of the auth revision `rev`; 0 means anonymous. The user may
 * have been deleted since. */
struct auth_who {
    uint64_t rev;
    size_t len;
    uint8_t name[AUTH_NAME_MAX];
};

/* For `rev`: the permission checks use the current state, whatever has changed. */
#define AUTH_ANY_REVISION UINT64_MAX

static inline struct bytes auth_name(const struct auth_who *who)
{
    return bytes_of(who->name, who->len);
}

/* Returns the named user at the current revision; anonymous if the name is too long. */
struct auth_who auth_who_named(const struct auth *auth, struct bytes name);

/* Returns a header's value without its optional "Bearer " prefix. Borrowed. */
struct bytes auth_bare_token(struct bytes value);

/* Finds the user that the token was issued to, and renews the TTL of a simple token.
 * ERR_AUTH_TOKEN. */
int auth_identify(struct auth *auth, struct bytes token, uint64_t mono_ns,
                  uint64_t wall_ns, struct auth_who *who);

/* Returns true if the token has the form of a simple one, but is unknown here. *index is
 * then the Raft entry that would have issued it. Renews the TTL of a known token. */
bool auth_token_missing(struct auth *auth, struct bytes token, uint64_t mono_ns,
                        uint64_t *index);
/* Returns true if the token is missing, and its entry is after `applied`. */
bool auth_token_pending(struct auth *auth, struct bytes token, uint64_t applied,
                        uint64_t mono_ns, uint64_t *index);

/* ---- permission checks ---- */

/* These return 0 if the access is permitted or auth is disabled. ERR_USER_EMPTY: the
 * user is anonymous; ERR_AUTH_OLD_REVISION: the user was identified before the last
 * change; ERR_PERMISSION_DENIED. */

/* Check access to the whole range. `end` is as in requests: empty for one key, "\0" for
 * all keys from `key` on. */
int auth_may_read(struct auth *auth, const struct auth_who *who,
                  struct bytes key, struct bytes end);
int auth_may_write(struct auth *auth, const struct auth_who *who,
                   struct bytes key, struct bytes end);

/* auth_ranges calls `visit` with each range that the user may read, or write. Ranges
 * are unordered and may overlap; an empty end means unbounded. While auth is disabled,
 * one range covers all keys. Errors as for auth_may_read, but a user without
 * permissions gets 0 and no visits. `visit` must not call into this module. */
typedef void (*auth_range_cb)(void *arg, struct bytes begin, struct bytes end);
int auth_ranges(struct auth *auth, const struct auth_who *who, bool write,
                auth_range_cb visit, void *arg);

/* Checks that the user has the root role; who->rev is ignored. Also returns
 * ERR_USER_NOT_FOUND. */
int auth_may_manage(struct auth *auth, const struct auth_who *who);

/* Returns ERR_USER_EMPTY if auth is enabled and the user is anonymous, otherwise 0. */
int auth_is_somebody(const struct auth *auth, const struct auth_who *who);

/* ---- withdrawals ---- */

/* Returns a counter of the changes that may take something from a caller, including
 * revocations (chorad/credentials.h). It is not replicated. */
const _Atomic uint64_t *auth_withdrawals(const struct auth *auth);

/* A caller that was identified when the counter was at `since`. */
struct auth_holder {
    struct bytes name;
    bool has_token; /* otherwise a certificate names the user */
    uint64_t since;
};

enum auth_loss {
    AUTH_LOST_NOTHING,
    AUTH_LOST_SOME, /* possibly a permission, so check them all */
    AUTH_LOST_USER, /* it is missing, or is not the user that got the token */
    AUTH_LOST_LOGIN /* it has been revoked */
};

/* Returns what the holder has lost since the counter was at `checked_at`. */
enum auth_loss auth_loss_since(struct auth *auth,
                               const struct auth_holder *holder,
                               uint64_t checked_at);

/* Returns the number of the user's latest revocation, or 0. */
uint64_t auth_revocation(struct auth *auth, struct bytes user);

/* ---- passwords ----------------------------------------------------------- */

/* bcrypt's cost: hashing or comparing a password takes 2^cost steps, so never do either
 * on the loop thread or a shard. */
#define AUTH_COST_MIN 4
#define AUTH_COST_MAX 31
#define AUTH_COST_DEFAULT 10
/* Appends the password's hash in the format of Go's bcrypt package.
 * ERR_PASSWORD_TOO_LONG: over 72 bytes; ERR_PASSWORD_ZERO: it contains a zero byte,
 * which libcrypt cannot accept. */
int auth_hash_password(struct bytes password, unsigned cost, struct buf *out);
bool auth_password_matches(struct bytes hash, struct bytes password);

/* Appends the user's password hash, and sets *rev to the auth revision at which it was
 * read. ERR_AUTH_NOT_ENABLED, ERR_AUTH_FAILED, ERR_NO_PASSWORD_USER. */
int auth_password_of(struct auth *auth, struct bytes name, struct buf *hash,
                     uint64_t *rev);
/* Returns whether the user exists, also while authentication is disabled. Any thread. */
bool auth_user_exists(struct auth *auth, struct bytes name);

/* ---- tokens: see chorad/token_rules.h ---- */

/* Returns true for JWT: the member that received the request signs the token. Simple
 * tokens are issued through the Raft log instead. */
bool auth_signs(const struct auth *auth);
/* Appends a signed token for a user that was authenticated at revision `rev`. Call it
 * on a worker. ERR_VERIFY_ONLY: there is no signing key. */
int auth_sign(const struct auth *auth, struct bytes name, uint64_t rev,
              uint64_t wall_ns, struct buf *out);

/* The length of a simple token's random prefix, which is proposed to the Raft log. */
#define AUTH_PREFIX_LEN 16
/* Generates a prefix and returns its length; 0 unless simple tokens are in use. */
size_t auth_new_prefix(const struct auth *auth, char out[AUTH_PREFIX_LEN]);

/* Returns how long a simple token stays valid without use; 0 for other token types. */
uint64_t auth_token_ttl_ns(const struct auth *auth);

/* Removes expired simple tokens. Call it periodically on the loop thread. */
void auth_expire_tokens(struct auth *auth, uint64_t mono_ns);

/* ---- changes from the Raft log: the loop thread only ---- */

/* A function that fails changes nothing. A change to users or roles, and auth_disable,
 * increment the auth revision. ERR_NAME_TOO_LONG: a new name exceeds AUTH_NAME_MAX,
 * although etcd would accept it. */

/* Enables auth, if it is disabled. ERR_ROOT_USER_MISSING, ERR_ROOT_ROLE_MISSING. */
int auth_enable(struct auth *auth);
/* Disables auth and invalidates all simple tokens. */
void auth_disable(struct auth *auth);
/* For restored data: raises the auth revision above that of the JWTs that were issued after the
 * backup. They would otherwise count as current, even if their users have been revoked. */
void auth_outdate_lost_tokens(struct auth *auth, uint64_t now_ms);

/* A SHA-256. */
struct auth_digest {
    uint8_t bytes[32];
};
struct auth_digest auth_digest_of(struct bytes text);

/* A date that lies further ahead than this shows that one of two clocks is wrong. */
#define AUTH_CLOCK_SKEW_NS (UINT64_C(5) * 1000000000)

struct auth_login {
    struct bytes name;
    struct bytes prefix;
    uint64_t index;
    /* The time since the login counts as idle, so that a member which applies an old
     * entry does not revive its token. Entries of etcd and older releases have no date. */
    bool is_dated;
    uint64_t age_ns;
    /* If not empty, the digest of the prefix, which may then be missing itself. */
    struct bytes prefix_digest;
};

/* Issues a simple token made of the prefix and the index, and appends it to `token`. With
 * JWT it only checks the user; see auth_sign. ERR_AUTH_NOT_ENABLED, ERR_AUTH_FAILED. */
int auth_assign(struct auth *auth, const struct auth_login *login,
                uint64_t mono_ns, struct buf *token);

/* A password in a request: the base64 of its hash, or cleartext in old logs. */
struct auth_password {
    struct bytes clear;
    struct bytes hashed;
};

/* Adds a user. ERR_USER_EMPTY, ERR_USER_EXISTS; ERR_NO_PASSWORD_USER: the hash is not
 * base64. */
int auth_user_add(struct auth *auth, struct bytes name, bool no_password,
                  struct auth_password password);
/* Both remove the user's simple tokens. A JWT cannot be removed: it then fails
 * the checks that compare the auth revision, which auth_may_manage does not.
 * ERR_USER_NOT_FOUND; ERR_AUTH_MGMT for deleting root while auth is enabled. */
int auth_user_delete(struct auth *auth, struct bytes name);
int auth_user_set_password(struct auth *auth, struct bytes name,
                           struct auth_password password);
/* Grants a role, unless the user already has it. ERR_USER_NOT_FOUND;
 * ERR_ROLE_NOT_FOUND, except for the root role, which need not exist. */
int auth_user_grant(struct auth *auth, struct bytes name, struct bytes role);
/* Revokes a role. ERR_USER_NOT_FOUND, ERR_ROLE_NOT_GRANTED, ERR_AUTH_MGMT. */
int auth_user_revoke(struct auth *auth, struct bytes name, struct bytes role);

/* Adds a role. ERR_ROLE_EMPTY, ERR_ROLE_EXISTS. */
int auth_role_add(struct auth *auth, struct bytes name);
/* Deletes a role and revokes it from all users. ERR_ROLE_NOT_FOUND, ERR_AUTH_MGMT. */
int auth_role_delete(struct auth *auth, struct bytes name);

/* authpb.Permission. */
enum auth_permission_type { AUTH_READ = 0, AUTH_WRITE = 1, AUTH_READWRITE = 2 };
struct auth_permission {
    int32_t type; /* a newer cluster may use types that are unknown here */
    struct bytes key;
    struct bytes end;
};
/* ERR_AUTH_MGMT: the key is empty, or the end is not after it. Pure. */
int auth_check_permission(struct auth_permission permission);
/* Grants a permission to a role. Errors as for auth_check_permission; ERR_ROLE_NOT_FOUND. */
int auth_role_grant(struct auth *auth, struct bytes name,
                    struct auth_permission permission);
/* Revokes a role's permission. ERR_ROLE_NOT_FOUND, ERR_PERMISSION_NOT_GRANTED. */
int auth_role_revoke(struct auth *auth, struct bytes name, struct bytes key,
                     struct bytes end);

/* ---- queries ---- */

typedef void (*auth_name_cb)(void *arg, struct bytes name);

/* Visits the roles whose names have the prefix, in name order. Any thread; `visit` must not
 * call into this module. The other queries are for the loop thread only. */
void auth_roles_with_prefix(struct auth *auth, const char *prefix,
                            auth_name_cb visit, void *arg);

/* Visit all users, or all roles, in name order. */
void auth_users(const struct auth *auth, auth_name_cb visit, void *arg);
void auth_roles(const struct auth *auth, auth_name_cb visit, void *arg);
/* Visits the user's roles. ERR_USER_NOT_FOUND. */
int auth_user_roles(const struct auth *auth, struct bytes name,
                    auth_name_cb visit, void *arg);
bool auth_user_has(const struct auth *auth, struct bytes name,
                   struct bytes role);
/* A peer certificate is revoked while a role has this prefix and then its common name.
 * Roles are replicated, only root can change them, and every release can store them. */
#define AUTH_REVOKED_PEER_PREFIX "revoked-peer:"
bool auth_peer_is_revoked(const struct auth *auth, const char *common_name);
/* Visits the role's permissions in stored order. For the root role it reports read and
 * write access to all keys. ERR_ROLE_NOT_FOUND. */
int auth_role_permissions(
    const struct auth *auth, struct bytes name,
    void (*visit)(void *arg, const struct auth_permission *permission),
    void *arg);

#endif
