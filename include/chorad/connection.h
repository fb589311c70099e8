/* Connections of clients: shards, each a thread with a libuv loop of its own,
 * and the sockets that live and die on one of them: bytes in, bytes out, a
 * bounded turn for each.
 *
 *      socket --input--> protocol (http2, http1) --output--> socket
 *
 * Threads. A connection belongs to the thread of its shard: the protocol is
 * called there, and everything below that takes a connection is called there.
 * Work done elsewhere comes back by shard_post.
 *
 * A turn. Each turn of a shard's loop reads from every connection that has
 * something, a bounded number of bytes; then it runs what was posted; then
 * each connection that asked for it fills its output and writes it, all in
 * one writev where that is enough. */
#ifndef CHORAD_CONNECTION_H
#define CHORAD_CONNECTION_H

#include "chorad/base/heap.h"
#include "chorad/base/mem.h"
#include "chorad/base/queue.h"
#include "chorad/tls.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct budget_account;
struct connection;
struct shard;
struct shards;

/* ---- shards ---------------------------------------------------------- */

/* Embedded in what is posted; the poster's memory until `run` is called. */
struct shard_task {
    struct queue_node node;
    void (*run)(struct shard_task *task);
};

/* Embedded in what waits for a time; zeroed memory is no timer:
 * shard_timer_init first. */
struct shard_timer {
    struct heap_node node;
    void (*run)(struct shard_timer *timer);
};

struct shards_config {
    unsigned n;       /* 0: the number of cores, at most 8 */
    const char *name; /* of the threads: "rpc" makes rpc-0, rpc-1 */
    /* Connections at a time, over all shards: for one more, an idle one goes,
     * or it isn't taken. 0: no limit. */
    size_t max_connections;
    /* Bytes for requests and responses (base/budget.h). 0: the largest default. */
    size_t memory_budget;
};

/* A module that has something of its own on each shard. Both functions are
 * called on the shard's thread, `open` before anything else there, `close`
 * after everything else; either may be NULL. */
struct shards_user {
    void (*open)(void *arg, struct shard *shard);
    void (*close)(void *arg, struct shard *shard);
    void *arg;
};

/* Makes the shards. Never fails: what can't be had at start (memory, threads)
 * ends the process. */
struct shards *shards_open(const struct shards_config *config);
/* Before shards_start; a few at most. Copied. */
void shards_add_user(struct shards *shards, const struct shards_user *user);
/* Starts their threads; once. */
void shards_start(struct shards *shards);

/* Closes all connections, runs what was posted before, and waits for the
 * threads. Nothing may be posted any more. */
void shards_close(struct shards *shards);

unsigned shards_n(const struct shards *shards);
struct shard *shards_at(struct shards *shards, unsigned index);
unsigned shard_index(const struct shard *shard);

/* Memory that is asked for again and again, for each request: blocks of up to
 * SHARD_BLOCK_BYTES are kept, so many of each size, for the next request. The
 * shard's thread. Never NULL; what is longer comes from malloc. */
#define SHARD_BLOCK_BYTES ((size_t)1280)
void *shard_alloc(struct shard *shard, size_t size);
void *shard_realloc(struct shard *shard, void *ptr, size_t size);
void shard_free(struct shard *shard, void *ptr);

/* The account for calls that have no connection; the shard's thread. */
struct budget_account *shard_account(const struct shard *shard);
/* Counts a request that was refused with ERR_TOO_MANY_REQUESTS. */
void shard_count_refusal(struct shard *shard);

/* Runs the task on the shard's thread, in the order of posting; from any
 * thread. Many posts cost one wake-up at most. */
void shard_post(struct shard *shard, struct shard_task *task);

/* Monotonic, taken when the first event of the turn came; the shard's thread.
 */
uint64_t shard_now_ns(const struct shard *shard);

/* Timers of the shard's thread: `run` is called once, at or soon after
 * `at_ns` (monotonic). Setting one that is set moves it. */
void shard_timer_init(struct shard_timer *timer,
                      void (*run)(struct shard_timer *timer));
void shard_timer_set(struct shard *shard, struct shard_timer *timer,
                     uint64_t at_ns);
void shard_timer_clear(struct shard *shard, struct shard_timer *timer);

/* ---- protocols ------------------------------------------------------- */

/* What speaks on a connection. */
struct connection_protocol {
    /* Makes the protocol's state, which all others get. NULL: the connection
     * is closed. */
    void *(*open)(struct connection *connection, void *arg);
    /* Takes all the bytes, lent for the time of the call. */
    void (*input)(void *state, const uint8_t *data, size_t len);
    /* The client sends no more, or has left while the connection was paused:
     * then what it sent before is still read when that is resumed, and this
     * called again behind it. NULL: the connection is closed at once. */
    void (*end)(void *state);
    /* Puts out what there is, until connection_room is 0; called after
     * connection_want_output, and again when the socket has taken what was
     * put. False: there is nothing more for now. */
    bool (*output)(void *state);
    /* The member stops, or has no room: finish what is under way, then
     * connection_finish. */
    void (*drain)(void *state);
    /* Nobody waits for anything from this connection. NULL: never. */
    bool (*is_idle)(const void *state);
    /* Last: the socket is gone. */
    void (*closed)(void *state);
};

/* Serves a connected, non-blocking socket on one of the shards, dealt out in
 * turn; takes `fd` over. From any thread. `protocol` and `arg` outlive the
 * connection. */
void shards_take(struct shards *shards, int fd,
                 const struct connection_protocol *protocol, void *arg);

/* From inside `input` or `output`: from here on another protocol speaks,
 * beginning with these bytes. The old state is the caller's to free. */
void connection_switch(struct connection *connection,
                       const struct connection_protocol *protocol, void *arg,
                       struct bytes first);

/* What a connection speaks, by its first bytes: the protocol of a client that
 * begins with `first` (32 bytes at most), another for the rest. A connection
 * that hasn't shown it within `wait_ms` is closed. */
struct connection_choice {
    struct bytes first;
    uint64_t wait_ms;
    const struct connection_protocol *match;
    void *match_arg;
    const struct connection_protocol *other;
    void *other_arg;
};
/* For shards_take, with a struct connection_choice. */
extern const struct connection_protocol connection_by_first_bytes;

/* A port with TLS, and what is spoken there once the handshake is done: HTTP/2
 * if the client has chosen that by ALPN. */
struct connection_tls {
    struct tls *tls;  /* with a certificate for the server's side */
    uint64_t wait_ms; /* a handshake's limit */
    const struct connection_protocol *http2;
    void *http2_arg;
    const struct connection_protocol *other;
    void *other_arg;
    /* HTTP/2 isn't spoken with a cipher suite that it prohibits. */
    bool refuses_weak;
    /* A client is the user whose name its certificate has. */
    bool names_user;
};
/* For shards_take, with a struct connection_tls. The handshake's public-key
 * work is done by threads of the shards' own. Clients that aren't let in are
 * logged. */
extern const struct connection_protocol connection_by_handshake;

/* Calls `drain` of every connection on the shard; later ones are closed as
 * they come. The shard's thread. */
void shard_drain_connections(struct shard *shard);
/* Ends every connection at once. */
void shard_abort_connections(struct shard *shard);

struct shard *connection_shard(const struct connection *connection);
/* Borrowed; take a reference to use it after the connection has closed. */
struct budget_account *connection_account(const struct connection *connection);
/* It was finished or aborted, and takes no more input. */
bool connection_is_closing(const struct connection *connection);
/* The protocol's state. */
void *connection_state(const struct connection *connection);
/* Where it comes from, "127.0.0.1:40312"; lives with the connection. */
const char *connection_peer(struct connection *connection);
/* The address that it was accepted on; "" on failure. Makes a system call. */
void connection_local_address(const struct connection *connection, char *out,
                              size_t size);
/* It came by TLS. */
bool connection_is_secure(const struct connection *connection);
/* The common name in the client's certificate, which has been verified, where
 * that names the user; else data is NULL. Lives with the connection. */
struct bytes connection_common_name(const struct connection *connection);
/* The client sends no more, and everything has been given to `input`. */
bool connection_is_read(const struct connection *connection);
/* Monotonic: when bytes last came in. */
uint64_t connection_last_input_ns(const struct connection *connection);

/* `output` is called before the turn ends. */
void connection_want_output(struct connection *connection);
/* How many more bytes `output` should put. */
size_t connection_room(const struct connection *connection);
/* Bytes that were put and that the socket hasn't taken. */
size_t connection_queued(const struct connection *connection);
/* Bytes that the socket has ever taken. */
uint64_t connection_written(const struct connection *connection);
/* Nothing that was put waits for the socket. */
bool connection_is_sent(const struct connection *connection);
/* Copied. */
void connection_put(struct connection *connection, const void *data,
                    size_t len);
/* Sent from where it lies; `release(owner)` is called when that is done or
 * will never be. */
void connection_put_ref(struct connection *connection, struct bytes bytes,
                        void (*release)(void *owner), void *owner);

/* No `input` until resumed; the bytes stay in the socket. */
void connection_pause(struct connection *connection);
void connection_resume(struct connection *connection);

/* Closes after what has been put is sent: no more `input` or `output`. */
void connection_finish(struct connection *connection);
/* Closes now: what wasn't sent is dropped. `closed` follows at the end of the
 * turn, never from inside this; nothing else is called before. */
void connection_abort(struct connection *connection);

#endif
