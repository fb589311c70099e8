/* Declares the token types. chorad/token_rules.h states when a token is valid. */
#ifndef CHORAD_AUTH_TOKENS_H
#define CHORAD_AUTH_TOKENS_H

#include "chorad/auth.h"
#include "chorad/token_lists.h"

/* ---- simple_tokens.c: tokens that every member keeps in memory ---- */

/* A simple token has the form
 *
 *   <16 random letters> "." <Raft index minus 1>
 *
 * The member that received the request chooses the letters. The index is that of the
 * entry before the one that issued the token, because etcd uses its applied index. */

struct simple_tokens;

struct simple_tokens *simple_tokens_new(uint64_t ttl_ns);
void simple_tokens_free(struct simple_tokens *tokens);

/* A token's digest is that of its prefix's digest and the rest of its text, from the last
 * dot on. A member can therefore compute it from a hashed login. */
struct auth_digest token_digest_of(struct bytes text);
struct auth_digest token_digest_of_parts(const struct auth_digest *prefix,
                                         struct bytes rest);

struct token_record {
    struct auth_digest digest;
    struct bytes user; /* borrowed */
    uint64_t expiry_ns;
};

enum token_source {
    TOKEN_LOGIN, /* a Raft entry */
    /* A Raft entry of unknown age. The token is listed only once it is used. */
    TOKEN_UNDATED_LOGIN,
    TOKEN_COPY,    /* a list of this member's auth revision */
    TOKEN_RENEWAL, /* a list of another revision, which must add no token */
};

/* Adds the token, or gives it the later of the two expiries. Loop thread only. */
void simple_tokens_put(struct simple_tokens *tokens,
                       const struct token_record *record,
                       enum token_source source);

/* Visits up to AUTH_LIST_TOKENS tokens that have changed after the cursor, and advances
 * it. Returns whether more follow. `visit` must not use the table. Any thread. */
typedef void (*token_visit_cb)(void *arg, const struct token_record *record);
bool simple_tokens_list(struct simple_tokens *tokens,
                        struct auth_cursor *cursor, token_visit_cb visit,
                        void *arg);

/* Remove and count tokens. Loop thread only. */
void simple_tokens_forget(struct simple_tokens *tokens, struct bytes user);
void simple_tokens_forget_all(struct simple_tokens *tokens);
void simple_tokens_expire(struct simple_tokens *tokens, uint64_t now_ns);
size_t simple_tokens_count(struct simple_tokens *tokens);

/* Finds the token's user and renews its TTL. Does not set who->rev. Any thread. */
bool simple_tokens_find(struct simple_tokens *tokens, struct bytes text,
                        uint64_t now_ns, struct auth_who *who);

/* Parses the index after the token's only dot. Pure. */
bool simple_token_index(struct bytes text, uint64_t *index);

/* ---- jwt.c: signed tokens (RFC 7519) ---- */

struct jwt;

/* The JWT options of --auth-token; "" for an absent one. */
struct jwt_options {
    const char *method;
    const char *public_key; /* paths */
    const char *private_key;
    const char *ttl;
};

int jwt_open(const struct jwt_options *options, struct jwt **out,
             struct errmsg *msg);
void jwt_close(struct jwt *jwt);

/* Create and verify a token; they fail with ERR_VERIFY_ONLY and ERR_AUTH_TOKEN
 * respectively. Any thread. */
int jwt_sign(const struct jwt *jwt, struct bytes name, uint64_t rev,
             uint64_t wall_ns, struct buf *out);
int jwt_identify(struct jwt *jwt, struct bytes token, uint64_t wall_ns,
                 struct auth_who *who);

/* ---- tokens.c ---- */

/* At most one field is set. If neither is, no tokens are issued. */
struct auth_tokens {
    struct simple_tokens *simple;
    struct jwt *jwt;
};

/* Revokes the user's simple tokens. Call it before the auth revision is incremented:
 * auth_identify could otherwise pair a revoked token with the new revision. */
void tokens_forget_user(struct auth_tokens *tokens, struct bytes user);
void tokens_forget_all(struct auth_tokens *tokens);

#endif
