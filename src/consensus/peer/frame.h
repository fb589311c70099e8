/* Encodes and decodes the frames of the two stream types. Pure.
 *
 *   message   u64 BE length, raftpb.Message
 *   msgappv2  0                                  keepalive
 *             1, u64 BE n, n x (u64 BE length, raftpb.Entry), u64 BE commit
 *                                                an append that continues
 *                                                the previous one
 *             2, u64 BE length, raftpb.Message   any append
 *
 * Frame 1 omits the term and index, which both ends remember. It is used when the
 * preceding entry is the last one sent and has the message's term. The keepalive of
 * the message stream is a heartbeat whose sender and recipient are 0.
 * Source: etcd's rafthttp, msgappv2_codec.go, msg_codec.go. */
#ifndef CHORAD_PEER_FRAME_H
#define CHORAD_PEER_FRAME_H

#include "chorad/raft.h"
#include "out.h"

enum frame_kind { FRAME_MSGAPP, FRAME_MESSAGE };
/* Returns the name that etcd logs, such as "stream MsgApp v2". */
const char *frame_kind_name(enum frame_kind kind);

/* The first byte of a msgappv2 frame. */
enum { MSGAPP_ALIVE = 0, MSGAPP_ENTRIES = 1, MSGAPP_MESSAGE = 2 };

/* Maximum size of one message, as in etcd. */
#define FRAME_MAX (UINT64_C(512) << 20)
/* Maximum size of the message that precedes the image in a snapshot request. */
#define FRAME_SNAPSHOT_MAX (UINT64_C(64) << 20)

/* ---- writing ------------------------------------------------------------- */

struct frame_writer {
    enum frame_kind kind;
    uint64_t term;
    uint64_t index;
    uint64_t message_bytes; /* of raftpb written since the start */
};

void frame_writer_init(struct frame_writer *w, enum frame_kind kind);
/* Appends the message's frame to `out`, which references large payloads in place. */
void frame_write(struct frame_writer *w, struct out *out,
                 const struct raft_message *message);
/* Appends a keepalive frame to `out`. */
void frame_write_alive(const struct frame_writer *w, struct out *out);

/* ---- reading ------------------------------------------------------------- */

/* Progress in determining the length of an incomplete frame. */
struct frame_scan {
    uint64_t at;
    uint64_t entries_left;
    uint64_t need; /* frame bytes required before the scan can continue */
    bool whole;    /* `need` is the frame's length */
    bool started;
};

struct frame_reader {
    enum frame_kind kind;
    uint64_t max;
    uint64_t local;
    uint64_t remote;
    uint64_t term;
    uint64_t index;
    uint64_t message_bytes; /* of raftpb read since the start */
    struct frame_scan scan;
    struct shared *held; /* an incomplete frame */
    size_t held_len;
    struct raft_entry *entries;
    size_t entry_cap;
};

/* `local` and `remote` become `to` and `from` for frames that omit them. */
void frame_reader_init(struct frame_reader *r, enum frame_kind kind,
                       uint64_t local, uint64_t remote);
void frame_reader_close(struct frame_reader *r);

/* Receives a borrowed message. Its entries have owners, so the callee can keep them
 * by taking references. A nonzero result stops frame_read, which returns it. */
typedef int (*frame_cb)(void *arg, const struct raft_message *message);

/* Consumes the next bytes of the stream, split at any point, and calls `message` for
 * each completed message. Skips unknown message types. Sets *used (may be NULL) to
 * the bytes consumed, which can be fewer than in.len if the callback stops it. After
 * ERR_CORRUPT or ERR_TOOBIG the stream is unusable. */
int frame_read(struct frame_reader *r, struct bytes in, size_t *used,
               frame_cb message, void *arg);

/* Gives each entry with a payload a reference on `owner`, which must contain the
 * payloads. If `owner` is NULL, first copies the range that spans them into one new
 * buffer. */
void frame_adopt(struct raft_entry *entries, size_t count,
                 struct shared *owner);

#endif
