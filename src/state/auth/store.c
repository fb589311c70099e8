/* Loads the auth state at startup, enables and disables authentication, and
 * keeps the auth revision. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/metrics.h"
#include "tokens.h"
#include <stdlib.h>
#include <string.h>

static const char key_enabled[] = "authEnabled";
static const char key_revision[] = "authRevision";

static struct bytes text_key(const char *s)
{
    return bytes_of(s, strlen(s));
}

struct bytes auth_root(void)
{
    return text_key("root");
}

void auth_lock_read(struct auth *auth)
{
    CHECK(pthread_rwlock_rdlock(&auth->lock) == 0);
}

void auth_lock_write(struct auth *auth)
{
    CHECK(pthread_rwlock_wrlock(&auth->lock) == 0);
}

void auth_unlock(struct auth *auth)
{
    CHECK(pthread_rwlock_unlock(&auth->lock) == 0);
}

const atomic_bool *auth_switch(const struct auth *auth)
{
    return &auth->enabled;
}

/* A relaxed load suffices. The loop thread both changes the flag and authorizes
 * writes. A read request that races with the change counts as having arrived
 * before it. */
bool auth_enabled(const struct auth *auth)
{
    return atomic_load_explicit(&auth->enabled, memory_order_relaxed);
}

uint64_t auth_revision(const struct auth *auth)
{
    return atomic_load(&auth->revision);
}

/* Users identified at an older revision must be identified again; see auth_may_read. */
static void raise_auth_revision(struct auth *auth, uint64_t by)
{
    uint64_t rev = auth_revision(auth) + by;
    uint8_t value[8];

    be_put_u64(value, rev);
    store_put(auth->store, STORE_AUTH, text_key(key_revision),
              bytes_of(value, sizeof(value)));
    atomic_store(&auth->revision, rev);
}

void auth_bump(struct auth *auth)
{
    raise_auth_revision(auth, 1);
}

/* The time in milliseconds exceeds any revision of the lost changes, even one that an earlier
 * restore of the same backup has set. */
void auth_outdate_lost_tokens(struct auth *auth, uint64_t now_ms)
{
    auth_lock_write(auth);
    raise_auth_revision(
        auth, now_ms > auth_revision(auth) ? now_ms - auth_revision(auth) : 1);
    auth_unlock(auth);
}

/* ---- startup ---- */

/* Loads one record of the auth bucket. Unknown keys, which a newer version may
 * add, are ignored. */
static int load_setting(void *arg, struct bytes key, struct bytes value)
{
    struct auth *auth = arg;

    if (bytes_cmp(key, text_key(key_enabled)) == 0) {
        if (value.len != 1)
            return ERR_CORRUPT;
        atomic_store(&auth->enabled, value.data[0] == 1);
    } else if (bytes_cmp(key, text_key(key_revision)) == 0) {
        if (value.len != 8)
            return ERR_CORRUPT;
        atomic_store(&auth->revision, be_get_u64(value.data));
    }
    return 0;
}

/* Records arrive in key order, so appending keeps the list sorted. */
static int load_user(void *arg, struct bytes key, struct bytes value)
{
    struct auth *auth = arg;
    struct user *user = record_get_user(key, value);

    if (user == NULL)
        return ERR_CORRUPT;
    named_insert(&auth->users, auth->users.n, &user->named);
    return 0;
}

static int load_role(void *arg, struct bytes key, struct bytes value)
{
    struct auth *auth = arg;
    struct role *role = record_get_role(key, value);

    if (role == NULL)
        return ERR_CORRUPT;
    named_insert(&auth->roles, auth->roles.n, &role->named);
    return 0;
}

static int load_auth(struct auth *auth, struct errmsg *msg)
{
    static const struct {
        enum store_bucket bucket;
        int (*visit)(void *arg, struct bytes key, struct bytes value);
    } buckets[] = {{STORE_AUTH, load_setting},
                   {STORE_AUTH_USERS, load_user},
                   {STORE_AUTH_ROLES, load_role}};

    for (size_t i = 0; i < sizeof(buckets) / sizeof(buckets[0]); i++) {
        int err =
            store_load(auth->store, buckets[i].bucket, buckets[i].visit, auth);

        if (err < 0)
            return err_set(msg, err, "reading the bucket %s: %s",
                           store_bucket_name(buckets[i].bucket), err_text(err));
    }
    return 0;
}

static double read_metric_revision(void *arg)
{
    return (double)auth_revision(arg);
}

int auth_open(struct store *store, struct auth_tokens *tokens,
              unsigned legacy_cost, struct auth **out, struct errmsg *msg)
{
    struct auth *auth = mem_zalloc(sizeof(*auth));
    int err;

    auth->store = store;
    auth->legacy_cost = legacy_cost;
    auth->notes = auth_notes_new();
    CHECK(pthread_rwlock_init(&auth->lock, NULL) == 0);
    err = load_auth(auth, msg);
    if (err < 0) {
        auth_close(auth);
        return err;
    }
    *out = auth;
    if (tokens == NULL)
        return 0;
    /* A new store starts at auth revision 1, because revision 0 marks an
     * anonymous user. If `tokens` is NULL, auth_swap does this instead. */
    if (auth_revision(auth) == 0)
        auth_bump(auth);
    auth->tokens = tokens;
    metric_read(METRIC_GAUGE, "etcd_debugging_auth_revision",
                "The current revision of auth store.", NULL, 0,
                (struct metric_source){read_metric_revision, auth});
    return 0;
}

void auth_close(struct auth *auth)
{
    if (auth == NULL)
        return;
    metric_forget(auth);
    named_list_close(&auth->users, user_free);
    named_list_close(&auth->roles, role_free);
    auth_tokens_close(auth->tokens);
    auth_notes_free(auth->notes);
    pthread_rwlock_destroy(&auth->lock);
    free(auth);
}

static void swap_lists(struct named_list *a, struct named_list *b)
{
    struct named_list list = *a;

    *a = *b;
    *b = list;
}

/* Snapshots do not contain simple tokens. This member's tokens stay valid
 * unless the auth revision differs: a change may have revoked some, and those
 * must not be accepted at the new revision. Users and roles are swapped
 * together, because the users' cached permissions point into the roles. */
void auth_swap(struct auth *auth, struct auth *with)
{
    if (auth_revision(auth) != auth_revision(with))
        tokens_forget_all(auth->tokens);
    auth_lock_write(auth);
    swap_lists(&auth->users, &with->users);
    swap_lists(&auth->roles, &with->roles);
    atomic_store(&auth->revision, auth_revision(with));
    atomic_store(&auth->enabled, auth_enabled(with));
    auth_carry_stamps(auth, with);
    if (auth_revision(auth) == 0)
        auth_bump(auth);
    auth_unlock(auth);
    auth_notes_see_all_roles(auth, &with->roles);
}

/* ---- enabling and disabling ---- */

/* As in etcd, this record does not exist until auth is first enabled. */
static void store_enabled(struct auth *auth, uint8_t value)
{
    store_put(auth->store, STORE_AUTH, text_key(key_enabled),
              bytes_of(&value, sizeof(value)));
}

int auth_enable(struct auth *auth)
{
    const struct user *root = named_find(&auth->users, auth_root());

    if (auth_enabled(auth)) {
        log_info("authentication is already enabled");
        return 0;
    }
    /* Require the root user with the root role, so that at least one user can
     * manage auth and disable it again. */
    if (root == NULL)
        return ERR_ROOT_USER_MISSING;
    if (!user_is_root(root))
        return ERR_ROOT_ROLE_MISSING;
    auth_lock_write(auth);
    store_enabled(auth, 1);
    atomic_store(&auth->enabled, true);
    auth_narrow_all(auth);
    auth_unlock(auth);
    log_info("enabled authentication");
    return 0;
}

/* Also increments the auth revision, so that JWTs issued so far fail the
 * revision checks if auth is enabled again. */
void auth_disable(struct auth *auth)
{
    if (!auth_enabled(auth))
        return;
    auth_lock_write(auth);
    store_enabled(auth, 0);
    auth_bump(auth);
    atomic_store(&auth->enabled, false);
    /* Under the lock, so that no list has these tokens with the new revision. */
    tokens_forget_all(auth->tokens);
    auth_unlock(auth);
    log_info("disabled authentication");
}
