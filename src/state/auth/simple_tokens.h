/* Defines the table of simple tokens, which simple_tokens.c and simple_token_changes.c share.
 *
 * The table holds the SHA-256 digest of each token, never its text. A token is in a hash
 * table, and in an array that is ordered by its latest change: its login, a use, or a
 * renewal by another member. A reader of the array therefore needs only the number of the
 * last change that it has seen. The order is also roughly that of expiry. */
#ifndef CHORAD_AUTH_SIMPLE_TOKENS_H
#define CHORAD_AUTH_SIMPLE_TOKENS_H

#include "tokens.h"

#include "chorad/base/map.h"
#include <pthread.h>

struct token {
    struct map_node in_map;
    struct auth_digest digest;
    _Atomic uint64_t expiry_ns;
    /* No reader has seen the latest change, so a use needs no new one. */
    atomic_bool is_unread;
    bool is_copy; /* only a list has reported it, and no Raft entry */
    /* These three belong to the array. */
    bool is_listed;
    uint64_t change;
    uint64_t check_ns; /* the expiry at that change */
    size_t user_len;
    uint8_t user[];
};

struct token_change {
    uint64_t number;
    struct token *token; /* NULL: it has changed again, or has been removed */
};

struct simple_tokens {
    pthread_rwlock_t lock;
    uint64_t ttl_ns;
    uint64_t id; /* changes when all tokens are removed */
    atomic_bool accepts_copies;
    struct map by_digest;

    /* The array needs the write lock, or the read lock and this mutex. */
    pthread_mutex_t changes_lock;
    struct token_change *changes;
    size_t first; /* the earlier elements are empty */
    size_t n;
    size_t cap;
    uint64_t last_change;
};

/* ---- simple_token_changes.c: the caller has locked the array ---- */

/* Moves the token to the end of the array, or adds it there if its `change` is 0. */
void token_changes_add(struct simple_tokens *tokens, struct token *token);
void token_changes_remove(struct simple_tokens *tokens,
                          const struct token *token);
/* Returns the token with the oldest change, or NULL. */
struct token *token_changes_oldest(struct simple_tokens *tokens);

#endif
