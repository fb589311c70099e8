/* Declares the internal interfaces of the connection layer. */
#ifndef CHORAD_CONNECTION_INTERNAL_H
#define CHORAD_CONNECTION_INTERNAL_H

#include "chorad/connection.h"

#include "chorad/base/budget.h"
#include "chorad/base/list.h"
#include "chorad/base/metrics.h"
#include "chorad/tls.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/uio.h>
#include <uv.h>

/* Small output is copied into such pieces. */
#define CHUNK_BYTES ((size_t)16 * 1024)
/* A connection's turn. All others of its shard wait meanwhile: to read so much of
 * a long answer from the store and write it takes 0.1 ms. */
#define INPUT_BYTES ((size_t)16 * 1024)
#define OUTPUT_BYTES ((size_t)64 * 1024)
/* Pieces that leave by one writev. */
#define VECTORS 64
/* All that one read can bring of plaintext: with the record that its first
 * bytes complete. */
#define PLAIN_BYTES (INPUT_BYTES + TLS_RECORD_MAX)

struct chunk {
    struct chunk *next;
    uint8_t data[CHUNK_BYTES];
};

/* A stretch of output: of a chunk, or of the protocol's memory. */
struct stretch {
    const uint8_t *data;
    size_t len;
    struct chunk *chunk; /* given back with its last stretch, or NULL */
    void (*release)(void *owner);
    void *owner;
};

/* What waits for the socket, in order: a ring that grows. */
struct output {
    struct stretch *ring;
    size_t cap; /* a power of two */
    size_t head;
    size_t n;
    size_t bytes;
    struct chunk *open; /* the chunk that is being filled */
    size_t filled;
    uint64_t written; /* to the socket, ever */
};

/* What a connection with TLS has besides, once its handshake is done. */
struct secure {
    struct connection *connection;
    const struct connection_tls *settings;
    struct tls_session *session;
    struct output out; /* ciphertext; the connection's own has plaintext */
    struct shard_timer recheck;
    bool finished; /* the end of the stream has been put */
};

/* Free blocks of one size. */
struct free_list {
    struct block *first;
    unsigned n;
};

#define BLOCK_STEP ((size_t)32)
#define BLOCK_SIZES (SHARD_BLOCK_BYTES / BLOCK_STEP)

struct connection {
    uv_poll_t poll;
    struct shard *shard;
    const struct connection_protocol *protocol;
    void *state;
    int fd;
    int events; /* what `poll` is set to */
    struct output out;
    struct secure *secure; /* NULL: what is put leaves as it is */
    struct list link;      /* in the shard's list of all */
    struct connection *next_dirty;
    struct connection *next_dying;
    struct shard_timer linger;
    uint64_t input_ns;
    struct budget_account *account;
    size_t unsent_charged;
    uint64_t read_bytes;
    uint64_t checked_bytes; /* read and written, at the last stall check */
    char *peer;
    bool dirty;        /* in the list of those that want output */
    bool paused;       /* by the protocol */
    bool blocked;      /* the socket takes no more for now */
    bool finishing;    /* closes when the output is empty */
    bool lingering;    /* the socket is shut for sending */
    bool aborted;      /* in the list of the dying */
    bool peer_ended;   /* all has been read */
    bool end_notified; /* the protocol knows that the peer leaves */
};

struct shard {
    struct shards *shards;
    unsigned index;
    pthread_t thread;
    char name[16];
    uv_loop_t loop;
    int wake_fd;
    uv_poll_t wake;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_idle_t again; /* keeps the loop from sleeping */
    uv_timer_t clock;
    uint64_t clock_at_ns; /* what `clock` is set to; UINT64_MAX: nothing */
    uint64_t now_ns;
    uint64_t turn_ns;               /* when this turn began */
    struct metric_histogram *turns; /* how long they take; of all shards */
    bool slept;                     /* `now_ns` is of the turn before */
    struct queue posted;
    atomic_bool pending; /* `posted` isn't empty */
    atomic_bool asleep;  /* the thread may be waiting for an event */
    struct heap timers;
    struct list all; /* connections, those first that were heard of last */
    struct connection *dirty;
    struct connection **dirty_tail;
    struct connection *dying;
    bool shared_out; /* those in both lists have had their share of this turn */
    struct chunk *chunks; /* a few to use again */
    size_t chunks_n;
    struct free_list blocks[BLOCK_SIZES];
    uint8_t *input; /* INPUT_BYTES to read into */
    uint8_t *plain; /* PLAIN_BYTES to decrypt into; NULL: no TLS yet */
    struct budget_account *account;
    struct shard_timer budget_timer;
    unsigned budget_ticks;
    bool budget_ticking;
    struct shard_task stop;
    bool draining;
    bool stopping;
};

#define USERS_MAX 4

struct budget_gauge {
    const struct budget *budget;
    enum budget_kind kind;
};

struct shards {
    struct shards_config config;
    struct shards_user users[USERS_MAX];
    unsigned users_n;
    struct shard *list;
    unsigned n;
    atomic_uint next;
    atomic_size_t connections_n; /* taken and not buried */
    struct handshake_pool *pool;
    struct budget budget;
    struct budget_gauge gauges[BUDGET_KINDS];
    struct metric *refused;
    struct metric *stalled;
};

/* ---- event_loop.c: the loop of a shard ------------------------------------- */

void shard_loop_open(struct shard *shard);
/* Takes the time, if this is the first that happens in a turn. */
void shard_turn(struct shard *shard);
/* Until shard_loop_stop, and then until all handles are closed. */
void shard_loop_run(struct shard *shard);
void shard_loop_stop(struct shard *shard);
void shard_loop_close(struct shard *shard);

/* ---- connection.c ---------------------------------------------------- */

/* Makes a connection of the socket and starts to read. */
void connection_open(struct shard *shard, int fd,
                     const struct connection_protocol *protocol, void *arg);
/* Lets the protocol put out, and writes. True: it would go on, but its turn is
 * over. */
bool connection_flush(struct connection *connection);
/* Ends the idle connection of the shard that hasn't been heard of for longest.
 * False: it has found none. */
bool connection_evict(struct shard *shard);
/* The peer sends no more. */
void connection_peer_ended(struct connection *connection);
/* Ends those that were aborted: one at least, and more until it is later than
 * until_ns. */
void connection_destroy(struct shard *shard, uint64_t until_ns);

/* ---- overload.c ------------------------------------------------------ */

void overload_open(struct shards *shards);
void overload_close(struct shards *shards);
/* Before the shard polls: sets the budget's timer if it needs one. */
void overload_schedule(struct shard *shard);

/* ---- output.c -------------------------------------------------------- */

void output_put(struct output *out, struct shard *shard, const void *data,
                size_t len);
/* The first pieces, VECTORS and `room` bytes at most. */
size_t output_peek(struct output *out, struct iovec *vectors, size_t room,
                   size_t *bytes);
/* So many bytes at the beginning are done with. */
void output_drop(struct output *out, struct shard *shard, size_t bytes);
/* Writes as much as the socket takes: 0, or an errno; EAGAIN when something is
 * left. */
int output_write(struct output *out, struct shard *shard, int fd);
void output_close(struct output *out, struct shard *shard);
/* Frees the chunks kept to use again. */
void output_close_pool(struct shard *shard);

/* ---- tls_io.c: a connection with TLS -------------------------------------- */

/* From here on the connection speaks through the session, which is taken over.
 * What was put before leaves as it is. */
void secure_open(struct connection *connection,
                 const struct connection_tls *settings,
                 struct tls_session *session);
void secure_close(struct connection *connection);
/* Decrypts what has been read, and gives it to the protocol. */
void secure_input(struct connection *connection, struct bytes in);
/* Encrypts a turn's worth of output and writes it: as output_write. */
int secure_write(struct connection *connection);

/* ---- handshake_pool.c: threads for their public-key work ---------------------- */

struct handshake_job {
    struct handshake_job *next;
    void (*run)(struct handshake_job *job); /* on one of the threads */
    struct shard *shard;
    struct shard_task done; /* posted there behind it */
    bool dropped;           /* it was never run, as the shards close */
};

struct handshake_pool *handshake_pool_new(void);
/* Any shard. False: too many wait already. */
bool handshake_pool_start(struct handshake_pool *pool,
                          struct handshake_job *job);
/* Ends the threads. All jobs have been posted back then, later ones aren't
 * taken. */
void handshake_pool_stop(struct handshake_pool *pool);
void handshake_pool_free(struct handshake_pool *pool);

/* ---- tls_rejection.c ------------------------------------------------------------ */

/* Logs that a client wasn't let in, as etcd does, so many lines a second at
 * most. `session` may be NULL. */
void refusal_log(struct connection *connection,
                 const struct tls_session *session, const char *reason);
/* The same of one whose certificate is no longer good. */
void refusal_log_recheck(struct connection *connection,
                         const struct tls_session *session, const char *reason);
/* "read tcp 127.0.0.1:2379->127.0.0.1:40312: i/o timeout" */
void refusal_log_timeout(struct connection *connection,
                         const struct tls_session *session);

/* ---- memory.c -------------------------------------------------------- */

/* Frees the blocks kept to use again. */
void memory_close(struct shard *shard);

#endif
