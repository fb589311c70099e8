/* Opens and closes the transport, and writes the queued messages before the
 * loop polls.
 *
 *   peers_send --> queues --before the loop polls--> written in batches
 *                    |
 *                    '--full--> dropped, peer reported as unreachable
 *
 * Raft tolerates dropped messages, and a leader resends lost entries. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/defaults.h"
#include "chorad/base/descriptor_shares.h"
#include "chorad/base/log.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/queue.h"
#include "download.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- flushing before the loop polls -------------------------------------- */

static void free_gone(struct peers *peers)
{
    struct peer *peer;

    while ((peer = peers->gone) != NULL) {
        peers->gone = peer->gone_next;
        peer_free(peer);
    }
}

static void report_unreachable(struct peers *peers)
{
    for (struct peer *peer = peers->list; peer != NULL; peer = peer->next) {
        if (!peer->unreachable || peer->gone)
            continue;
        peer->unreachable = false;
        if (!peer->remote)
            peers->config.unreachable(peers->config.arg, peer->id);
        if (peers->closing)
            return;
    }
}

static void flush_peers(struct peers *peers)
{
    enum loop_timer_part before;

    if (!peers->flush_due || peers->closing)
        return;
    before = loop_timer_part(TURN_PEERS_WRITE);
    peers->flush_due = false;
    (void)uv_idle_stop(&peers->soon);
    /* No closed peer can be in use on the stack here. */
    free_gone(peers);
    for (struct peer *peer = peers->list; peer != NULL; peer = peer->next) {
        /* Votes and heartbeats are written before appends, which can be
         * large. */
        stream_writer_flush(&peer->writers[FRAME_MESSAGE]);
        stream_writer_flush(&peer->writers[FRAME_MSGAPP]);
        pipeline_flush(&peer->pipeline);
    }
    report_unreachable(peers);
    loop_timer_part(before);
}

static void on_peers_before_poll(uv_prepare_t *prepare)
{
    flush_peers(prepare->data);
}

static void on_peers_soon(uv_idle_t *idle)
{
    flush_peers(idle->data);
}

/* ---- sending ------------------------------------------------------------- */

/* Queues the message on a stream, or on the pipeline if no suitable stream is
 * open. As in etcd, appends use their own stream if it is open, so that
 * heartbeats do not wait behind a large append. */
static bool push_message(struct peer *peer, struct raft_message *message)
{
    struct stream_writer *msgapp = &peer->writers[FRAME_MSGAPP];
    struct stream_writer *other = &peer->writers[FRAME_MESSAGE];

    if (message->type == RAFT_MSG_APP && stream_writer_is_up(msgapp))
        return stream_writer_push(msgapp, message);
    if (stream_writer_is_up(other))
        return stream_writer_push(other, message);
    return pipeline_push(&peer->pipeline, message);
}

static void send_one(struct peers *peers, struct raft_message *message)
{
    struct peer *peer = peers_find(peers, message->to);
    enum raft_message_type type = message->type;

    /* Raft may still send to a member that has just been removed. Snapshots
     * must use peers_send_snapshot. */
    if (peer == NULL || type == RAFT_MSG_SNAP) {
        raft_message_close(message);
        return;
    }
    if (push_message(peer, message))
        return;
    metric_inc(peer->metrics.sent_failures);
    if (!peer->unreachable)
        log_warn("dropped internal Raft message since sending buffer is full",
                 LOG_STR("message-type", raft_message_type_name(type)),
                 LOG_HEX("remote-peer-id", peer->id),
                 LOG_BOOL("remote-peer-active", peer->active_since_ns != 0));
    peer->unreachable = true;
}

void peers_send(struct peers *peers, struct raft_message *messages,
                size_t count)
{
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++)
        send_one(peers, &messages[i]);
    peers_flush_soon(peers);
}

/* Sends a keepalive on each idle stream. */
static void on_alive(struct net_timer *timer)
{
    struct peers *peers = container_of(timer, struct peers, alive);

    for (struct peer *peer = peers->list; peer != NULL; peer = peer->next) {
        stream_writer_show_alive(&peer->writers[FRAME_MSGAPP]);
        stream_writer_show_alive(&peer->writers[FRAME_MESSAGE]);
    }
    net_timer_set(&peers->net, &peers->alive, peers->limits.alive_ms);
}

/* ---- lifecycle ----------------------------------------------------------- */

static void set_limits(struct peers *peers)
{
    const struct peers_config *config = &peers->config;
    uint64_t read_ms = config->read_timeout_ms ? config->read_timeout_ms
                                               : DEFAULT_PEER_TIMEOUT_MS;
    uint64_t write_ms = config->write_timeout_ms ? config->write_timeout_ms
                                                 : DEFAULT_PEER_TIMEOUT_MS;

    /* A stream times out after read_ms of silence, so keepalives are sent three
     * times in that period. */
    peers->limits = (struct peers_limits){
        .read_ms = read_ms,
        .write_ms = write_ms,
        .alive_ms = read_ms / 3,
        .refused_ms = 5000,
        .redial_ms = 100,
        .attempt_ms =
            config->election_ms > 1000 ? config->election_ms / 2 : 500,
        .dial_ms = 1000 + config->election_ms,
        .probe_ms = 4000,
        .probe_first_ms = 1000,
        .idle_ms = read_ms,
        .pool_idle_ms = 4500,
        .head_ms = 10000,
        .linger_ms = 1000,
        .upload_stall_ms = 60000,
        .upload_response_ms = UINT64_C(60) * 60 * 1000,
        .queue_messages = 4096,
        .queue_bytes = (size_t)256 << 20,
        .pipeline_messages = 64,
        .inbound_max = descriptor_shares_of(descriptor_limit()).peers,
        .requests_of_one_max = 32,
        .downloads_max = 4,
        .remotes_max = 16,
    };
}

static void set_identity(struct peers *peers)
{
    const struct peers_config *config = &peers->config;
    struct wire_identity *self = &peers->self;
    struct buf urls = {0};

    self->member_id = config->member_id;
    self->cluster_id = config->cluster_id;
    self->process_id = config->process_id;
    (void)snprintf(self->version, sizeof(self->version), "%s", config->version);
    (void)snprintf(self->min_version, sizeof(self->min_version), "%s",
                   config->min_cluster_version);
    /* The URLs are joined with commas, as in etcd's X-PeerURLs header. */
    for (size_t i = 0;
         config->peer_urls != NULL && config->peer_urls[i] != NULL; i++)
        buf_printf(&urls, "%s%s", i > 0 ? "," : "", config->peer_urls[i]);
    if (urls.len > 0)
        self->peer_urls = mem_printf("%.*s", (int)urls.len, urls.data);
    buf_close(&urls);
}

struct peers *peers_open(const struct peers_config *config)
{
    struct peers *peers = mem_zalloc(sizeof(*peers));
    int err;

    /* Timeouts count from libuv's cached time, which is stale after a long
     * startup. */
    uv_update_time(config->loop);
    peers->config = *config;
    peers->snap_dir = mem_strdup(config->snap_dir);
    list_init(&peers->inbound);
    set_limits(peers);
    set_identity(peers);
    /* etcd exports these from startup. */
    (void)metrics_of_saving();
    net_init(&peers->net, config->loop);
    if (config->tls != NULL) {
        peers->net.tls = net_tls_new(config->tls);
        peers->net.tls->is_revoked = config->is_revoked;
        peers->net.tls->arg = config->arg;
    }
    err = uv_prepare_init(config->loop, &peers->before_poll);
    CHECK(err == 0);
    peers->before_poll.data = peers;
    net_handle_opened(&peers->net);
    err = uv_prepare_start(&peers->before_poll, on_peers_before_poll);
    CHECK(err == 0);
    err = uv_idle_init(config->loop, &peers->soon);
    CHECK(err == 0);
    peers->soon.data = peers;
    peers->flush = on_peers_soon;
    net_handle_opened(&peers->net);
    peers->alive.due = on_alive;
    net_timer_set(&peers->net, &peers->alive, peers->limits.alive_ms);
    downloads_clean(peers->snap_dir);
    return peers;
}

static void on_all_closed(struct net *net)
{
    struct peers *peers = container_of(net, struct peers, net);
    void (*closed)(void *) = peers->closed;
    void *arg = peers->closed_arg;

    free_gone(peers);
    net_tls_free(net->tls);
    free(peers->self.peer_urls);
    free(peers->self.identity);
    free(peers->snap_dir);
    free(peers);
    closed(arg);
}

static void on_peers_handle_closed(uv_handle_t *handle)
{
    struct peers *peers = handle->data;

    net_handle_closed(&peers->net);
}

void peers_close(struct peers *peers, void (*closed)(void *arg), void *arg)
{
    CHECK(!peers->closing);
    /* The streams are flushed once more, so that queued messages, such as the
     * MsgTimeoutNow of a leadership transfer, are still sent. */
    for (struct peer *peer = peers->list; peer != NULL; peer = peer->next) {
        stream_writer_flush(&peer->writers[FRAME_MESSAGE]);
        stream_writer_flush(&peer->writers[FRAME_MSGAPP]);
    }
    peers->closing = true;
    peers->closed = closed;
    peers->closed_arg = arg;
    net_timer_stop(&peers->net, &peers->alive);
    uploads_close(peers);
    /* peer_close removes the peer from the list. */
    while (peers->list != NULL)
        peer_close(peers->list, ERR_STOPPED);
    calls_close(peers);
    inbound_close_all(peers);
    uv_close((uv_handle_t *)&peers->before_poll, on_peers_handle_closed);
    uv_close((uv_handle_t *)&peers->soon, on_peers_handle_closed);
    net_close(&peers->net, on_all_closed);
}

void peers_set_identity(struct peers *peers, const char *identity)
{
    free(peers->self.identity);
    peers->self.identity = mem_strdup(identity);
}
