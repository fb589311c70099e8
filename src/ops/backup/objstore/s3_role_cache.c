/* Shares a role's credentials between all stores of the process, and renews them.
 *
 * The first request that finds a renewal due performs it, without holding the lock.
 * Meanwhile, other stores use the old credentials if those are valid, and otherwise wait.
 * The cache has one entry, because the stores of a process have the same settings. */
#include "s3.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <pthread.h>
#include <stdlib.h>

/* Credentials are renewed this long before they expire, or after half of their lifetime
 * if that is later. */
#define RENEW_MARGIN_MS 600000
#define RENEW_RETRY_MS 30000
/* Fetched credentials are not renewed for at least this long, unless S3 reports
 * that they have expired. A wrong clock on this host can make new credentials
 * seem expired. */
#define KEEP_MIN_MS 1000
#define KEEP_MAX_MS (12 * 3600000)

/* The times are from boot_ms, so setting the clock does not affect them. */
static struct {
    pthread_mutex_t lock;
    char *role_id; /* NULL while the cache is empty */
    struct s3_credentials credentials;
    int64_t attempted_ms;
    int64_t renew_ms;
    int64_t expiry_ms;
    bool fetching;
} cache = {.lock = PTHREAD_MUTEX_INITIALIZER};

static int64_t boot_ms(void)
{
    return (int64_t)(clock_boot_ns() / NS_PER_MS);
}

static int64_t lesser(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* The caller holds the lock. Returns false, and leaves `out` empty, if the
 * cache has no valid credentials for the role. */
static bool copy_cached(const char *role_id, struct s3_credentials *out)
{
    const struct s3_credentials *cached = &cache.credentials;

    s3_credentials_close(out);
    if (cache.role_id == NULL || strcmp(cache.role_id, role_id) != 0 ||
        boot_ms() >= cache.expiry_ms)
        return false;
    *out = (struct s3_credentials){mem_strdup(cached->key_id),
                                   mem_strdup(cached->secret),
                                   s3_setting(cached->token, NULL, NULL)};
    return true;
}

/* The caller holds the lock. Takes ownership of the contents of `fetched`. */
static void cache_credentials(const char *role_id,
                              struct s3_credentials *fetched,
                              int64_t wall_expiry_ms)
{
    int64_t lifetime_ms = lesser(
        wall_expiry_ms - (int64_t)(clock_wall_ns() / NS_PER_MS), KEEP_MAX_MS);

    if (lifetime_ms < 2 * KEEP_MIN_MS)
        lifetime_ms = 2 * KEEP_MIN_MS;
    free(cache.role_id);
    cache.role_id = mem_strdup(role_id);
    s3_credentials_close(&cache.credentials);
    cache.credentials = *fetched;
    *fetched = (struct s3_credentials){0};
    cache.expiry_ms = boot_ms() + lifetime_ms;
    cache.renew_ms = cache.expiry_ms - lesser(lifetime_ms / 2, RENEW_MARGIN_MS);
}

/* The caller has set `cache.fetching`. */
static int renew_cached(struct objstore *store, const char *role_id,
                        bool best_effort, struct s3_credentials *out,
                        struct errmsg *msg)
{
    struct s3_credentials fetched = {0};
    struct errmsg cause = {""};
    int64_t expiry_ms = 0;
    int err = s3_role_fetch(store, best_effort, &fetched, &expiry_ms, &cause);
    int64_t now_ms = boot_ms();
    int64_t left_ms;
    bool valid;

    (void)pthread_mutex_lock(&cache.lock);
    cache.fetching = false;
    cache.attempted_ms = now_ms;
    /* AWS accepts an instance's expired credentials while the metadata service
     * cannot deliver new ones. They therefore stay in use until S3 reports them
     * as expired. */
    if (err < 0 && err != ERR_CANCELED && cache.expiry_ms != 0 &&
        cache.expiry_ms < now_ms + 2 * RENEW_RETRY_MS &&
        store->s3->config.role.kind == S3_ROLE_INSTANCE)
        cache.expiry_ms = now_ms + 2 * RENEW_RETRY_MS;
    left_ms = cache.expiry_ms - now_ms;
    if (err == 0)
        cache_credentials(role_id, &fetched, expiry_ms);
    else if (err != ERR_CANCELED)
        cache.renew_ms = now_ms + lesser(left_ms / 2, RENEW_RETRY_MS);
    valid = copy_cached(role_id, out);
    (void)pthread_mutex_unlock(&cache.lock);
    s3_credentials_close(&fetched);
    if (!valid || err == ERR_CANCELED)
        return err_set(msg, err < 0 ? err : ERR_AGAIN, "%s", cause.text);
    if (err < 0)
        log_warn("failed to renew the S3 credentials; using the current ones",
                 LOG_STR("error", cause.text),
                 LOG_NS("valid-for", left_ms * (int64_t)NS_PER_MS));
    return 0;
}

static int acquire_cached(struct objstore *store, const char *role_id,
                          bool best_effort, struct s3_credentials *out,
                          struct errmsg *msg)
{
    const struct s3_config *config = &store->s3->config;
    int64_t deadline_ms = boot_ms() + (best_effort ? 0 : config->stall_ms);
    int err = 0;

    while (err == 0) {
        bool valid;
        bool renews;

        (void)pthread_mutex_lock(&cache.lock);
        valid = copy_cached(role_id, out);
        renews = !cache.fetching && (!valid || boot_ms() >= cache.renew_ms);
        cache.fetching = cache.fetching || renews;
        (void)pthread_mutex_unlock(&cache.lock);
        /* If the cached credentials are still valid, the renewal uses the short
         * best-effort timeout, so that it does not delay the request for
         * long. */
        if (renews)
            return renew_cached(store, role_id, best_effort || valid, out, msg);
        if (valid)
            return 0;
        if (boot_ms() >= deadline_ms)
            return s3_role_explain(&config->role,
                                   err_set(msg, ERR_AGAIN, "timeout"), msg);
        err = s3_sleep(store, S3_POLL_MS, msg);
    }
    return err;
}

int s3_role_credentials(struct objstore *store, bool best_effort,
                        struct s3_credentials *credentials, struct errmsg *msg)
{
    const struct s3_role *role = &store->s3->config.role;
    char *role_id = mem_printf("%d %s %s", (int)role->kind, role->url,
                               role->arn != NULL ? role->arn : "");
    int err;

    *credentials = (struct s3_credentials){0};
    err = acquire_cached(store, role_id, best_effort, credentials, msg);
    free(role_id);
    return err;
}

void s3_role_reject(const struct s3_credentials *credentials, bool expired)
{
    (void)pthread_mutex_lock(&cache.lock);
    if (strcmp(cache.credentials.key_id, credentials->key_id) == 0) {
        cache.renew_ms =
            lesser(cache.renew_ms, cache.attempted_ms + KEEP_MIN_MS);
        if (expired)
            cache.expiry_ms = 0;
    }
    (void)pthread_mutex_unlock(&cache.lock);
}
