/* Defines the in-memory state of the auth module.
 *
 * Users and roles are immutable: a change replaces the object. Only the loop thread
 * changes anything, with the write lock held. Other threads read under the read lock;
 * the loop thread may read without it. */
#ifndef CHORAD_AUTH_INTERNAL_H
#define CHORAD_AUTH_INTERNAL_H

#include "chorad/auth.h"
#include "intervals.h"
#include <pthread.h>

/* The first member of both struct user and struct role. */
struct named {
    struct bytes name;
    struct arena arena; /* owns all memory that the user or role points to */
};

/* Sorted by name. */
struct named_list {
    struct named **items;
    size_t n;
    size_t cap;
};

/* The union of the permissions of a user's roles. Borrows the keys from the roles. */
struct perms {
    struct intervals read;
    struct intervals write;
};

/* Values of the counter of withdrawals; 0 for what happened before the startup. */
struct user_stamps {
    uint64_t created_at;
    uint64_t narrowed_at;
    uint64_t revoked_at;
};

/* authpb.User (proto/auth.proto). */
struct user {
    struct named named;
    struct bytes password; /* the bcrypt text; may be empty */
    struct bytes *roles;   /* sorted */
    size_t n_roles;
    bool has_options; /* as stored: users of old versions have none */
    bool no_password;
    struct user_stamps stamps; /* change in place, under the write lock */
    /* Built by the first permission check, and dropped when one of the roles
     * changes. */
    _Atomic(struct perms *) perms;
};

/* authpb.Role. */
struct role {
    struct named named;
    struct auth_permission *perms; /* a zero byte follows each key */
    size_t n_perms;
};

struct auth {
    struct store *store;
    struct auth_tokens *tokens;
    unsigned legacy_cost;
    atomic_bool enabled;
    _Atomic uint64_t revision;
    _Atomic uint64_t withdrawals;
    struct auth_notes *notes;
    pthread_rwlock_t lock; /* guards what follows */
    uint64_t narrowed_at;  /* as in struct user_stamps, for all users */
    struct named_list users;
    struct named_list roles;
};

/* ---- notes.c ---- */

struct auth_notes *auth_notes_new(void);
void auth_notes_free(struct auth_notes *notes);
/* Call these without the lock: after adding one role, after replacing all, and for a request to
 * delete a role that does not exist. */
void auth_notes_see_role(struct auth *auth, struct bytes role);
void auth_notes_see_all_roles(struct auth *auth,
                              const struct named_list *before);
void auth_notes_see_waiver(struct auth *auth, struct bytes name);

/* ---- named.c ---- */

/* Returns the index at which the name is, or would be inserted. */
size_t named_place(const struct named_list *list, struct bytes name,
                   bool *there);
/* Returns the user or role with that name, or NULL. */
void *named_find(const struct named_list *list, struct bytes name);
void named_insert(struct named_list *list, size_t at, struct named *item);
void named_remove(struct named_list *list, size_t at);
void named_list_close(struct named_list *list, void (*drop)(void *item));

static inline bool is_same_name(struct bytes a, struct bytes b)
{
    return bytes_cmp(a, b) == 0;
}

/* ---- record.c: the stored format; pure ---- */

/* Copies `b` to the arena and appends a zero byte; see struct role. */
struct bytes record_copy(struct arena *arena, struct bytes b);

void record_put_user(struct buf *out, const struct user *user);
void record_put_role(struct buf *out, const struct role *role);
/* Decode a record. Return NULL if it is damaged, or if its name differs from `key`. */
struct user *record_get_user(struct bytes key, struct bytes value);
struct role *record_get_role(struct bytes key, struct bytes value);

struct user *user_new(struct bytes name);
struct role *role_new(struct bytes name);
void user_free(void *user);
void role_free(void *role);

/* ---- perms.c ---- */

bool user_has_role(const struct user *user, struct bytes role);
bool user_is_root(const struct user *user);
void perms_free(struct perms *perms);
/* Drops the cached permissions of all users that have the role. Needs the write
 * lock. */
void perms_forget(struct auth *auth, struct bytes role);

/* ---- users.c ---- */

/* Revokes the role from all users. Needs the write lock. */
void users_drop_role(struct auth *auth, struct bytes role);

/* ---- withdrawal.c: all need the write lock ---- */

/* Increments the counter of withdrawals, and returns its new value. */
uint64_t auth_count_withdrawal(struct auth *auth);
/* Record that all users, or those with the role, may have lost a permission. */
void auth_narrow_all(struct auth *auth);
void auth_narrow_role(struct auth *auth, struct bytes role);
/* Records the revocation that the role is, if any. */
void auth_note_new_role(struct auth *auth, struct bytes role);
/* Sets the stamps of users that a snapshot has brought in place of `before`. */
void auth_carry_stamps(struct auth *auth, const struct auth *before);

/* ---- store.c ---- */

/* Returns "root", the name of both the root user and the root role. */
struct bytes auth_root(void);
void auth_lock_read(struct auth *auth);
void auth_lock_write(struct auth *auth);
void auth_unlock(struct auth *auth);
/* Increments and stores the auth revision. Needs the write lock. */
void auth_bump(struct auth *auth);

#endif
