/* Implements the peer transport: Raft messages to and from other members in
 * etcd's rafthttp protocol, and the other requests between members on the same
 * port.
 *
 *   GET  /raft/stream/message/<id>  endless: u64 BE length, raftpb.Message
 *   GET  /raft/stream/msgapp/<id>   endless: msgappv2, drawn in peer/frame.h
 *   POST /raft                      one raftpb.Message, if no stream is open
 *   POST /raft/snapshot             u64 BE length, MsgSnap, a database image
 *   GET  /raft/probing              round trip times
 *   everything else                 struct peers_route
 *
 * Each member dials the streams that it receives on. Queues are bounded. On
 * overflow the message is dropped, the peer is reported unreachable, and Raft resends.
 *
 * All functions except peer_fetch must be called on the loop thread. Callbacks run
 * from the loop, not from inside a function of this header, except for a call's
 * `done`: peers_call_cancel, peers_remove and peers_close invoke it for the calls
 * that they abort. Callbacks may call any of these functions.
 *
 * Source: etcd's server/etcdserver/api/rafthttp. */
#ifndef CHORAD_PEER_H
#define CHORAD_PEER_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"
#include "chorad/raft.h"
#include "chorad/tls.h"
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct peers;
struct peers_request;

/* ---- non-Raft requests from other members -------------------------------- */

/* A request for a `struct peers_route`. Borrowed until peers_respond. */
struct peers_query {
    const char *method;        /* "GET" */
    const char *path;          /* decoded, without the query */
    const char *authorization; /* the header, or "" */
    const char *cluster_id;    /* X-Etcd-Cluster-ID, or "" */
    struct bytes body;
};

/* Handles a request. Must call peers_respond exactly once, now or later. `arg` is
 * from `struct peers_config`. */
typedef void (*peers_route_cb)(void *arg, struct peers_request *request,
                               const struct peers_query *query);

struct peers_route {
    /* E.g. "/leases". A path that ends with '/' is a prefix; the longest match
     * wins. */
    const char *path;
    peers_route_cb handle;
};

/* Sends the response and frees the request. Copies its arguments. A request stays
 * valid until this call, even if its connection or the transport has closed. Every
 * response carries X-Etcd-Cluster-ID. */
void peers_respond(struct peers_request *request, unsigned status,
                   const char *content_type, struct bytes body);

/* ---- the transport ------------------------------------------------------- */

/* The node's decision about a peer that presents a member's id. */
enum peers_verdict {
    PEERS_ACCEPT,
    PEERS_RETRY,    /* not decided yet */
    PEERS_COPY,     /* another process is that member */
    PEERS_CONFLICT, /* it belongs to another history */
};

struct peers_config {
    uv_loop_t *loop;
    uint64_t member_id;
    uint64_t process_id; /* for the peers' `judge_process`; 0: none */
    uint64_t cluster_id;
    const char *const *peer_urls; /* advertised URLs; NULL-terminated */
    /* For https URLs and inbound TLS connections; must outlive the transport. If
     * NULL, https URLs are unreachable. */
    struct tls *tls;
    /* Tries https before http at the host and port of each http URL. After a member has
     * accepted a stream there, its http URLs are not dialed until its URLs change. */
    bool prefers_tls;
    /* The etcd version to report, e.g. "3.7.1", and the oldest one accepted,
     * "3.0.0". */
    const char *version;
    const char *min_cluster_version;
    uint64_t heartbeat_ms;
    uint64_t election_ms;
    /* A stream is closed if a read or write makes no progress for this long; 0:
     * 5000. */
    uint64_t read_timeout_ms;
    uint64_t write_timeout_ms;
    /* Directory for received images. They are named tmp* and are not synced, so a
     * reader must call writeback_check. peers_open removes leftover ones. */
    const char *snap_dir;
    /* This much of an image is left in the page cache. The rest is written back while it
     * arrives. */
    uint64_t cached_image_bytes;
    /* Terminated by a NULL path. Must outlive the transport. */
    const struct peers_route *routes;

    /* Delivers a Raft message, which is borrowed; the callee takes references on what
     * it keeps. Returns NULL, or a refusal reason from a fixed set. A refusal is
     * counted and logged, and closes the connection. */
    const char *(*received)(void *arg, const struct raft_message *message);
    /* Called after the messages of one socket read, to process Raft's update. */
    void (*received_all)(void *arg);
    /* Validates a SNAP message before its image arrives, without delivering it.
     * Returns the same as `received`. Optional. */
    const char *(*snapshot_announced)(void *arg,
                                      const struct raft_message *message);
    /* Returns the free disk space that this snapshot needs, or 0 if it is unknown. With
     * less, the transfer fails before the image is written. Optional. */
    uint64_t (*snapshot_space)(void *arg, const struct raft_message *message);
    /* The number of bytes of that image that have arrived so far. Optional. */
    void (*snapshot_progress)(void *arg, uint64_t bytes);
    /* Delivers a SNAP message. The callee takes over the image file at `path`. It
     * must call peers_respond on `request`, with 204 or with an error status and
     * text. */
    void (*snapshot_received)(void *arg, struct peers_request *request,
                              const struct raft_message *message,
                              const char *path);
    /* `unreachable` and `snapshot_sent` are for raft_report_unreachable and
     * raft_report_snapshot. Losses in one loop iteration are reported once per
     * peer. */
    void (*unreachable)(void *arg, uint64_t id);
    /* Reports that the member's process has exited: all its streams have closed, and
     * its port refuses connections. Not called if a proxy may be in between.
     * Optional. */
    void (*died)(void *arg, uint64_t id);
    /* Reports that a member has opened a stream to this one. Optional. */
    void (*dialed)(void *arg);
    void (*snapshot_sent)(void *arg, uint64_t id, bool ok);
    /* Decides whether to exchange Raft messages with a member that presented
     * `identity` (see peers_set_identity; "" if it has none). Called before any
     * message of a request or stream is delivered. Optional. */
    enum peers_verdict (*admit)(void *arg, uint64_t id, const char *identity);
    /* Optional. Called after `admit` for a sender that has a process id. `at_url`: the
     * process has responded to a stream request at the member's URL, and must be accepted. */
    enum peers_verdict (*judge_process)(void *arg, uint64_t id,
                                        uint64_t process_id, bool at_url);
    /* Optional. Reports that member `by` has judged this process to be PEERS_COPY. */
    void (*judged_copy)(void *arg, uint64_t by);
    /* Returns true if the id belongs to a removed member. */
    bool (*is_removed)(void *arg, uint64_t id);
    /* Optional. Returns whether a certificate of this common name is revoked. Its
     * requests are refused, and so are new connections to a server that presents it. */
    bool (*is_revoked)(void *arg, const char *common_name);
    /* Optional. Returns whether a removed member with that `identity` must record its
     * removal for good, which takes more than `admit` requires. */
    bool (*is_related)(void *arg, const char *identity);
    /* Optional. Returns false to ignore that member `by` has refused this one as removed. */
    bool (*accepts_refusal)(void *arg, uint64_t by);
    /* Called at most once, when a peer reports that this member was permanently
     * removed. */
    void (*removed)(void *arg);
    /* Optional. Called after `removed`, for each such report from a peer whose
     * `is_related` has accepted this member's identity. */
    void (*removal_verified)(void *arg);
    void *arg;
};

/* Counts and logs a message that the node found invalid after delivery, as if
 * `received` had refused it. `detail` is additional text for the log, or "". */
void peers_note_refusal(struct peers *peers, const struct raft_message *message,
                        const char *why, const char *detail);

/* Creates the transport. The process must ignore SIGPIPE. */
struct peers *peers_open(const struct peers_config *config);

/* Flushes the streams once more, then closes all connections. Inbound requests are
 * dropped, calls fail with ERR_STOPPED, and no other callback runs afterwards.
 * `closed` is called on the loop once everything is freed. */
void peers_close(struct peers *peers, void (*closed)(void *arg), void *arg);

/* Serves a connected, non-blocking socket of the peer port; takes it over. */
void peers_add_connection(struct peers *peers, int fd);
/* Like peers_add_connection, for a port with TLS. */
void peers_add_secure_connection(struct peers *peers, int fd);

/* ---- members ------------------------------------------------------------- */

/* Sets the text that peers pass to their `admit`. It is copied, and sent with every
 * later request and stream. */
void peers_set_identity(struct peers *peers, const char *identity);
/* Probes every member now, so that each receives that text without delay. */
void peers_probe_now(struct peers *peers);

/* Adds a member, or updates its URLs if it exists. Copies the NULL-terminated
 * `urls`. */
void peers_add(struct peers *peers, uint64_t id, const char *const *urls);
void peers_remove(struct peers *peers, uint64_t id);

/* Closes the streams to and from the member's other processes, and drops the messages
 * that are queued for the member. */
void peers_keep_process(struct peers *peers, uint64_t id, uint64_t process_id);
/* While suspended, this member dials no streams, and those that it has dialed are closed. */
void peers_suspend(struct peers *peers, bool suspended);

/* Sets *same to whether the URLs have the same scheme and port, and their hosts share an
 * address. Never blocks: ERR_AGAIN until the host names have been resolved. A name that
 * cannot be resolved has no address. */
int peers_compare_urls(struct peers *peers, const char *a, const char *b,
                       bool *same);

/* Returns the time (monotonic ns) since which the member has been continuously
 * reachable, or 0 if it is unreachable. */
uint64_t peers_active_since(const struct peers *peers, uint64_t id);
/* When (monotonic ns) the connection to the member was lost, or when the member
 * was added if it has never connected. 0 if it is connected or unknown. */
uint64_t peers_inactive_since(const struct peers *peers, uint64_t id);

/* Returns the time (monotonic ns) since which the stream that this member dialed has been
 * open and the member's current URLs have accepted new connections, or 0. Unlike
 * peers_active_since, this ignores connections that the member has opened. */
uint64_t peers_dialed_since(const struct peers *peers, uint64_t id);
/* Returns whether a stream that the member has dialed is open. */
bool peers_has_dialed(const struct peers *peers, uint64_t id);
/* Returns whether chorad responded to the last stream that was opened to the member. */
bool peers_runs_chorad(const struct peers *peers, uint64_t id);
/* The same for etcd. Both are false before the first response. */
bool peers_runs_etcd(const struct peers *peers, uint64_t id);
/* Returns whether that response came from a release that can apply hashed logins. */
bool peers_reads_hashed_logins(const struct peers *peers, uint64_t id);

/* The x of the etcd version 3.x that the member last reported; 0 if it has not been in
 * contact since startup. */
unsigned peers_minor_version(const struct peers *peers, uint64_t id);

/* ---- Raft ---------------------------------------------------------------- */

/* Queues each message for its recipient, in order. Takes over the messages' contents
 * and zeroes them. All messages of one loop iteration are written together before the
 * loop polls. A node that sends from its own uv_prepare_t saves an iteration by
 * opening the transport before it starts that handle. SNAP messages are dropped; use
 * peers_send_snapshot. */
void peers_send(struct peers *peers, struct raft_message *messages,
                size_t count);

/* Sends the SNAP message, followed by the content of `fd` up to EOF, then calls
 * snapshot_sent. Takes over the message and `fd`, which is a pipe or a file. A pipe's
 * writer is throttled to the peer's speed, and gets EPIPE if sending fails. Only one
 * snapshot at a time can be sent to a member.
 *
 * Sending fails if `*complete` is false at EOF, so that the peer cannot accept a
 * truncated image. `complete` must stay valid until snapshot_sent or the end of
 * peers_close. NULL skips the check. */
void peers_send_snapshot(struct peers *peers, struct raft_message *message,
                         int fd, const atomic_bool *complete);

/* ---- requests to other members ------------------------------------------- */

struct peers_call {
    /* Set by the caller, and borrowed until `done`. */
    uint64_t to;     /* a member id, or 0 to use `url` */
    const char *url; /* "http://host:port" */
    const char *method;
    const char *path;
    const char *content_type;  /* NULL: none */
    const char *authorization; /* NULL: none */
    struct bytes body;
    size_t response_max; /* longer responses fail with ERR_TOOBIG */
    uint64_t timeout_ms;
    /* `err` is 0 (with `status` and a borrowed `body`), ERR_DEADLINE, ERR_IO,
     * ERR_TOOBIG, ERR_NOTFOUND (no such member), ERR_CANCELED or ERR_STOPPED. */
    void (*done)(struct peers_call *call, int err, unsigned status,
                 struct bytes body);
    void *arg;
    /* For `done`: the response's X-Etcd-Cluster-ID, or 0. */
    uint64_t cluster_id;

    void *inner; /* private to the transport */
};

/* Sends an HTTP request, trying each of the member's URLs within the timeout. `done`
 * is called later, from the loop. */
void peers_call(struct peers *peers, struct peers_call *call);
/* Cancels a pending call. Calls `done` with ERR_CANCELED before returning. */
void peers_call_cancel(struct peers *peers, struct peers_call *call);

struct peer_fetch {
    const char *url;  /* "http://host:port" */
    struct tls *tls;  /* for https URLs; NULL: none */
    bool prefers_tls; /* as in struct peers_config */
    const char *path;
    struct bytes request; /* optional JSON body */
    uint64_t timeout_ms;
    size_t response_max;
    /* The response. */
    unsigned status;
    uint64_t cluster_id; /* its X-Etcd-Cluster-ID; 0: none */
    struct buf body;     /* the caller closes it, even on error */
};

/* Sends a blocking GET, for use at startup before the loop runs. Returns 0 for a
 * response of any status. Errors, with a text in `msg`: ERR_IO, ERR_DEADLINE,
 * ERR_TOOBIG, ERR_INVALID (bad URL). */
int peer_fetch(struct peer_fetch *fetch, struct errmsg *msg);

#endif
