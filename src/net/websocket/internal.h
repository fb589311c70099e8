/* Declares the internal interfaces of the WebSocket module. */
#ifndef CHORAD_WEBSOCKET_INTERNAL_H
#define CHORAD_WEBSOCKET_INTERNAL_H

#include "chorad/base/budget.h"
#include "chorad/websocket.h"

#include <wslay/wslay.h>

/* A message that waits to be sent has so much beside its bytes. */
#define MESSAGE_COST ((size_t)128)

/* The longest head has 14 bytes, a whole control frame 6 and 125. */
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
        WS_CLOSING, /* we close: the client's answer is awaited */
        WS_OVER,    /* the handler has been told, or will never be */
    } state;
    struct shard_timer check;

    /* ---- in ---- */
    struct buf held;                       /* read and not looked at yet, */
    size_t held_used;                      /* but for so many bytes */
    struct bytes feed;                     /* what the library may take now */
    uint8_t start[START_MAX];              /* of a frame, */
    size_t start_n;                        /* so much of it */
    uint64_t payload_left;                 /* behind the start */
    unsigned frames;                       /* begun in this turn */
    struct budget_reservation reservation; /* for a large message */
    size_t unsent_charged;
    struct buf message; /* its fragments so far */
    bool in_message;
    bool in_control;    /* the frame is none of the message */
    bool paused;        /* by the handler */
    uint64_t begun_ns;  /* when what is being read began; 0: nothing is */
    uint64_t heard_ns;  /* when bytes last came, or could come again */
    uint64_t pinged_ns; /* a ping of ours that nothing has come after, or 0 */

    /* ---- out ---- */
    struct fragments fragments;
    bool full;
    unsigned close_code; /* to be sent behind the queue; 0: none, or sent */
    char *close_reason;
    uint64_t output_ns;  /* when the socket last had room */
    uint64_t closing_ns; /* when the state was WS_OPEN last */
};

/* The connection's protocol once the handshake is over; its argument is a
 * struct websocket that has its config and its user. */
extern const struct connection_protocol websocket_protocol;

/* ---- fragments.c ----------------------------------------------------- */

/* Copies a part of the open message, or begins a message. The library must have
 * read all of the previous one. Returns 0 or an error of the library. */
int fragments_add(struct fragments *fragments, wslay_event_context_ptr library,
                  uint8_t opcode, struct bytes part, bool last);

/* ---- receive.c ------------------------------------------------------- */

/* The library's callbacks for what comes in; their argument is the websocket.
 */
void receive_set_callbacks(struct wslay_event_callbacks *callbacks);
/* Reads messages, as many as may be read now, and holds the rest. */
void receive_input(struct websocket *ws, struct bytes in);
/* A new turn: goes on with what is held. */
void receive_held(struct websocket *ws);
/* A frame may be read, in the next turn if not in this one. */
bool receive_is_open(const struct websocket *ws);
/* No more may be read from the socket in this turn; in the next, if it is open. */
bool receive_is_held(const struct websocket *ws);

#endif
