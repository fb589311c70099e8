/* Holds the current TLS context and replaces it when a file changes. */
#include "internal.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

struct tls {
    struct arena arena; /* of the settings */
    struct tls_settings settings;
    pthread_mutex_t lock; /* guards `context` */
    struct context *context;
    uint8_t used[DIGEST_BYTES];   /* digest of the files in use */
    uint8_t broken[DIGEST_BYTES]; /* digest of files that could not be used */
    bool broken_logged;
};

static int make_first(struct tls *tls, int64_t now_s, struct errmsg *msg)
{
    struct files files;
    int err = files_read(&files, &tls->settings, msg);

    if (err == 0)
        err = context_new(&tls->settings, &files, now_s, NULL, &tls->context,
                          msg);
    memcpy(tls->used, files.digest, DIGEST_BYTES);
    files_close(&files);
    return err;
}

int tls_open(const struct tls_settings *settings, int64_t now_s,
             struct tls **out, struct errmsg *msg)
{
    struct tls *tls;
    int err = tls_check_settings(settings, msg);

    if (err == 0)
        err = settings_check_files(settings, msg);
    if (err < 0)
        return err;
    tls = mem_zalloc(sizeof(*tls));
    (void)pthread_mutex_init(&tls->lock, NULL);
    settings_copy(&tls->settings, settings, &tls->arena);
    err = make_first(tls, now_s, msg);
    if (err < 0) {
        tls_close(tls);
        return err;
    }
    *out = tls;
    return 0;
}

void tls_close(struct tls *tls)
{
    if (tls->context != NULL)
        context_unref(tls->context);
    (void)pthread_mutex_destroy(&tls->lock);
    arena_close(&tls->arena);
    free(tls);
}

struct context *tls_context(struct tls *tls)
{
    struct context *context;

    /* Take the reference under the lock, because a reload may drop the only
     * other one right afterwards. */
    (void)pthread_mutex_lock(&tls->lock);
    context = context_ref(tls->context);
    (void)pthread_mutex_unlock(&tls->lock);
    return context;
}

int64_t tls_expires_s(struct tls *tls, enum tls_file file)
{
    struct context *context = tls_context(tls);
    int64_t expires_s = context->expires_s[file];

    context_unref(context);
    return expires_s;
}

int64_t tls_lifetime_s(struct tls *tls, enum tls_file file)
{
    struct context *context = tls_context(tls);
    int64_t lifetime_s = context->lifetime_s[file];

    context_unref(context);
    return lifetime_s;
}

struct tls_ca_ids tls_loaded_cas(struct tls *tls)
{
    struct context *context = tls_context(tls);
    struct tls_ca_ids cas = context->cas;

    context_unref(context);
    return cas;
}

size_t tls_trusted_ca_ids(struct tls *tls, uint32_t *ids, size_t max)
{
    struct context *context = tls_context(tls);
    size_t count = (size_t)sk_X509_num(context->authorities);

    if (context->system_cas != NULL || count > max)
        count = 0;
    for (size_t i = 0; i < count; i++)
        ids[i] = bundle_ca_id(sk_X509_value(context->authorities, (int)i));
    context_unref(context);
    return count;
}

struct tls_trust tls_trust_of(struct tls *tls, enum tls_file file)
{
    struct context *context = tls_context(tls);
    struct tls_trust trust =
        file == TLS_CA ? context->trusted : context->revoked;

    context_unref(context);
    return trust;
}

/* ---- replacement --------------------------------------------------------- */

/* Returns `err` once, when a second reload finds the same unusable content, and
 * otherwise 0. The first reload may have run between the writes of the
 * certificate and the key. */
static int log_broken(struct tls *tls, const struct files *files, int err)
{
    if (memcmp(tls->broken, files->digest, DIGEST_BYTES) != 0) {
        memcpy(tls->broken, files->digest, DIGEST_BYTES);
        tls->broken_logged = false;
        return 0;
    }
    if (tls->broken_logged)
        return 0;
    tls->broken_logged = true;
    return err;
}

static void replace_context(struct tls *tls, struct context *context)
{
    struct context *before = tls->context;

    (void)pthread_mutex_lock(&tls->lock);
    tls->context = context;
    (void)pthread_mutex_unlock(&tls->lock);
    /* Existing sessions keep their own references to the old context. */
    context_unref(before);
}

static int use_files(struct tls *tls, const struct files *files, int64_t now_s,
                     struct errmsg *msg)
{
    struct context *context;
    int err =
        context_new(&tls->settings, files, now_s, tls->context, &context, msg);

    if (err < 0)
        return err;
    replace_context(tls, context);
    memcpy(tls->used, files->digest, DIGEST_BYTES);
    /* If the same broken content returns later, it is reported again. */
    memset(tls->broken, 0, DIGEST_BYTES);
    return 0;
}

int tls_reload(struct tls *tls, int64_t now_s, bool *changed,
               struct errmsg *msg)
{
    struct files files;
    int err = files_read(&files, &tls->settings, msg);
    bool same = memcmp(files.digest, tls->used, DIGEST_BYTES) == 0;

    *changed = false;
    /* Unchanged files also get a new context once the session ticket key has
     * expired. */
    if (same && context_keeps_tickets(tls->context, now_s)) {
        memset(tls->broken, 0, DIGEST_BYTES);
    } else {
        if (err == 0)
            err = use_files(tls, &files, now_s, msg);
        *changed = err == 0 && !same;
        if (err < 0)
            err = log_broken(tls, &files, err);
    }
    files_close(&files);
    return err;
}
