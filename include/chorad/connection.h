/* Serves client connections on shards. A shard is a thread with its own libuv
 * loop, and a connection stays on one shard for its whole life.
 *
 *      socket --input--> protocol (http2, http1) --output--> socket
 *
 * Threads. Protocol callbacks run on the connection's shard, and every function
 * that takes a connection must be called there. Other threads hand work to a
 * shard with shard_post.
 *
 * Each event-loop iteration reads a bounded number of bytes from every readable
 * connection, and then runs the posted tasks. Finally, each connection that
 * requested output fills its queue and writes it, with one writev if
 * possible. */
#ifndef CHORAD_CONNECTION_H
#define CHORAD_CONNECTION_H

#include "chorad/base/heap.h"
#include "chorad/base/list.h"
#include "chorad/base/loop_task.h"
#include "chorad/base/mem.h"
#include "chorad/tls.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct budget_account;
struct connection;
struct shard;
struct shards;

/* ---- shards ---------------------------------------------------------- */

/* Embedded in the object that needs a timer. Zeroed memory is not valid: call
 * shard_timer_init first. */
struct shard_timer {
    struct heap_node node;
    void (*run)(struct shard_timer *timer);
};

struct shards_config {
    unsigned n;       /* 0: the number of cores, at most 8 */
    const char *name; /* thread name prefix: "rpc" gives rpc-0, rpc-1 */
    /* The limit on open connections over all shards; 0 for none. Above the limit, idle
     * connections are closed, and those of the largest holder (descriptor_limit.c). */
    size_t max_connections;
    /* Bytes for requests and responses (base/budget.h). 0: the largest default. */
    size_t memory_budget;
};

/* Hooks for a module with per-shard state. Both run on the shard's thread:
 * `open` before its loop starts, and `close` after it stops. Either may be
 * NULL. */
struct shards_user {
    void (*open)(void *arg, struct shard *shard);
    void (*close)(void *arg, struct shard *shard);
    void *arg;
};

/* Creates the shards. Never returns an error: a lack of memory or threads at
 * startup aborts the process. */
struct shards *shards_open(const struct shards_config *config);
/* Registers a copy of `user`, at most four in total. Call it before
 * shards_start. */
void shards_add_user(struct shards *shards, const struct shards_user *user);
/* Starts the shard threads. Call it once. */
void shards_start(struct shards *shards);

/* Closes all connections, runs the tasks already posted, and joins the threads.
 * No task may be posted afterwards. */
void shards_close(struct shards *shards);

unsigned shards_n(const struct shards *shards);
struct shard *shards_at(struct shards *shards, unsigned index);
unsigned shard_index(const struct shard *shard);

/* Allocate short-lived, per-request memory on the shard's thread. Freed blocks
 * of up to SHARD_BLOCK_BYTES are kept in bounded caches by size; larger ones
 * use malloc directly. The result is never NULL. */
#define SHARD_BLOCK_BYTES ((size_t)1280)
void *shard_alloc(struct shard *shard, size_t size);
void *shard_realloc(struct shard *shard, void *ptr, size_t size);
void shard_free(struct shard *shard, void *ptr);

/* The account for calls that have no connection; the shard's thread. */
struct budget_account *shard_account(const struct shard *shard);
/* Counts a request that was refused with ERR_TOO_MANY_REQUESTS. The grpc module
 * does this for every call that ends with that error. */
void shard_count_refusal(struct shard *shard);

/* Runs the task on the shard's thread, in posting order. Any thread may call
 * this. A batch of posts costs at most one wake-up. */
void shard_post(struct shard *shard, struct loop_task *task);

/* Returns the monotonic time of the first event of this loop iteration. Call it
 * on the shard's thread. */
uint64_t shard_now_ns(const struct shard *shard);

/* Timers, for the shard's thread only. `run` is called once, at or soon after
 * `at_ns` (monotonic). Setting a pending timer reschedules it. */
void shard_timer_init(struct shard_timer *timer,
                      void (*run)(struct shard_timer *timer));
void shard_timer_set(struct shard *shard, struct shard_timer *timer,
                     uint64_t at_ns);
void shard_timer_clear(struct shard *shard, struct shard_timer *timer);

/* ---- protocols ------------------------------------------------------- */

/* The callbacks of a protocol that runs on a connection. */
struct connection_protocol {
    /* Returns the state that the other callbacks receive, or NULL to close the
     * connection. */
    void *(*open)(struct connection *connection, void *arg);
    /* Must consume all the bytes, which are valid only during the call. */
    void (*input)(void *state, const uint8_t *data, size_t len);
    /* Called at the end of input. If the client disconnects while the
     * connection is paused, it is also called at that time; the remaining input
     * follows after connection_resume, and then this call again. If NULL, the
     * connection is closed at once. */
    void (*end)(void *state);
    /* Queues pending output until connection_room is 0. Called after
     * connection_want_output, and again when the socket has accepted the queued
     * bytes. Returns false if no more output is pending. */
    bool (*output)(void *state);
    /* Called at shutdown or eviction. Should complete the requests in progress,
     * and then call connection_finish. */
    void (*drain)(void *state);
    /* True if the connection may be evicted because no response is pending.
     * NULL: never. */
    bool (*is_idle)(const void *state);
    /* Optional. Asks the peer for a reply, and calls connection_ping_returned when that
     * arrives. */
    void (*ping)(void *state);
    /* The last callback: the connection is closed. */
    void (*closed)(void *state);
};

/* Health checks have a few descriptors beyond max_connections, so that they reach a full
 * member. */
enum connection_kind {
    CONNECTION_CLIENT,
    CONNECTION_HEALTH_CHECK,
    CONNECTION_KINDS
};

/* Returns true while the shards have no descriptor for another connection of this kind.
 * Accept no further socket then. Any thread may call this. */
bool shards_are_full(const struct shards *shards, enum connection_kind kind);
/* Returns true while the limit is reached and one holder has by far the most connections. The
 * listeners' backlogs then keep moving. Any thread may call this. */
bool shards_refuse_largest_holder(struct shards *shards);

/* Serves a connected, non-blocking socket on the next shard, round-robin. Takes
 * ownership of `fd`. Any thread may call this. `protocol` and `arg` must
 * outlive the connection. */
void shards_take(struct shards *shards, int fd,
                 const struct connection_protocol *protocol, void *arg);
/* The same for a kind other than CONNECTION_CLIENT. */
void shards_take_as(struct shards *shards, enum connection_kind kind, int fd,
                    const struct connection_protocol *protocol, void *arg);

/* Switches the connection to `protocol`, whose input begins with `first`. Call
 * it from `input`, `output` or a task posted to the connection's shard. The
 * caller frees the old protocol's state. */
void connection_switch(struct connection *connection,
                       const struct connection_protocol *protocol, void *arg,
                       struct bytes first);

/* Selects a protocol by the client's first bytes: `match` if they equal `first`
 * (at most 32 bytes), else `other`. A connection that is still undecided after
 * `wait_ms` is closed. */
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

/* Decides whether a verified client certificate is still accepted. `run` is called on any
 * thread: in the handshake, after it, whenever `changes` has changed, and this often. No byte
 * of a connection is processed or sent between such a change and the next call. */
#define CERTIFICATE_CHECK_EVERY_S 10
struct certificate_check {
    tls_check_cb run;
    /* Is called for each client whose certificate is refused. It may be NULL. */
    void (*refused)(void *arg, enum tls_refusal refusal,
                    const struct tls_identity *names, struct bytes address);
    void *arg;
    const _Atomic uint64_t *changes; /* the same for all ports */
};

/* Configures a TLS port. After the handshake, a connection uses `http2` if ALPN
 * selected HTTP/2, else `other`. */
struct connection_tls {
    struct tls *tls;  /* must have a server certificate */
    uint64_t wait_ms; /* for the client's hello; twice that for the rest */
    const struct connection_protocol *http2;
    void *http2_arg;
    const struct connection_protocol *other;
    void *other_arg;
    /* Refuse HTTP/2 with a cipher suite that it prohibits. */
    bool refuses_weak;
    /* The common name in a client certificate identifies the user. */
    bool names_user;
    const struct certificate_check *check; /* may be NULL */
};
/* For shards_take, with a struct connection_tls. The public-key work of
 * handshakes runs on a separate thread pool. Rejected clients are logged. */
extern const struct connection_protocol connection_by_handshake;
/* Returns true while so many handshakes of this port wait for a thread that it should accept
 * no further socket. Any thread may call this function and the next. */
bool shards_have_handshake_backlog(const struct shards *shards,
                                   const struct connection_tls *port);
/* Returns for how long the next handshake has waited for a thread; 0 if none waits. */
uint64_t shards_handshake_wait_ns(const struct shards *shards);
/* Returns the number of successful handshakes that took over a second, and resets it.
 * Any thread may call it. */
unsigned shards_take_slow_handshakes(struct shards *shards);

/* Calls `drain` for every connection on the shard, and closes new connections
 * from now on. Call it on the shard's thread. */
void shard_drain_connections(struct shard *shard);
/* Aborts every connection on the shard. */
void shard_abort_connections(struct shard *shard);

struct shard *connection_shard(const struct connection *connection);
/* Borrowed; take a reference to use it after the connection has closed. */
struct budget_account *connection_account(const struct connection *connection);
/* True after connection_finish or connection_abort; no more input follows. */
bool connection_is_closing(const struct connection *connection);
/* The protocol's state. */
void *connection_state(const struct connection *connection);
/* Returns the remote address, "127.0.0.1:40312". The connection owns it. */
const char *connection_peer(struct connection *connection);
/* Returns the part of such an address that precedes its port. */
struct bytes peer_without_port(const char *peer);
/* Returns false, and aborts the connection, if the client's certificate has been revoked. Also
 * returns false for a connection that is already aborted. */
bool connection_enforce_certificate(struct connection *connection);
/* Writes the local address, or "" on failure. Makes a system call. */
void connection_local_address(const struct connection *connection, char *out,
                              size_t size);
/* True if the connection uses TLS. */
bool connection_is_secure(const struct connection *connection);
/* True if the client has presented a certificate that was verified. */
bool connection_has_certificate(const struct connection *connection);
/* Returns the common name of the verified client certificate if `names_user` is
 * set; otherwise `data` is NULL. The connection owns it. */
struct bytes connection_common_name(const struct connection *connection);
/* True if the client has ended its input and `input` has received all of it. */
bool connection_is_read(const struct connection *connection);
/* Returns the monotonic time at which bytes last arrived. */
uint64_t connection_last_input_ns(const struct connection *connection);

/* Call it at the end of each request. At the limit on connections, a client that
 * has just made progress is not evicted as idle. */
void connection_note_progress(struct connection *connection);

/* A connection's holder is its first user, or else its address without the port. */
enum holder_kind { HOLDER_ADDRESS, HOLDER_USER };
/* True if the connection counts for its address, and connection_set_user may be called. */
bool connection_lacks_user(const struct connection *connection);
/* The user must have been authenticated. */
void connection_set_user(struct connection *connection, struct bytes user);
/* Call it when a call begins, after connection_set_user. `lasts`: the call can stay open for any
 * length of time. `has_users`: authentication is enabled. */
void connection_note_call(struct connection *connection, bool lasts,
                          bool has_users);
/* Call it when a stream for lease renewals begins. Such a connection is the last to be displaced. */
void connection_note_renewal(struct connection *connection);

/* Returns the connection's user or address, or nothing if it has none. The connection owns it. */
struct bytes connection_holder_name(const struct connection *connection,
                                    enum holder_kind kind);

struct connection_totals {
    size_t open;
    size_t max; /* 0: no limit */
};
typedef void (*holder_visit_cb)(void *arg, enum holder_kind kind,
                                struct bytes name, size_t connections);
/* Calls `visit` for each user and each address that has a connection on any shard. A connection
 * with a user counts for both. No connection can open or close meanwhile. Any thread. */
struct connection_totals shard_visit_holders(struct shard *shard,
                                             holder_visit_cb visit, void *arg);

/* Schedules `output` for this loop iteration, or for when a blocked socket
 * becomes writable. */
void connection_want_output(struct connection *connection);
/* Returns how many more bytes `output` should queue. */
size_t connection_room(const struct connection *connection);
/* Returns the number of queued bytes not yet written to the socket. */
size_t connection_queued(const struct connection *connection);
/* Returns the total number of bytes written to the socket. */
uint64_t connection_written(const struct connection *connection);
/* Returns those of them that have left the socket's send buffer. For a Unix socket the
 * result is too low by the kernel's overhead, and can decrease. Costs a system call. */
uint64_t connection_delivered(const struct connection *connection);
/* True if the output queue is empty. */
bool connection_is_sent(const struct connection *connection);
/* Queues a copy of the bytes. */
void connection_put(struct connection *connection, const void *data,
                    size_t len);
/* Queues the bytes without copying. Calls `release(owner)` once they are sent
 * or discarded. */
void connection_put_ref(struct connection *connection, struct bytes bytes,
                        void (*release)(void *owner), void *owner);

/* Stops `input` until connection_resume; unread bytes stay in the socket. */
void connection_pause(struct connection *connection);
void connection_resume(struct connection *connection);
/* Pauses for good, before the protocol closes the connection. Unlike a pause, this does not
 * end the waits for the backlog, whose unread part may cancel their requests. */
void connection_stop_reading(struct connection *connection);

/* A wait for the input that has already arrived; see connection_await_backlog. */
struct backlog_wait {
    void (*then)(struct backlog_wait *wait); /* set by the caller */
    uint64_t position;
    struct list link;
};
/* Calls `then`, exactly once, when the protocol has processed all input that had arrived
 * at the latest read, including the end of that input. After a stall, that also includes
 * the input that the peer could not send, if the protocol has `ping`. If the connection
 * closes first, `then` follows the protocol's `closed`. If the protocol pauses, the wait
 * ends early. `then` may run before this returns. */
void connection_await_backlog(struct connection *connection,
                              struct backlog_wait *wait);
/* Call it from `input`; see `ping` in struct connection_protocol. */
void connection_ping_returned(struct connection *connection);
/* Returns for how long, at least, the bytes of the latest read had waited in the socket.
 * It is 0 where that is unknown. */
uint64_t connection_input_age_ns(const struct connection *connection);

/* Closes after the queued output is sent. `input` and `output` are not called
 * again. */
void connection_finish(struct connection *connection);
/* Closes now and discards unsent output. `closed` is the only callback that
 * follows. It runs later from the event loop, never inside this function. */
void connection_abort(struct connection *connection);

#endif
