/* Keeps a simple token valid at every member while it is used at any, and across
 * restarts. Each member pulls lists of changed tokens (chorad/token_lists.h) from the
 * others, and saves its own in a file. chorad/token_rules.h states the whole rule. */
#ifndef CHORAD_NODE_TOKENS_H
#define CHORAD_NODE_TOKENS_H

#include "chorad/token_lists.h"
#include "chorad/token_rules.h"
#include "node/remote.h"

#include <pthread.h>

/* ---- hashed_login.c: loop thread only ---- */

/* Call it before a request is proposed. If it is a login and all members allow it, its
 * entry is replaced by one without the token's secret. The payload keeps the secret. */
void tokens_hash_login(const struct remote *remote,
                       struct node_request *request);

/* ---- pull.c: loop thread only, unless noted ---- */

/* A POST with a cursor, as two big-endian u64. The response is a list. */
#define TOKENS_PATH "/chorad/tokens"
#define TOKENS_CURSOR_BYTES 16

struct token_pulls {
    struct remote *remote;
    struct list sources; /* one for each other member */
    uint64_t table;      /* this member's, into which they have been merged */
    struct list waits;   /* oldest first */
    size_t wait_count;
    unsigned
        early_pulls; /* those that waits have started since the last tick */
};

void token_pulls_init(struct token_pulls *pulls, struct remote *remote);
/* Call it after the transport has closed. */
void token_pulls_close(struct token_pulls *pulls);
/* Starts the pulls that are due, and ends waits. Call it on every tick, and after
 * engine_stop. */
void token_pulls_check(struct token_pulls *pulls, uint64_t now_ns);
/* Implements node_await_tokens. Any thread. */
void token_pulls_await(struct token_pulls *pulls, struct node_token_wait *wait);

/* ---- file.c: loop thread only, unless noted ---- */

struct token_file {
    struct engine *engine;
    struct auth *auth; /* NULL without simple tokens */
    char *path;

    /* The file as of the startup, and the part that awaits a later auth revision. */
    struct buf loaded;
    struct bytes awaiting;
    uint64_t restored_revision;
    atomic_bool is_restored; /* nothing is saved earlier */

    struct node_work work;
    bool is_working;
    uint64_t worked_ns;

    pthread_mutex_t lock; /* for the file and the fields below */
    struct auth_cursor cursor;
    uint64_t
        revision; /* at the last rewrite; 0: the next save rewrites the file */
    size_t rewritten_bytes;
    size_t bytes;
    bool has_failed;
};

void token_file_init(struct token_file *file, struct engine *engine);
/* Reads the file, before the engine starts. A missing or damaged file only makes clients
 * log in again. */
void token_file_open(struct token_file *file, const struct domain *domain);
/* Call it after the store has closed. */
void token_file_close(struct token_file *file);
/* Merges the saved tokens once the member has reached their auth revision. Call it after
 * each applied entry. */
void token_file_restore(struct token_file *file);
/* Starts a save in the background if one is due. Call it on every tick. */
void token_file_check(struct token_file *file, uint64_t now_ns);
/* Saves the tokens that have changed, and logs a failure. Blocks. Any thread. */
void token_file_save(struct token_file *file);

#endif
