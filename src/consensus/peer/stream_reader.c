/* Dials a stream to a peer and receives messages on it.
 *
 *   waiting --redial--> dialing --> request sent --200--> streaming
 *      ^                   |             |                    |
 *      `-------------------+-------------+--------------------'
 *                 error, refusal, EOF or timeout
 */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/log.h"
#include "chorad/base/queue.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Maximum bytes that are kept from the body of an error response. */
#define TEXT_MAX ((size_t)512)
/* Minimum interval between log lines for the same failure. */
#define STREAM_LOG_AGAIN_MS 30000
/* The timeout for opening a stream stops doubling once it has reached this
 * value. */
#define ATTEMPT_MAX_MS 10000
/* A peer responds with WIRE_UNDECIDED while it checks which process has this
 * member's id. The request is then repeated after UNDECIDED_MS, up to
 * UNDECIDED_MAX times, before that response counts as a failure. */
#define UNDECIDED_MS 20
#define UNDECIDED_MAX 40

static void on_stream_reader_data(void *arg, struct bytes in);
static void on_stream_reader_ended(void *arg, const char *why);

static const struct conn_events reader_conn_events = {
    on_stream_reader_data, on_stream_reader_ended, NULL};

static struct peers *peers_of(const struct stream_reader *reader)
{
    return reader->peer->peers;
}

/* ---- ending -------------------------------------------------------------- */

static void drop_stream_reader(struct stream_reader *reader)
{
    struct peers *peers = peers_of(reader);

    net_timer_stop(&peers->net, &reader->redial);
    net_timer_stop(&peers->net, &reader->attempt);
    if (reader->dial != NULL)
        dial_cancel(reader->dial);
    if (reader->conn != NULL)
        conn_close(reader->conn, NULL, NULL);
    reader->dial = NULL;
    reader->conn = NULL;
    if (reader->streaming)
        metric_add(reader->peer->metrics.streams, -1);
    reader->streaming = false;
    if (reader->kind == FRAME_MESSAGE)
        peer_note_dial(reader->peer, false);
}

/* Frees the parsers of the previous connection. They must not be in use on the
 * stack. */
static void clear_stream_reader(struct stream_reader *reader)
{
    http1_reader_close(&reader->reader);
    frame_reader_close(&reader->frames);
    reader->text.len = 0;
    reader->verdict = PEERS_ACCEPT;
}

static void log_stream_reader_failure(struct stream_reader *reader,
                                      const char *why)
{
    uint64_t now = net_now_ms(&peers_of(reader)->net);
    struct logged_failure *logged =
        &reader->logged[reader->picked < reader->peer->urls.upgraded];

    if (strncmp(logged->why, why, sizeof(logged->why) - 1) == 0 &&
        now - logged->at_ms < STREAM_LOG_AGAIN_MS)
        return;
    logged->at_ms = now;
    (void)snprintf(logged->why, sizeof(logged->why), "%s", why);
    log_warn("could not open a TCP stream from remote peer",
             LOG_STR("stream-reader-type", frame_kind_name(reader->kind)),
             LOG_HEX("remote-peer-id", reader->peer->id),
             LOG_STR("error", why));
}

static void dial_later(struct stream_reader *reader)
{
    struct peers *peers = peers_of(reader);

    net_timer_set(&peers->net, &reader->redial, peers->limits.redial_ms);
}

/* Redials after a long delay, because a peer that sent an invalid message would
 * repeat it at once. */
static void dial_much_later(struct stream_reader *reader)
{
    struct peers *peers = peers_of(reader);

    net_timer_set(&peers->net, &reader->redial, peers->limits.refused_ms);
}

/* Adapts the timeout for opening a stream. It starts short, because a proxy may
 * accept a connection and hold it while its backend is down. After a timeout,
 * it doubles only if the peer has opened a stream or responded to a probe since
 * the previous attempt. The link or the peer is then slow, and a short timeout
 * would keep the stream from ever opening. */
static void adapt_attempt_limit(struct stream_reader *reader)
{
    uint64_t took_ms =
        net_now_ms(&peers_of(reader)->net) - reader->dialed_at_ms;

    if (took_ms >= reader->attempt_ms && reader->attempt_ms < ATTEMPT_MAX_MS &&
        reader->signs_of_life != reader->peer->signs_of_life)
        reader->attempt_ms *= 2;
    reader->signs_of_life = reader->peer->signs_of_life;
}

/* Handles a failure to open the stream, and schedules a dial to the next
 * URL. */
static void fail_stream_reader(struct stream_reader *reader, const char *why)
{
    log_stream_reader_failure(reader, why);
    adapt_attempt_limit(reader);
    drop_stream_reader(reader);
    /* This has no effect if another connection has already moved on from this
     * URL. */
    peer_urls_rotate(&reader->peer->urls, reader->picked);
    peer_inactive(reader->peer, "dial", frame_kind_name(reader->kind), why);
    dial_later(reader);
}

static void reset_attempt_limit(struct stream_reader *reader)
{
    reader->attempt_ms = peers_of(reader)->limits.attempt_ms;
    reader->signs_of_life = reader->peer->signs_of_life;
}

/* Handles the loss of an open stream. An orderly close does not mark the peer
 * as inactive; a failed redial does. */
static void lose_stream_reader(struct stream_reader *reader, const char *why,
                               bool orderly)
{
    log_warn("lost TCP streaming connection with remote peer",
             LOG_STR("stream-reader-type", frame_kind_name(reader->kind)),
             LOG_HEX("remote-peer-id", reader->peer->id),
             LOG_STR("error", why));
    drop_stream_reader(reader);
    if (!orderly)
        peer_inactive(reader->peer, "read", frame_kind_name(reader->kind), why);
    death_stream_ended(reader->peer);
    reset_attempt_limit(reader);
    dial_later(reader);
}

static void on_attempt_timeout(struct net_timer *timer)
{
    struct stream_reader *reader =
        container_of(timer, struct stream_reader, attempt);

    fail_stream_reader(reader, reader->dial != NULL
                                   ? "TLS handshake timeout"
                                   : "no response: i/o timeout");
}

/* ---- the response -------------------------------------------------------- */

static int on_stream_head(void *arg)
{
    struct stream_reader *reader = arg;
    struct peer *peer = reader->peer;
    uint64_t origin;

    reader->text.len = 0;
    if (reader->reader.status != 200)
        return 0;
    reader->verdict = peers_admit(peer->peers, peer->id, &reader->reader);
    if (reader->verdict != PEERS_ACCEPT)
        return ERR_INVALID;
    (void)peers_judge_process(peer->peers, peer->id, &reader->reader, true);
    reader->process_id = wire_process_id(&reader->reader);
    reader->undecided = 0;
    /* The body of this response is an endless sequence of frames. */
    reader->streaming = true;
    metric_add(peer->metrics.streams, 1);
    memset(reader->logged, 0, sizeof(reader->logged));
    net_timer_stop(&peer->peers->net, &reader->attempt);
    peer->runs_chorad =
        wire_parse_id(http1_value(&reader->reader, WIRE_ORIGIN), &origin);
    peer->runs_etcd = !peer->runs_chorad;
    peer->reads_hashed_logins =
        strcmp(http1_value(&reader->reader, WIRE_LOGINS), "hashed") == 0;
    reader->direct = peer->runs_chorad && origin != 0 &&
                     origin == conn_origin(reader->conn, true);
    peer->minor_version = wire_minor_version(&reader->reader);
    peer_active(peer);
    peer_note_dial(peer, true);
    peer_urls_note_response(&peer->urls, reader->picked);
    death_stream_up(peer, true, reader->kind);
    log_info("established TCP streaming connection with remote peer",
             LOG_STR("stream-reader-type", frame_kind_name(reader->kind)),
             LOG_HEX("remote-peer-id", peer->id));
    return 0;
}

static int on_stream_message(void *arg, const struct raft_message *message)
{
    struct stream_reader *reader = arg;

    reader->delivered = true;
    if (peers_receive(peers_of(reader), reader->peer->id, message) != NULL)
        return ERR_INVALID;
    /* The node may have removed the peer meanwhile. */
    return reader->conn != NULL ? 0 : ERR_CANCELED;
}

static int on_stream_body(void *arg, struct bytes part)
{
    struct stream_reader *reader = arg;

    if (reader->streaming)
        return frame_read(&reader->frames, part, NULL, on_stream_message,
                          reader);
    if (part.len > TEXT_MAX - reader->text.len)
        part.len = TEXT_MAX - reader->text.len;
    buf_append(&reader->text, part.data, part.len);
    return 0;
}

static int on_stream_whole(void *arg)
{
    (void)arg;
    return 0;
}

static const struct http1_events reader_wire_events = {
    on_stream_head, on_stream_body, on_stream_whole};

static bool has_text(const struct stream_reader *reader, int len,
                     const char *text)
{
    return bytes_cmp(bytes_of(reader->text.data, (size_t)len),
                     bytes_of_string(text)) == 0;
}

/* Handles a complete response whose status is not 200. */
static void end_without_stream(struct stream_reader *reader)
{
    struct peer *peer = reader->peer;
    const struct peers_config *config = &peer->peers->config;
    unsigned status = reader->reader.status;
    char why[160];
    int len = (int)reader->text.len;

    while (len > 0 && reader->text.data[len - 1] == '\n')
        len--;
    if (has_text(reader, len, WIRE_UNDECIDED) &&
        reader->undecided < UNDECIDED_MAX) {
        reader->undecided++;
        drop_stream_reader(reader);
        net_timer_set(&peer->peers->net, &reader->redial, UNDECIDED_MS);
        return;
    }
    /* A 404 means that the peer does not know this member. It may not have
     * applied this member's addition yet. */
    if (status == 404)
        (void)snprintf(why, sizeof(why),
                       "peer %" PRIx64 " failed to find local node %" PRIx64,
                       peer->id, peer->peers->self.member_id);
    else
        (void)snprintf(
            why, sizeof(why), "http status %u: %.*s", status,
            len < 80 ? len : 80,
            reader->text.data != NULL ? (const char *)reader->text.data : "");
    fail_stream_reader(reader, why);
    if (status == 410)
        peers_notify_removed(peer->peers, peer->id,
                             has_text(reader, len, WIRE_REMOVED_VERIFIED));
    else if (has_text(reader, len, WIRE_COPY) && config->judged_copy != NULL)
        config->judged_copy(config->arg, peer->id);
    else if (has_text(reader, len, WIRE_CLUSTER_MISMATCH))
        peers_warn_other_cluster(peer->peers);
}

/* ---- the connection ------------------------------------------------------ */

static void notify_node(struct stream_reader *reader)
{
    struct peers *peers = peers_of(reader);
    uint64_t bytes = reader->frames.message_bytes;

    /* The metric is updated and the node is notified once per read, not per
     * message. */
    if (bytes != reader->counted)
        metric_add(reader->peer->metrics.received_bytes,
                   (double)(bytes - reader->counted));
    reader->counted = bytes;
    if (!reader->delivered)
        return;
    reader->delivered = false;
    if (!peers->closing)
        peers->config.received_all(peers->config.arg);
}

/* Closes a stream that carried undecodable bytes or a refused message. */
static void end_refused(struct stream_reader *reader, int err)
{
    const char *why = err == ERR_INVALID  ? "invalid Raft message"
                      : err == ERR_TOOBIG ? "message too large"
                                          : "malformed stream";

    /* peers_receive has already counted and logged a refused message. */
    if (err != ERR_INVALID)
        peers_refused(peers_of(reader), "no-message", reader->peer->id, NULL,
                      why);
    lose_stream_reader(reader, why, false);
    dial_much_later(reader);
}

static const char *bad_response_reason(const struct stream_reader *reader)
{
    if (reader->verdict == PEERS_ACCEPT)
        return "malformed response";
    return reader->verdict == PEERS_RETRY ? WIRE_DEFERRED
                                          : WIRE_HISTORY_MISMATCH;
}

static void on_stream_reader_data(void *arg, struct bytes in)
{
    struct stream_reader *reader = arg;
    const struct conn *conn = reader->conn;
    size_t used;
    int err = http1_read(&reader->reader, in, &used);

    notify_node(reader);
    /* The node's callbacks may have closed the stream. */
    if (reader->conn != conn)
        return;
    if (err < 0 && reader->streaming)
        end_refused(reader, err);
    else if (err < 0)
        fail_stream_reader(reader, bad_response_reason(reader));
    else if (reader->reader.whole && reader->streaming)
        lose_stream_reader(reader, "stream closed by peer", true);
    else if (reader->reader.whole)
        end_without_stream(reader);
}

static void on_stream_reader_ended(void *arg, const char *why)
{
    struct stream_reader *reader = arg;

    /* Only a stream that never opened makes the reader move on to the next
     * URL. */
    if (reader->streaming)
        lose_stream_reader(reader, why, strcmp(why, CONN_EOF) == 0);
    else
        fail_stream_reader(reader, why);
}

static void on_stream_reader_dialed(void *arg, struct conn *conn,
                                    const char *why)
{
    struct stream_reader *reader = arg;
    struct peers *peers = peers_of(reader);
    struct peer *peer = reader->peer;
    const struct url *url = peer_urls_pick(&peer->urls);
    char path[64];
    char *host;
    int err;

    reader->dial = NULL;
    /* The member may have lost its URLs during the dial. */
    if (conn == NULL || url == NULL) {
        if (conn != NULL)
            conn_close(conn, NULL, NULL);
        fail_stream_reader(reader,
                           conn != NULL ? "the peer has no usable URL" : why);
        return;
    }
    (void)snprintf(path, sizeof(path), "/raft/stream/%s/%" PRIx64,
                   reader->kind == FRAME_MSGAPP ? "msgapp" : "message",
                   peers->self.member_id);
    host = url_authority(url);
    struct wire_request request = {.method = "GET",
                                   .host = host,
                                   .path = path,
                                   .raft_to = peer->id,
                                   .body_len = WIRE_NO_BODY};
    reader->conn = conn;
    http1_reader_init(&reader->reader, HTTP1_RESPONSE, &reader_wire_events,
                      reader);
    frame_reader_init(&reader->frames, reader->kind, peers->self.member_id,
                      peer->id);
    reader->counted = 0;
    conn_use(conn, &reader_conn_events, reader);
    conn_limit(conn, peers->limits.read_ms, peers->limits.write_ms);
    wire_put_request(&reader->text, &peers->self, &request);
    free(host);
    uv_buf_t piece =
        uv_buf_init((char *)reader->text.data, (unsigned)reader->text.len);
    err = conn_write(conn, &piece, 1);
    if (err < 0)
        fail_stream_reader(reader, uv_strerror(err));
}

static void on_redial(struct net_timer *timer)
{
    struct stream_reader *reader =
        container_of(timer, struct stream_reader, redial);
    struct peers *peers = peers_of(reader);
    const struct url *url = peer_urls_pick(&reader->peer->urls);

    /* Free the previous connection's parsers in this timer callback, because
     * the connection may have been closed from inside a parser's callback. */
    clear_stream_reader(reader);
    if (peers->suspended)
        return;
    if (url == NULL) {
        dial_later(reader);
        return;
    }
    reader->picked = reader->peer->urls.picked;
    reader->dial = dial_start(&peers->net, url, reader->attempt_ms,
                              on_stream_reader_dialed, reader);
    reader->dialed_at_ms = net_now_ms(&peers->net);
    /* This timer fires after the dial's own timeout, which reports a more
     * specific reason. */
    net_timer_set(&peers->net, &reader->attempt, reader->attempt_ms + 10);
}

void stream_reader_open(struct stream_reader *reader, struct peer *peer,
                        enum frame_kind kind)
{
    reader->peer = peer;
    reader->kind = kind;
    reader->redial.due = on_redial;
    reader->attempt.due = on_attempt_timeout;
    reset_attempt_limit(reader);
    net_timer_set(&peer->peers->net, &reader->redial, 0);
}

void stream_reader_restart(struct stream_reader *reader)
{
    drop_stream_reader(reader);
    net_timer_set(&peers_of(reader)->net, &reader->redial, 0);
}

void stream_reader_close(struct stream_reader *reader)
{
    drop_stream_reader(reader);
}

void stream_reader_free(struct stream_reader *reader)
{
    clear_stream_reader(reader);
    buf_close(&reader->text);
}
