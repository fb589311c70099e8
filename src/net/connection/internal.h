/* Declares the internal interfaces of the connection layer. */
#ifndef CHORAD_CONNECTION_INTERNAL_H
#define CHORAD_CONNECTION_INTERNAL_H

#include "chorad/connection.h"
#include "holders.h"

#include "chorad/base/budget.h"
#include "chorad/base/list.h"
#include "chorad/base/metrics.h"
#include "chorad/base/pool.h"
#include "chorad/tls.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/uio.h>
#include <uv.h>

/* Small writes are copied into chunks of this size. */
#define CHUNK_BYTES ((size_t)16 * 1024)
/* The limits per connection and loop iteration, which bound the delay for the
 * shard's other connections. Reading this much of a long response from the
 * store and writing it takes 0.1 ms. */
#define INPUT_BYTES ((size_t)16 * 1024)
#define OUTPUT_BYTES ((size_t)64 * 1024)
/* The most pieces per writev. */
#define VECTORS 64
/* The most plaintext that one read can yield, including the buffered record
 * that its first bytes complete. */
#define PLAIN_BYTES (INPUT_BYTES + TLS_RECORD_MAX)

struct chunk {
    struct chunk *next;
    uint8_t data[CHUNK_BYTES];
};

/* A contiguous range of output, in a chunk or in the protocol's memory. */
struct stretch {
    const uint8_t *data;
    size_t len;
    struct chunk *chunk; /* released after this stretch, or NULL */
    void (*release)(void *owner);
    void *owner;
};

/* The queue of unsent output: a growable ring. */
struct output {
    struct stretch *ring;
    size_t cap; /* a power of two */
    size_t head;
    size_t n;
    size_t bytes;
    struct chunk *open; /* the chunk that is being filled */
    size_t filled;
    uint64_t written; /* total bytes written to the socket */
};

/* The TLS state of a connection after its handshake. */
struct secure {
    struct connection *connection;
    const struct connection_tls *settings;
    struct tls_session *session;
    struct output out; /* ciphertext; connection.out holds the plaintext */
    struct shard_timer recheck;
    uint64_t checked_at; /* `changes` of the settings' check */
    bool finished;       /* close_notify has been queued */
};

/* Checks the certificates of a shard's idle connections too. */
struct certificate_sweep {
    const _Atomic uint64_t *changes; /* NULL: the timer is not set */
    struct shard_timer timer;
    uint64_t checked_at;
    uint64_t due_ns;
};

/* Free blocks of one size. */
struct free_list {
    struct block *first;
    unsigned n;
};

#define BLOCK_STEP ((size_t)32)
#define BLOCK_SIZES (SHARD_BLOCK_BYTES / BLOCK_STEP)

/* See backlog.c. Positions count the bytes since the connection opened. */
struct input_backlog {
    uint64_t arrived_bytes; /* the end of the input, as of the latest read */
    uint64_t age_ns;        /* see connection_input_age_ns */
    bool awaits_ping;       /* until its reply arrives, or `timer` runs */
    bool is_discarded;      /* see connection_stop_reading */
    bool has_fin;           /* the peer's FIN has arrived, read or not */
    struct list waits;      /* backlog_wait.link, oldest first */
    struct shard_timer timer;
};

/* See newcomers.c. */
struct newcomer {
    struct list link; /* in shard.newcomers, or else empty */
    uint64_t accepted_ns;
    uint64_t queued_ns;
};

struct connection {
    uv_poll_t poll;
    struct shard *shard;
    const struct connection_protocol *protocol;
    void *state;
    int fd;
    int events; /* the events that `poll` watches */
    struct output out;
    struct secure *secure; /* NULL: no TLS */
    struct list link;      /* in shard.all */
    struct list by_input;  /* in shard.by_input */
    struct connection *next_dirty;
    struct connection *next_dying;
    struct shard_timer linger;
    uint64_t input_ns;
    uint64_t grace_from_ns; /* see eviction.c */
    struct holding holding;
    struct newcomer newcomer;
    struct budget_account *account;
    size_t unsent_charged;
    uint64_t read_bytes; /* read and passed to the protocol */
    struct input_backlog backlog;
    uint64_t checked_bytes; /* read and written, at the last stall check */
    char *peer;
    enum connection_kind kind;
    bool dirty;        /* in shard.dirty: it wants output */
    bool paused;       /* by the protocol */
    bool blocked;      /* the socket's send buffer is full */
    bool finishing;    /* closes when the output is empty */
    bool lingering;    /* the socket is shut for sending */
    bool aborted;      /* in shard.dying */
    bool peer_ended;   /* the end of input has been read */
    bool end_notified; /* the protocol's `end` has been called */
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
    struct certificate_sweep sweep;
    uv_timer_t clock;
    uint64_t clock_at_ns; /* deadline of `clock`; UINT64_MAX: stopped */
    uint64_t now_ns;
    uint64_t turn_ns;    /* when this iteration began */
    uint64_t resumed_ns; /* the end of the last break between iterations */
    struct metric_histogram *turns; /* iteration durations, of all shards */
    bool slept;                     /* `now_ns` is from the last iteration */
    struct queue posted;
    atomic_bool pending; /* `posted` isn't empty */
    atomic_bool asleep;  /* the thread may be waiting for an event */
    struct heap timers;
    struct list all; /* connections */
    /* The same by kind. Input moves a connection to the front. */
    struct list by_input[CONNECTION_KINDS];
    struct list newcomers; /* oldest first */
    struct shard_timer evict_timer;
    bool evicting; /* `evict_timer` is set */
    struct loop_task limit_task;
    atomic_bool limit_task_posted;
    struct connection *dirty;
    struct connection **dirty_tail;
    struct connection *dying;
    /* `dirty` and `dying` have had their share of this iteration */
    bool shared_out;
    struct chunk *chunks; /* a small cache for reuse */
    size_t chunks_n;
    struct free_list blocks[BLOCK_SIZES];
    uint8_t *input; /* INPUT_BYTES to read into */
    uint8_t *plain; /* PLAIN_BYTES to decrypt into; NULL: no TLS yet */
    struct budget_account *account;
    struct shard_timer budget_timer;
    unsigned budget_ticks;
    bool budget_ticking;
    struct loop_task stop;
    bool draining;
    bool stopping;
};

#define USERS_MAX 4

struct budget_gauge {
    const struct budget *budget;
    enum budget_kind kind;
};

/* The limit on one kind of connection; see descriptor_limit.c. */
struct connection_limit {
    atomic_size_t n; /* accepted and not yet destroyed */
    size_t soft;
    size_t hard;
    uint64_t grace_ns;
};

enum eviction_reason {
    EVICTION_IDLE,
    EVICTION_DISPLACED, /* in use, but of the largest holder */
    EVICTION_REFUSED,   /* a newcomer that got no place */
    EVICTION_REASONS
};

struct shards {
    struct shards_config config;
    struct shards_user users[USERS_MAX];
    unsigned users_n;
    struct shard *list;
    unsigned n;
    atomic_uint next;
    struct connection_limit limits[CONNECTION_KINDS];
    struct holders holders;
    _Atomic uint64_t limit_warning_due_ns;
    _Atomic uint64_t holder_warning_due_ns;
    struct metric *evicted[EVICTION_REASONS];
    struct pool *handshakes;
    atomic_uint slow_handshakes; /* since shards_take_slow_handshakes */
    struct budget budget;
    struct budget_gauge gauges[BUDGET_KINDS];
    struct metric *refused;
    struct metric *stalled;
};

/* ---- descriptor_limit.c ---- */

void descriptor_limit_open(struct shards *shards);
void descriptor_limit_open_shard(struct shard *shard);
size_t shards_connections(const struct shards *shards);

/* ---- eviction.c ---- */

/* Call it before `len` is added to read_bytes. */
void eviction_note_input(struct connection *c, size_t len);
/* Returns for how long the socket has sent nothing, which includes its time in the listener's
 * backlog. A Unix socket does not record that. */
uint64_t time_without_output_ns(int fd);
bool connection_has_no_request(const struct connection *c);
/* True if the connection is idle, and its grace period is over. */
bool connection_is_evictable(const struct connection *c);
/* The output of `drain`, such as a GOAWAY, is sent only if the socket accepts it at once. */
void connection_evict(struct connection *c, enum eviction_reason reason);
/* Closes an idle health check, or returns false. */
bool evict_health_check(struct shard *shard);
/* Closes an idle connection of the same shard and gives its place to `newcomer`, or returns false. */
bool evict_idle_for(struct connection *newcomer);
/* If more places are taken than the limit allows, closes one client connection. Returns false
 * if it has closed none. */
bool evict_excess_connection(struct shard *shard);

/* ---- eviction_report.c ---- */

void eviction_open(struct shards *shards);
/* Each logs at most one line in ten seconds, for all shards. */
void eviction_warn_of_limit(struct shard *shard);
void eviction_warn_of_holder(struct connection *c);

/* ---- newcomers.c ---- */

/* Call it when a client connection has just been opened. It may abort the connection. */
void newcomer_arrive(struct connection *c);
/* Places or refuses those of the shard's newcomers that are due. */
void newcomers_review(struct shard *shard);

/* ---- handshake.c ---- */

struct pool *handshake_pool_open(void);

/* ---- certificate_check.c ---- */

/* Call it after secure_open. It may abort the connection. */
void certificate_check_begin(struct connection *connection);
/* Passes a refusal to `check`, which may be NULL. */
void certificate_check_report(struct connection *connection,
                              const struct certificate_check *check,
                              enum tls_refusal refusal,
                              const struct tls_identity *names);

/* ---- event_loop.c: the loop of a shard ------------------------------------- */

void shard_loop_open(struct shard *shard);
/* Updates `now_ns` if this is the first event of the loop iteration. */
void shard_turn(struct shard *shard);
/* Runs until shard_loop_stop has been called and all handles are closed. */
void shard_loop_run(struct shard *shard);
void shard_loop_stop(struct shard *shard);
void shard_loop_close(struct shard *shard);

/* ---- connection.c ---------------------------------------------------- */

/* Creates a connection for the socket and starts reading. Returns NULL if it cannot poll the
 * socket, which the caller must then close. */
struct connection *connection_open(struct shard *shard, int fd,
                                   enum connection_kind kind,
                                   const struct connection_protocol *protocol,
                                   void *arg);
/* Closes a socket that the shards have taken, and stops counting it. */
void shards_close_socket(struct shards *shards, int fd,
                         enum connection_kind kind);
/* Calls the protocol's `output` and writes to the socket. Returns true if more
 * output remains for the next loop iteration. */
bool connection_flush(struct connection *connection);
/* False while the connection is paused, and once it takes no more input. */
bool connection_reads(const struct connection *connection);
/* Handles the end of the peer's input. */
void connection_peer_ended(struct connection *connection);
/* Destroys aborted connections: at least one, and more until `until_ns` has
 * passed. Those still in the dirty list wait for a later call. */
void connection_destroy(struct shard *shard, uint64_t until_ns);

/* ---- backlog.c ---- */

void backlog_open(struct connection *connection);
/* Ends all waits. Call it after the protocol's `closed`. */
void backlog_close(struct connection *connection);
/* Call it after a read of `len` bytes, before the connection records that read. */
void backlog_measure(struct connection *connection, size_t len);
bool backlog_has_unread_input(const struct connection *connection);
/* End the waits that are over: now, or from the event loop. */
void backlog_check(struct connection *connection);
void backlog_check_soon(struct connection *connection);

/* ---- overload.c ------------------------------------------------------ */

void overload_open(struct shards *shards);
void overload_close(struct shards *shards);
/* Before the shard polls: sets the budget's timer if it needs one. */
void overload_schedule(struct shard *shard);

/* ---- output.c -------------------------------------------------------- */

void output_put(struct output *out, struct shard *shard, const void *data,
                size_t len);
/* Fills `vectors` with the first pieces, at most VECTORS pieces and `room`
 * bytes. Returns their number, and stores their size in *bytes. */
size_t output_peek(struct output *out, struct iovec *vectors, size_t room,
                   size_t *bytes);
/* Removes `bytes` bytes from the front of the queue. */
void output_drop(struct output *out, struct shard *shard, size_t bytes);
/* Writes as much as the socket accepts. Returns 0 or an errno value: EAGAIN if
 * output remains. */
int output_write(struct output *out, struct shard *shard, int fd);
void output_close(struct output *out, struct shard *shard);
/* Frees the shard's cached chunks. */
void output_close_pool(struct shard *shard);

/* ---- tls_io.c: a connection with TLS -------------------------------------- */

/* Routes all further I/O through `session`, and takes ownership of it. Output
 * that is already queued is sent unchanged. */
void secure_open(struct connection *connection,
                 const struct connection_tls *settings,
                 struct tls_session *session);
void secure_close(struct connection *connection);
/* Decrypts what has been read, and gives it to the protocol. */
void secure_input(struct connection *connection, struct bytes in);
/* Encrypts one loop iteration's share of the output and writes it. Returns as
 * output_write does. */
int secure_write(struct connection *connection);

/* ---- tls_rejection.c ------------------------------------------------------------ */

/* Logs a rejected client as etcd does, at most 10 lines per second. `session`
 * may be NULL. */
void refusal_log(struct connection *connection,
                 const struct tls_session *session, const char *reason);
/* Logs a client whose certificate is no longer valid. */
void refusal_log_recheck(struct connection *connection,
                         const struct tls_session *session, const char *reason);
/* Logs a handshake timeout:
 * "read tcp 127.0.0.1:2379->127.0.0.1:40312: i/o timeout" */
void refusal_log_timeout(struct connection *connection,
                         const struct tls_session *session);

/* ---- memory.c -------------------------------------------------------- */

/* Frees the shard's cached blocks. */
void memory_close(struct shard *shard);

#endif
