/* Declares the internal interfaces of the WebSocket module. */
#ifndef CHORAD_WEBSOCKET_INTERNAL_H
#define CHORAD_WEBSOCKET_INTERNAL_H

#include "chorad/base/budget.h"
#include "chorad/websocket.h"

#include <wslay/wslay.h>

/* The overhead that is counted for each queued message, in bytes. */
#define MESSAGE_COST ((size_t)128)

/* The longest frame *start*: a data frame's header (14 bytes), or a whole
 * control frame (6 + 125 bytes). */
#define START_MAX 131

/* The outgoing message that is sent in fragments. There is at most one. */
struct fragments {
    struct buf data; /* freed whenever the library has read all of it */
    size_t sent;     /* bytes of `data` that the library has read */
    bool open;       /* the handler has not given the last part yet */
    bool starved;    /* the library has sent everything, and waits for a part */
};

struct websocket {
    const struct websocket_config *config;
    void *user;
    struct connection *connection;
    wslay_event_context_ptr library;
    enum {
        WS_OPEN,
        WS_CLOSING, /* waiting for the client's Close frame */
        WS_OVER,    /* on_closed has been called */
    } state;
    struct shard_timer check;

    /* ---- in ---- */
    struct buf held;                       /* received but not yet parsed */
    size_t held_used;                      /* consumed bytes of `held` */
    struct bytes feed;                     /* input available to the library */
    uint8_t start[START_MAX];              /* start of the current frame */
    size_t start_n;                        /* bytes in `start` */
    uint64_t payload_left;                 /* unread bytes after the start */
    unsigned frames;                       /* begun since the quota reset */
    struct budget_reservation reservation; /* for a large message */
    size_t unsent_charged;
    struct buf message; /* its fragments so far */
    bool in_message;
    bool in_control;    /* the current frame is a control frame */
    bool paused;        /* by the handler */
    uint64_t begun_ns;  /* start of the current message or frame; 0: none */
    uint64_t heard_ns;  /* when bytes last arrived, or reading resumed */
    uint64_t pinged_ns; /* our ping with no input since, or 0 */

    /* ---- out ---- */
    struct fragments fragments;
    bool full;
    unsigned close_code; /* to send after the queue; 0: none, or sent */
    char *close_reason;
    uint64_t output_ns;  /* when the socket was last writable */
    uint64_t closing_ns; /* when the state left WS_OPEN */
};

/* The connection's protocol after the handshake. Its argument is a struct
 * websocket with `config` and `user` set. */
extern const struct connection_protocol websocket_protocol;

/* ---- fragments.c ----------------------------------------------------- */

/* Copies a part of the open message, or begins a message. The library must have
 * read all of the previous one. Returns 0 or an error of the library. */
int fragments_add(struct fragments *fragments, wslay_event_context_ptr library,
                  uint8_t opcode, struct bytes part, bool last);

/* ---- receive.c ------------------------------------------------------- */

/* Sets the library's receive callbacks, whose argument is the websocket. */
void receive_set_callbacks(struct wslay_event_callbacks *callbacks);
/* Parses as many frames as are allowed now, and buffers the rest in `held`. */
void receive_input(struct websocket *ws, struct bytes in);
/* Resets the frame quota, and parses the buffered input. */
void receive_held(struct websocket *ws);
/* True if frames may be parsed, ignoring the frame quota. */
bool receive_is_open(const struct websocket *ws);
/* True if the socket must not be read now. If receive_is_open is true,
 * parsing continues with the next receive_held. */
bool receive_is_held(const struct websocket *ws);

#endif
