/* Declares an inbound connection, which serves one request at a time.
 *
 *   HEAD --request line and headers--> BODY --whole--> WAITING --> ANSWERING
 *    ^                                                                |  |
 *    `----------------------- the next request -----------------------'  |
 *                                                 nothing follows: LINGERING
 *
 * What comes behind a request is kept until that has been answered. */
#ifndef CHORAD_PEER_INBOUND_H
#define CHORAD_PEER_INBOUND_H

#include "download.h"
#include "internal.h"

#define INBOUND_FROM_REMOVED "cannot process message from removed member"

/* A message that comes without a stream; etcd has no limit. */
#define INBOUND_MESSAGE_MAX ((size_t)FRAME_MAX)
/* All that are on their way at a time; the same from those we don't know. */
#define INBOUND_BODIES_MAX ((size_t)1 << 30)
#define INBOUND_STRANGERS_MAX ((size_t)128 << 20)
/* Any other request's body: they carry an id or a revision. */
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
    struct inbound *prev;
    struct inbound *next;
    struct conn *conn;
    enum inbound_state state;
    enum inbound_purpose purpose;
    struct http1_reader reader;
    uint64_t begun_ms; /* when the request's first byte came */
    struct buf path;   /* decoded, without the query, ended by a zero */
    struct buf body;
    size_t body_max;
    size_t bodies_max; /* of all connections together */
    size_t counted;    /* of peers->body_bytes */
    uint64_t sender;   /* who it says that it is; RAFT_NONE: it doesn't */
    struct stream_writer *writer; /* INBOUND_STREAM */
    struct download *download;
    const struct peers_route *route; /* NULL: there is none */
    struct peers_request *request;   /* being answered by its route */

    unsigned refused; /* the status, decided before the body was read */
    const char *refused_text;
    const char *allow; /* the method of a 405 */

    struct buf response;
    bool keep_alive;
    struct buf rest; /* came behind the request */
    size_t lingered; /* bytes that nobody wanted */
    bool driving;
    bool counted_as_member; /* counted as one of the sender's */
    bool closed;
    struct net_timer end; /* of one whose connection is a stream now */
};

/* ---- inbound_check.c: what a request is for, and whether it may be ------- */

/* The head is there: sets the purpose and what goes with it, or `refused`. */
void inbound_judge(struct inbound *inbound);

/* ---- inbound.c ----------------------------------------------------------- */

/* Whether a line about what an unknown client does may be logged: not more than
 * some in ten seconds, or whoever asks for it fills the log. */
bool inbound_may_complain(struct inbound *inbound);
void inbound_refuse(struct inbound *inbound, unsigned status, const char *text);
/* The answer, from any state in which the request is whole or refused. */
void inbound_respond(struct inbound *inbound, unsigned status,
                     const char *content_type, struct bytes body);

/* It ends; its connection is the caller's. */
struct conn *inbound_hand_over(struct inbound *inbound);

/* ---- inbound_serve.c: what is done when a request is whole --------------- */

void inbound_serve(struct inbound *inbound);
/* The connection ends before its request has been answered. */
void inbound_forget_request(struct inbound *inbound);
extern const struct download_events inbound_download_events;

#endif
