/* Sends a snapshot to a member in its own POST. The body is the Raft message,
 * followed by the content of a file descriptor in chunks.
 *
 *   WAITING --first bytes--> DIALING --> SENDING --end--> RESPONSE --204--> sent
 *      |                        |           |               |
 *      `------------------------+-----------+---------------'--> failed
 *
 * The connection is dialed only when the first bytes are ready, because the receiver
 * times out after 5 s without data, and an image can take longer to start. */
#ifndef CHORAD_PEER_UPLOAD_H
#define CHORAD_PEER_UPLOAD_H

#include "internal.h"

/* Maximum bytes of one read from the descriptor. */
#define UPLOAD_CHUNK ((size_t)128 << 10)

/* Reads the image: a pipe on the loop, or a file on a worker thread. */
struct source {
    struct net *net;
    int fd;
    bool is_pipe;
    bool busy; /* a libuv file read is pending */
    bool closed;
    uv_pipe_t pipe;
    uv_fs_t read;
    uint8_t *room;                     /* UPLOAD_CHUNK bytes */
    void (*got)(void *arg, ssize_t n); /* bytes in `room`; 0: the end; -errno */
    void (*freed)(void *arg);
    void *arg;
};

/* Initializes the source and takes over `fd`. */
void source_open(struct source *source, struct net *net, int fd, uint8_t *room);
/* Starts one read. Calls `got` later, or at once if the read cannot be started. */
void source_read(struct source *source);
/* Closes the source. Calls `freed` once `room` and the source are no longer in
 * use. */
void source_close(struct source *source);

#endif
