/* Declares an inbound connection, which serves one request at a time.
 *
 *   HEAD --request line and headers--> BODY --whole--> WAITING --> RESPONDING
 *    ^                                                                |  |
 *    `----------------------- the next request -----------------------'  |
 *                                                 nothing follows: LINGERING
 *
 * Bytes that follow a request are buffered until its response has been sent. */
#ifndef CHORAD_PEER_INBOUND_H
#define CHORAD_PEER_INBOUND_H

#include "download.h"
#include "internal.h"

#define INBOUND_FROM_REMOVED "cannot process message from removed member"

/* Maximum size of a message sent by POST; etcd has no limit. */
#define INBOUND_MESSAGE_MAX ((size_t)FRAME_MAX)
/* Maximum total size of the request bodies in memory. The lower limit applies to
 * messages from senders that are not members. */
#define INBOUND_BODIES_MAX ((size_t)1 << 30)
#define INBOUND_STRANGERS_MAX ((size_t)128 << 20)
/* Maximum body size of other requests, which carry only an id or a revision. */
#define INBOUND_BODY_MAX ((size_t)64 << 10)

enum inbound_state {
    INBOUND_HEAD,
    INBOUND_BODY,
    INBOUND_WAITING,
    INBOUND_RESPONDING,
    INBOUND_LINGERING,
};

/* What the request is for. */
enum inbound_purpose {
    INBOUND_ROUTE,
    INBOUND_MESSAGE,
    INBOUND_SNAPSHOT,
    INBOUND_STREAM,
    INBOUND_PROBING,
};

struct inbound {
    struct peers *peers;
    struct list link; /* in peers.inbound */
    struct conn *conn;
    enum inbound_state state;
    enum inbound_purpose purpose;
    struct http1_reader reader;
    uint64_t begun_ms; /* arrival of the request's first byte */
    struct buf path;   /* decoded, without the query; NUL-terminated */
    struct buf body;
    size_t body_max;
    size_t bodies_max;            /* limit for peers->body_bytes */
    size_t counted;               /* this request's share of it */
    uint64_t sender;              /* the claimed sender id, or RAFT_NONE */
    struct stream_writer *writer; /* INBOUND_STREAM */
    struct download *download;
    const struct peers_route *route; /* NULL: there is none */
    struct peers_request *request;   /* awaits peers_respond */

    unsigned refused; /* HTTP status if rejected, otherwise 0 */
    const char *refused_text;
    const char *allow; /* the method of a 405 */

    struct buf response;
    bool keep_alive;
    struct buf rest; /* bytes that followed the request */
    size_t lingered; /* bytes discarded while lingering */
    bool driving;
    bool counted_as_member; /* included in the sender's `requests` */
    bool closed;
    struct net_timer end; /* frees it after inbound_hand_over */
};

/* ---- inbound_check.c: routing and validation ----------------------------- */

/* Validates a complete request head. Sets `purpose` and its fields, or `refused`. */
void inbound_judge(struct inbound *inbound);
/* Sets `refused` and returns false unless the node accepts the sender's process. */
bool inbound_check_process(struct inbound *inbound);
/* Returns true if a rejected request may be logged. Allows 10 lines per 10 seconds,
 * so that clients cannot flood the server log. */
bool inbound_may_complain(struct inbound *inbound);

/* ---- inbound.c ----------------------------------------------------------- */

void inbound_refuse(struct inbound *inbound, unsigned status, const char *text);
/* Sends the response. The request must be complete or refused. */
void inbound_respond(struct inbound *inbound, unsigned status,
                     const char *content_type, struct bytes body);

/* Ends the inbound, and passes its connection to the caller. */
struct conn *inbound_hand_over(struct inbound *inbound);

/* ---- inbound_serve.c: handling of complete requests ---------------------- */

void inbound_serve(struct inbound *inbound);
/* Detaches the pending request when its connection closes, so that peers_respond
 * discards the response. */
void inbound_forget_request(struct inbound *inbound);
extern const struct download_events inbound_download_events;

#endif
