/* Orders simple tokens by their latest change, and lists those that have changed. */
#include "simple_tokens.h"

#include "chorad/base/check.h"

/* Returns the position of the first change after `number`. */
static size_t change_after(const struct simple_tokens *tokens, uint64_t number)
{
    size_t low = tokens->first;
    size_t high = tokens->n;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (tokens->changes[middle].number <= number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void drop_empty_changes(struct simple_tokens *tokens)
{
    size_t n = 0;

    for (size_t i = tokens->first; i < tokens->n; i++)
        if (tokens->changes[i].token != NULL)
            tokens->changes[n++] = tokens->changes[i];
    tokens->first = 0;
    tokens->n = n;
}

void token_changes_remove(struct simple_tokens *tokens,
                          const struct token *token)
{
    tokens->changes[change_after(tokens, token->change - 1)].token = NULL;
}

void token_changes_add(struct simple_tokens *tokens, struct token *token)
{
    if (token->change != 0)
        token_changes_remove(tokens, token);
    if (tokens->n > 2 * tokens->by_digest.n)
        drop_empty_changes(tokens);
    tokens->changes = mem_grow(tokens->changes, &tokens->cap, tokens->n + 1,
                               sizeof(*tokens->changes));
    token->change = ++tokens->last_change;
    token->check_ns = atomic_load(&token->expiry_ns);
    atomic_store(&token->is_unread, token->is_listed);
    tokens->changes[tokens->n++] = (struct token_change){token->change, token};
}

struct token *token_changes_oldest(struct simple_tokens *tokens)
{
    for (; tokens->first < tokens->n; tokens->first++)
        if (tokens->changes[tokens->first].token != NULL)
            return tokens->changes[tokens->first].token;
    return NULL;
}

static void visit_change(struct token *token, token_visit_cb visit, void *arg)
{
    /* The flag is cleared first, so that a concurrent use is either in the
     * expiry below or becomes a new change. */
    atomic_store(&token->is_unread, false);
    visit(arg,
          &(struct token_record){.digest = token->digest,
                                 .user = bytes_of(token->user, token->user_len),
                                 .expiry_ns = atomic_load(&token->expiry_ns)});
}

bool simple_tokens_list(struct simple_tokens *tokens,
                        struct auth_cursor *cursor, token_visit_cb visit,
                        void *arg)
{
    size_t at;
    bool has_more;

    CHECK(pthread_rwlock_rdlock(&tokens->lock) == 0);
    CHECK(pthread_mutex_lock(&tokens->changes_lock) == 0);
    if (cursor->table != tokens->id)
        *cursor = (struct auth_cursor){.table = tokens->id};
    at = change_after(tokens, cursor->change);
    for (size_t n = 0; n < AUTH_LIST_TOKENS && at < tokens->n; n++, at++) {
        struct token *token = tokens->changes[at].token;

        if (token != NULL && token->is_listed)
            visit_change(token, visit, arg);
        cursor->change = tokens->changes[at].number;
    }
    has_more = at < tokens->n;
    CHECK(pthread_mutex_unlock(&tokens->changes_lock) == 0);
    CHECK(pthread_rwlock_unlock(&tokens->lock) == 0);
    return has_more;
}
