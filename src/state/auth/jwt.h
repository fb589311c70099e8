/* Declares the internals of signed tokens: methods, keys and claims. */
#ifndef CHORAD_AUTH_JWT_H
#define CHORAD_AUTH_JWT_H

#include "tokens.h"

#include <openssl/evp.h>
#include <pthread.h>

enum jwt_family { JWT_HMAC, JWT_RSA, JWT_PSS, JWT_EC, JWT_ED };

/* RFC 7518 section 3.1, RFC 8037. */
struct jwt_method {
    const char *name;
    enum jwt_family family;
    /* NULL: the algorithm has a built-in digest. */
    const EVP_MD *(*digest)(void);
    int curve_bits;
};

#define JWT_CACHE_SLOTS 512

struct jwt_cached;

struct jwt {
    const struct jwt_method *method;
    uint64_t ttl_ns;
    bool signs;
    struct buf secret; /* HMAC */
    EVP_PKEY *key;     /* other families: the private or public key */
    /* Tokens whose signature has been verified. */
    pthread_mutex_t lock;
    uint64_t seed;
    struct jwt_cached *cache[JWT_CACHE_SLOTS];
};

/* ---- jwt_key.c ---- */

/* Reads the key files that the method needs. ERR_INVALID, ERR_IO, ERR_NOTFOUND. */
int jwt_load_keys(struct jwt *jwt, const struct jwt_options *options,
                  struct errmsg *msg);

/* ---- jwt_signature.c ---- */

/* Appends the signature of `message` in a token's format, before base64 encoding. */
int jwt_make_signature(const struct jwt *jwt, struct bytes message,
                       struct buf *out);
bool jwt_check_signature(const struct jwt *jwt, struct bytes message,
                         struct bytes signature);

/* ---- jwt_claims.c: pure ---- */

struct jwt_claims {
    struct auth_who who;
    bool expires;
    bool begins;
    int64_t expiry_s; /* if `expires`: invalid from this time on */
    int64_t begin_s;  /* if `begins`: invalid before this time */
};

/* Append the JSON of a token's header and claims. */
void jwt_put_header(struct buf *out, const char *method);
void jwt_put_claims(struct buf *out, struct bytes name, uint64_t rev,
                    int64_t expiry_s);

/* Parse the JSON of a token's header and claims. ERR_AUTH_TOKEN. */
int jwt_read_header(struct bytes json, const char *method);
int jwt_read_claims(struct bytes json, struct jwt_claims *claims);

/* Returns whether `wall_ns` is within the token's validity period. */
bool jwt_claims_hold(const struct jwt_claims *claims, uint64_t wall_ns);

#endif
