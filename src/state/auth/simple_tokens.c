/* Adds, finds, renews and removes simple tokens; simple_tokens.h describes the table. */
#include "simple_tokens.h"

#include "chorad/base/be.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/queue.h"
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

/* Lists add no tokens to a table of this size. */
#define COPIES_MAX 1000000

struct simple_tokens *simple_tokens_new(uint64_t ttl_ns)
{
    struct simple_tokens *tokens = mem_zalloc(sizeof(*tokens));

    CHECK(pthread_rwlock_init(&tokens->lock, NULL) == 0);
    CHECK(pthread_mutex_init(&tokens->changes_lock, NULL) == 0);
    tokens->ttl_ns = ttl_ns;
    tokens->id = random_u64();
    return tokens;
}

void simple_tokens_free(struct simple_tokens *tokens)
{
    if (tokens == NULL)
        return;
    simple_tokens_forget_all(tokens);
    pthread_mutex_destroy(&tokens->changes_lock);
    pthread_rwlock_destroy(&tokens->lock);
    free(tokens);
}

/* ---- digests ---- */

/* OpenSSL's replacements for SHA256_Init allocate memory for each digest. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
static struct auth_digest digest_of_pair(struct bytes first,
                                         struct bytes second)
{
    struct auth_digest digest;
    SHA256_CTX sha;

    CHECK(SHA256_Init(&sha) == 1);
    CHECK(SHA256_Update(&sha, first.data, first.len) == 1);
    CHECK(SHA256_Update(&sha, second.data, second.len) == 1);
    CHECK(SHA256_Final(digest.bytes, &sha) == 1);
    return digest;
}
#pragma GCC diagnostic pop

struct auth_digest auth_digest_of(struct bytes text)
{
    return digest_of_pair(text, bytes_of("", 0));
}

struct auth_digest token_digest_of_parts(const struct auth_digest *prefix,
                                         struct bytes rest)
{
    return digest_of_pair(bytes_of(prefix->bytes, sizeof(prefix->bytes)), rest);
}

struct auth_digest token_digest_of(struct bytes text)
{
    const uint8_t *dot =
        text.len > 0 ? memrchr(text.data, '.', text.len) : NULL;
    struct bytes rest =
        dot != NULL ? bytes_of(dot, (size_t)(text.data + text.len - dot))
                    : bytes_of("", 0);
    struct auth_digest prefix =
        auth_digest_of(bytes_of(text.data, text.len - rest.len));

    return token_digest_of_parts(&prefix, rest);
}

/* ---- the hash table: changes need the write lock ---- */

/* A list can contain any bytes as a digest, so they are mixed with a seed. */
static uint64_t hash_of_digest(const struct simple_tokens *tokens,
                               const struct auth_digest *digest)
{
    uint64_t hash = tokens->id;

    for (size_t i = 0; i < sizeof(digest->bytes); i += sizeof(hash))
        hash = prng_next(&(struct prng){hash ^ le_get_u64(digest->bytes + i)});
    return hash;
}

static struct token *find_token(const struct simple_tokens *tokens,
                                const struct auth_digest *digest)
{
    for (struct map_node *node =
             map_find(&tokens->by_digest, hash_of_digest(tokens, digest));
         node != NULL; node = map_next(node)) {
        struct token *token = container_of(node, struct token, in_map);

        if (memcmp(token->digest.bytes, digest->bytes, sizeof(*digest)) == 0)
            return token;
    }
    return NULL;
}

static struct token *add_token(struct simple_tokens *tokens,
                               const struct token_record *record)
{
    struct token *token = mem_zalloc(sizeof(*token) + record->user.len);

    token->digest = record->digest;
    token->is_copy = true;
    token->user_len = record->user.len;
    if (record->user.len > 0)
        memcpy(token->user, record->user.data, record->user.len);
    map_add(&tokens->by_digest, &token->in_map,
            hash_of_digest(tokens, &token->digest));
    return token;
}

static void drop_token(struct simple_tokens *tokens, struct token *token)
{
    map_remove(&tokens->by_digest, &token->in_map);
    token_changes_remove(tokens, token);
    free(token);
}

static bool belongs_to(const struct token *token, struct bytes user)
{
    return bytes_cmp(bytes_of(token->user, token->user_len), user) == 0;
}

static void lock_tokens(struct simple_tokens *tokens)
{
    CHECK(pthread_rwlock_wrlock(&tokens->lock) == 0);
}

static void unlock_tokens(struct simple_tokens *tokens)
{
    CHECK(pthread_rwlock_unlock(&tokens->lock) == 0);
}

/* ---- changes on the loop thread ---- */

void simple_tokens_put(struct simple_tokens *tokens,
                       const struct token_record *record,
                       enum token_source source)
{
    bool is_login = source == TOKEN_LOGIN || source == TOKEN_UNDATED_LOGIN;
    struct token *token;

    lock_tokens(tokens);
    token = find_token(tokens, &record->digest);
    if (token != NULL && is_login && !belongs_to(token, record->user)) {
        drop_token(tokens, token);
        token = NULL;
    }
    if (token == NULL && (is_login || (source == TOKEN_COPY &&
                                       tokens->by_digest.n < COPIES_MAX)))
        token = add_token(tokens, record);
    if (token != NULL && is_login)
        token->is_copy = false;
    /* Only a later expiry is a change, so a token that comes back from another
     * member is not listed again. */
    if (token != NULL && (token->change == 0 ||
                          record->expiry_ns > atomic_load(&token->expiry_ns))) {
        atomic_store(&token->expiry_ns, record->expiry_ns);
        token->is_listed = source != TOKEN_UNDATED_LOGIN;
        token_changes_add(tokens, token);
    }
    unlock_tokens(tokens);
}

/* Scans all tokens, because users are rarely deleted and passwords rarely
 * changed. */
void simple_tokens_forget(struct simple_tokens *tokens, struct bytes user)
{
    lock_tokens(tokens);
    for (size_t i = tokens->first; i < tokens->n; i++) {
        struct token *token = tokens->changes[i].token;

        if (token != NULL && belongs_to(token, user))
            drop_token(tokens, token);
    }
    unlock_tokens(tokens);
}

void simple_tokens_forget_all(struct simple_tokens *tokens)
{
    lock_tokens(tokens);
    for (size_t i = tokens->first; i < tokens->n; i++)
        free(tokens->changes[i].token);
    free(tokens->changes);
    tokens->changes = NULL;
    tokens->first = tokens->n = tokens->cap = 0;
    map_close(&tokens->by_digest);
    tokens->id++;
    unlock_tokens(tokens);
}

/* The array is only roughly ordered by expiry, so an expired token may be
 * removed late. That is harmless, because simple_tokens_find checks the expiry
 * itself. */
void simple_tokens_expire(struct simple_tokens *tokens, uint64_t now_ns)
{
    struct token *token;

    lock_tokens(tokens);
    while ((token = token_changes_oldest(tokens)) != NULL &&
           token->check_ns <= now_ns) {
        if (atomic_load(&token->expiry_ns) <= now_ns)
            drop_token(tokens, token);
        else
            token_changes_add(tokens, token);
    }
    unlock_tokens(tokens);
}

size_t simple_tokens_count(struct simple_tokens *tokens)
{
    size_t n;

    CHECK(pthread_rwlock_rdlock(&tokens->lock) == 0);
    n = tokens->by_digest.n;
    unlock_tokens(tokens);
    return n;
}

/* ---- lookups on any thread ---- */

/* Takes the mutex only for the first use since the token was last listed. */
static void renew_token(struct simple_tokens *tokens, struct token *token,
                        uint64_t now_ns)
{
    atomic_store_explicit(&token->expiry_ns, now_ns + tokens->ttl_ns,
                          memory_order_relaxed);
    if (atomic_load_explicit(&token->is_unread, memory_order_relaxed))
        return;
    CHECK(pthread_mutex_lock(&tokens->changes_lock) == 0);
    token->is_listed = true;
    token_changes_add(tokens, token);
    CHECK(pthread_mutex_unlock(&tokens->changes_lock) == 0);
}

bool simple_tokens_find(struct simple_tokens *tokens, struct bytes text,
                        uint64_t now_ns, struct auth_who *who)
{
    struct auth_digest digest = token_digest_of(text);
    struct token *token;
    bool found;

    CHECK(pthread_rwlock_rdlock(&tokens->lock) == 0);
    token = find_token(tokens, &digest);
    found = token != NULL && atomic_load(&token->expiry_ns) > now_ns &&
            token->user_len <= AUTH_NAME_MAX &&
            (!token->is_copy || atomic_load(&tokens->accepts_copies));
    if (found) {
        memcpy(who->name, token->user, token->user_len);
        who->len = token->user_len;
        renew_token(tokens, token, now_ns);
    }
    unlock_tokens(tokens);
    return found;
}

bool simple_token_index(struct bytes text, uint64_t *index)
{
    const uint8_t *point =
        text.len > 0 ? memchr(text.data, '.', text.len) : NULL;
    const uint8_t *end = text.data + text.len;
    uint64_t n = 0;

    if (point == NULL || point + 1 == end)
        return false;
    for (const uint8_t *at = point + 1; at < end; at++) {
        if (*at < '0' || *at > '9' ||
            __builtin_mul_overflow(n, (uint64_t)10, &n) ||
            __builtin_add_overflow(n, (uint64_t)(*at - '0'), &n))
            return false;
    }
    *index = n;
    return true;
}
