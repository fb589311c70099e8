/* Remembers client certificates that a trusted CA has issued directly, so that each is
 * validated once and not in every handshake. The replicas of an application usually share a
 * certificate, and its validation takes an eighth of a handshake's CPU time.
 *
 * That result depends only on the certificate, the trusted CAs and the time. A cache belongs
 * to one context, whose CAs are never removed, and an entry covers only times at which both
 * certificates are valid. Names and revocations are not cached. */
#include "internal.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"

#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>

#define CACHED_CHAINS 1024

struct cached_chain {
    uint8_t digest[DIGEST_BYTES]; /* of the whole certificate */
    X509 *issuer;                 /* NULL: the entry is empty */
    int64_t from_s;
    int64_t until_s; /* exclusive */
};

/* A certificate replaces any other whose digest selects the same entry. */
struct chain_cache {
    pthread_mutex_t lock;
    struct cached_chain entries[CACHED_CHAINS];
};

struct chain_cache *chain_cache_new(void)
{
    struct chain_cache *cache = mem_zalloc(sizeof(*cache));

    CHECK(pthread_mutex_init(&cache->lock, NULL) == 0);
    return cache;
}

void chain_cache_free(struct chain_cache *cache)
{
    for (size_t i = 0; i < CACHED_CHAINS; i++)
        X509_free(cache->entries[i].issuer);
    CHECK(pthread_mutex_destroy(&cache->lock) == 0);
    free(cache);
}

static struct cached_chain *entry_for(struct chain_cache *cache,
                                      const uint8_t *digest)
{
    return &cache->entries[be_get_u64(digest) % CACHED_CHAINS];
}

/* Returns the chain, or NULL if the cache has no valid one. */
static STACK_OF(X509) * recall_chain(struct chain_cache *cache,
                                     const uint8_t *digest,
                                     const struct chain_query *query)
{
    const struct cached_chain *entry = entry_for(cache, digest);
    STACK_OF(X509) *chain = NULL;

    CHECK(pthread_mutex_lock(&cache->lock) == 0);
    if (entry->issuer != NULL &&
        memcmp(entry->digest, digest, DIGEST_BYTES) == 0 &&
        entry->from_s <= query->now_s && query->now_s < entry->until_s) {
        chain = sk_X509_new_null();
        CHECK(X509_add_cert(chain, query->leaf, X509_ADD_FLAG_UP_REF) == 1);
        CHECK(X509_add_cert(chain, entry->issuer, X509_ADD_FLAG_UP_REF) == 1);
    }
    CHECK(pthread_mutex_unlock(&cache->lock) == 0);
    return chain;
}

static void remember_chain(struct chain_cache *cache, const uint8_t *digest,
                           const struct chain_query *query, X509 *issuer)
{
    struct cached_chain *entry = entry_for(cache, digest);
    int64_t leaf_s = time_from_asn1(X509_get0_notAfter(query->leaf));
    int64_t issuer_s = time_from_asn1(X509_get0_notAfter(issuer));

    CHECK(X509_up_ref(issuer) == 1);
    CHECK(pthread_mutex_lock(&cache->lock) == 0);
    X509_free(entry->issuer);
    entry->issuer = issuer;
    entry->from_s = query->now_s;
    entry->until_s = leaf_s < issuer_s ? leaf_s : issuer_s;
    memcpy(entry->digest, digest, DIGEST_BYTES);
    CHECK(pthread_mutex_unlock(&cache->lock) == 0);
}

void chain_cache_find(struct chain_cache *cache,
                      const struct chain_query *query,
                      struct chain_result *result)
{
    uint8_t digest[DIGEST_BYTES];

    if (query->use != XKU_SSL_CLIENT ||
        X509_digest(query->leaf, EVP_sha256(), digest, NULL) != 1) {
        chain_find(query, result);
        return;
    }
    *result = (struct chain_result){
        .code = X509_V_OK, .chain = recall_chain(cache, digest, query)};
    if (result->chain != NULL)
        return;
    chain_find(query, result);
    if (result->chain != NULL && sk_X509_num(result->chain) == 2)
        remember_chain(cache, digest, query, sk_X509_value(result->chain, 1));
}
