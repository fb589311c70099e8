/* Sends messages on a stream that a peer has dialed. They are queued until the
 * loop is about to poll, then written in batches of up to about
 * STREAM_WRITER_BATCH bytes. Each batch is one HTTP chunk and one write. */
#include "internal.h"

#include "chorad/base/log.h"

static void on_stream_writer_data(void *arg, struct bytes in);
static void on_stream_writer_ended(void *arg, const char *why);
static void on_stream_writer_written(void *arg);

static const struct conn_events events = {
    on_stream_writer_data, on_stream_writer_ended, on_stream_writer_written};

void stream_writer_init(struct stream_writer *writer, struct peer *peer,
                        enum frame_kind kind)
{
    writer->peer = peer;
    writer->kind = kind;
}

static void count_sent(struct stream_writer *writer)
{
    uint64_t bytes = writer->writer.message_bytes;

    if (bytes == writer->counted)
        return;
    metric_add(writer->peer->metrics.sent_bytes,
               (double)(bytes - writer->counted));
    writer->counted = bytes;
}

static bool has_queued(const struct stream_writer *writer)
{
    return writer->queue.count > 0 || writer->heartbeats.count > 0;
}

/* Closes the connection and drops the queued messages. Returns true if any were
 * queued or a write was pending. */
static bool drop_stream_writer(struct stream_writer *writer)
{
    bool lost = writer->busy || has_queued(writer);

    if (writer->conn == NULL)
        return false;
    /* Every caller but stream_writer_close reports a loss with
     * peer_unreachable, so that a leader resends the lost entries. */
    conn_close(writer->conn, NULL, NULL);
    writer->conn = NULL;
    writer->busy = false;
    out_reset(&writer->out);
    mqueue_clear(&writer->queue);
    mqueue_clear(&writer->heartbeats);
    return lost;
}

void stream_writer_close(struct stream_writer *writer)
{
    (void)drop_stream_writer(writer);
    out_close(&writer->out);
    mqueue_close(&writer->queue);
    mqueue_close(&writer->heartbeats);
}

static void lose_stream_writer(struct stream_writer *writer, const char *why)
{
    struct peer *peer = writer->peer;

    log_warn("lost TCP streaming connection with remote peer",
             LOG_STR("stream-writer-type", frame_kind_name(writer->kind)),
             LOG_HEX("remote-peer-id", peer->id), LOG_STR("error", why));
    if (drop_stream_writer(writer)) {
        metric_inc(peer->metrics.sent_failures);
        peer_inactive(peer, "write", frame_kind_name(writer->kind), why);
        peer_unreachable(peer);
    }
    death_stream_ended(peer);
}

static void on_stream_writer_data(void *arg, struct bytes in)
{
    (void)arg;
    /* The peer sends nothing on this stream, so any input is ignored. */
    (void)in;
}

static void on_stream_writer_ended(void *arg, const char *why)
{
    lose_stream_writer(arg, why);
}

/* ---- writing ------------------------------------------------------------- */

/* Reserves space for the chunk's size line, which write_chunk fills in. */
static void begin_chunk(struct stream_writer *writer)
{
    uint8_t *p = out_reserve(&writer->out, WIRE_CHUNK_HEAD);

    out_added(&writer->out, p + WIRE_CHUNK_HEAD);
}

/* Writes the chunk. Returns false if the write is still pending or the
 * connection has failed. */
static bool write_chunk(struct stream_writer *writer)
{
    struct peers *peers = writer->peer->peers;
    struct out *out = &writer->out;
    size_t n;
    int err;

    wire_put_chunk_head(out->copied.data, out->len - WIRE_CHUNK_HEAD);
    out_append(out, WIRE_CHUNK_END, sizeof(WIRE_CHUNK_END) - 1);
    n = out_pieces(out, peers->pieces);
    count_sent(writer);
    err = conn_write(writer->conn, peers->pieces, n);
    if (err == 0 && !conn_is_writing(writer->conn)) {
        out_reset(out);
        return true;
    }
    writer->busy = true;
    if (err < 0)
        lose_stream_writer(writer, uv_strerror(err));
    return false;
}

/* Returns true if a heartbeat or its response should be sent ahead of the
 * queue. Forwarded proposals share the stream with heartbeats, and can fill it
 * for longer than an election timeout. Raft tolerates reordering, but messages
 * keep their order unless there is such a backlog. */
static bool overtakes(const struct stream_writer *writer,
                      const struct raft_message *message)
{
    return (message->type == RAFT_MSG_HEARTBEAT ||
            message->type == RAFT_MSG_HEARTBEAT_RESP) &&
           (writer->queue.bytes >= STREAM_WRITER_BATCH ||
            writer->heartbeats.count > 0);
}

static struct mqueue *next_queue(struct stream_writer *writer)
{
    return writer->heartbeats.count > 0 ? &writer->heartbeats : &writer->queue;
}

void stream_writer_flush(struct stream_writer *writer)
{
    size_t written = 0;

    while (writer->conn != NULL && !writer->busy && has_queued(writer)) {
        /* The writer yields to the loop's other work, and sends the rest in the
         * next flush. */
        if (written >= STREAM_WRITER_TURN) {
            peers_flush_soon(writer->peer->peers);
            return;
        }
        begin_chunk(writer);
        while (has_queued(writer) &&
               !out_is_full(&writer->out, STREAM_WRITER_BATCH)) {
            struct raft_message message;
            mqueue_pop(next_queue(writer), &message);
            frame_write(&writer->writer, &writer->out, &message);
            raft_message_close(&message);
        }
        written += writer->out.len;
        if (!write_chunk(writer))
            return;
    }
}

static void on_stream_writer_written(void *arg)
{
    struct stream_writer *writer = arg;

    writer->busy = false;
    out_reset(&writer->out);
    stream_writer_flush(writer);
}

void stream_writer_show_alive(struct stream_writer *writer)
{
    /* Pending or queued data makes a keepalive unnecessary. */
    if (writer->conn == NULL || writer->busy || has_queued(writer))
        return;
    /* The peer closes a stream that is silent for too long. */
    begin_chunk(writer);
    frame_write_alive(&writer->writer, &writer->out);
    (void)write_chunk(writer);
}

bool stream_writer_push(struct stream_writer *writer,
                        struct raft_message *message)
{
    const struct peers_limits *limits = &writer->peer->peers->limits;
    struct mqueue *queue =
        overtakes(writer, message) ? &writer->heartbeats : &writer->queue;

    /* The queue is bounded, so that a slow peer cannot exhaust memory. Raft
     * tolerates the loss of messages. */
    if (queue->count >= limits->queue_messages ||
        queue->bytes >= limits->queue_bytes) {
        raft_message_close(message);
        return false;
    }
    mqueue_push(queue, message);
    return true;
}

void stream_writer_detach(struct stream_writer *writer)
{
    if (writer->conn == NULL)
        return;
    log_warn("closed TCP streaming connection with remote peer",
             LOG_STR("stream-writer-type", frame_kind_name(writer->kind)),
             LOG_HEX("remote-peer-id", writer->peer->id));
    if (drop_stream_writer(writer))
        peer_unreachable(writer->peer);
}

void stream_writer_attach(struct stream_writer *writer, struct conn *conn,
                          uint64_t process_id)
{
    struct peer *peer = writer->peer;
    const struct peers_limits *limits = &peer->peers->limits;
    struct out *out = &writer->out;

    /* The peer dials again when it has lost a stream, which may still appear
     * open on this side. */
    stream_writer_detach(writer);
    writer->conn = conn;
    writer->process_id = process_id;
    writer->counted = 0;
    frame_writer_init(&writer->writer, writer->kind);
    conn_use(conn, &events, writer);
    conn_limit(conn, 0, limits->write_ms);
    conn_user_timeout(conn, (unsigned)limits->write_ms);
    wire_put_stream_head(&out->copied, &peer->peers->self,
                         conn_origin(conn, false));
    out->len = out->copied.len;
    peer_active(peer);
    peer->signs_of_life++;
    death_stream_up(peer, false, writer->kind);
    log_info("established TCP streaming connection with remote peer",
             LOG_STR("stream-writer-type", frame_kind_name(writer->kind)),
             LOG_HEX("remote-peer-id", peer->id));
    /* The response head is sent at once, without waiting for a message. */
    uv_buf_t piece =
        uv_buf_init((char *)out->copied.data, (unsigned)out->copied.len);
    int err = conn_write(conn, &piece, 1);
    if (err == 0 && !conn_is_writing(conn))
        out_reset(out);
    else
        writer->busy = true;
    if (err < 0)
        lose_stream_writer(writer, uv_strerror(err));
}
