/* Handles an inbound request once its body is complete. */
#include "inbound.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/raftpb.h"
#include <stdlib.h>
#include <string.h>

/* ---- a message ----------------------------------------------------------- */

static void respond_plain(struct inbound *inbound, unsigned status,
                          const char *text)
{
    inbound_respond(inbound, status, "text/plain; charset=utf-8",
                    bytes_of(text, strlen(text)));
}

static void respond_empty(struct inbound *inbound)
{
    inbound_respond(inbound, 204, NULL, bytes_of(NULL, 0));
}

static void deliver_posted(struct inbound *inbound, struct raft_message *m)
{
    struct peers *peers = inbound->peers;
    const struct peer *peer = peers_find(peers, m->from);
    uint64_t sender = inbound->sender != RAFT_NONE ? inbound->sender : m->from;
    const char *why;

    /* The 403 tells a removed member of its removal, so that it stops. */
    if (peers->config.is_removed(peers->config.arg, m->from)) {
        if (inbound_may_complain(inbound))
            log_warn("rejected Raft message from removed member",
                     LOG_HEX("removed-member-id", m->from));
        inbound_refuse(inbound, 403, INBOUND_FROM_REMOVED);
        return;
    }
    if (m->to != peers->self.member_id) {
        if (inbound_may_complain(inbound))
            log_warn("rejected Raft message to mismatch member",
                     LOG_HEX("mismatch-member-id", m->to));
        /* The status is 500, because etcd treats a 403 as its own removal and
         * exits. */
        respond_plain(inbound, 500, "error processing raft message\n");
        return;
    }
    /* The check is repeated, because another process may have been accepted for
     * the sender's member id while the body arrived. */
    if (!inbound_check_process(inbound))
        return;
    if (peer != NULL)
        metric_add(peer->metrics.received_bytes, (double)inbound->body.len);
    /* The body's buffer is reused for the next request, so the entries get
     * their own copy of the payloads. */
    frame_adopt(m->entries, m->entry_count, NULL);
    why = peers_receive(peers, sender, m);
    if (!peers->closing)
        peers->config.received_all(peers->config.arg);
    /* The node's callbacks may have closed the connection. */
    if (inbound->closed)
        return;
    if (why != NULL)
        respond_plain(inbound, 400, "invalid Raft message\n");
    else
        respond_empty(inbound);
}

static void serve_message(struct inbound *inbound)
{
    struct raft_message m;
    int err =
        raftpb_message_get(&m, bytes_of(inbound->body.data, inbound->body.len));

    if (err == ERR_UNSUPPORTED) {
        /* A message type from a later version is acknowledged and ignored. */
        respond_empty(inbound);
        return;
    }
    if (err < 0) {
        peers_refused(inbound->peers, "no-message", inbound->sender, NULL,
                      conn_remote(inbound->conn));
        respond_plain(inbound, 400, "error unmarshalling raft message\n");
        return;
    }
    deliver_posted(inbound, &m);
    raft_message_close(&m);
}

/* ---- a snapshot ---------------------------------------------------------- */

static void on_hold(void *arg, bool hold)
{
    struct inbound *inbound = arg;

    conn_pause(inbound->conn, hold);
}

struct peers_request {
    struct inbound *inbound; /* NULL once the connection has closed */
};

static struct peers_request *new_request(struct inbound *inbound)
{
    struct peers_request *request = mem_alloc(sizeof(*request));

    request->inbound = inbound;
    inbound->request = request;
    return request;
}

static void on_saved(void *arg, int err, const char *why,
                     const struct raft_message *message, const char *path)
{
    struct inbound *inbound = arg;
    struct peers *peers = inbound->peers;

    inbound->download = NULL;
    if (err < 0) {
        struct buf text = {0};
        buf_printf(&text, "failed to save KV snapshot (%s)\n", why);
        inbound_respond(inbound, 500, "text/plain; charset=utf-8",
                        bytes_of(text.data, text.len));
        buf_close(&text);
        return;
    }
    /* The sender keeps waiting until the node calls peers_respond. If the node
     * installs the snapshot, it first builds a store from the file. */
    peers->config.snapshot_received(peers->config.arg, new_request(inbound),
                                    message, path);
}

const struct download_events inbound_download_events = {on_hold, on_saved};

static void serve_snapshot(struct inbound *inbound)
{
    const char *text;
    unsigned status = download_finish(inbound->download, &text);

    if (status != 0) {
        download_cancel(inbound->download);
        inbound->download = NULL;
        inbound_refuse(inbound, status, text);
    }
}

/* ---- streams, probes and routes ------------------------------------------ */

static void serve_stream(struct inbound *inbound)
{
    const struct peers_config *config = &inbound->peers->config;
    struct stream_writer *writer = inbound->writer;
    uint64_t process_id = wire_process_id(&inbound->reader);

    if (config->dialed != NULL)
        config->dialed(config->arg);
    /* The stream writer takes over the connection and sends the response. */
    stream_writer_attach(writer, inbound_hand_over(inbound), process_id);
}

static void serve_probing(struct inbound *inbound)
{
    struct buf json = {0};

    rtt_put_health(&json, clock_wall_ns());
    inbound_respond(inbound, 200, "text/plain; charset=utf-8",
                    bytes_of(json.data, json.len));
    buf_close(&json);
}

static void serve_route(struct inbound *inbound)
{
    struct peers *peers = inbound->peers;
    struct peers_query query = {
        .method = http1_method(&inbound->reader),
        .path = (const char *)inbound->path.data,
        .authorization = http1_value(&inbound->reader, WIRE_AUTHORIZATION),
        .cluster_id = http1_value(&inbound->reader, WIRE_CLUSTER_ID),
        .body = bytes_of(inbound->body.data, inbound->body.len),
    };

    inbound->route->handle(peers->config.arg, new_request(inbound), &query);
}

void peers_respond(struct peers_request *request, unsigned status,
                   const char *content_type, struct bytes body)
{
    struct inbound *inbound = request->inbound;

    /* The request is freed even if its connection has closed. */
    free(request);
    if (inbound == NULL)
        return;
    inbound->request = NULL;
    inbound_respond(inbound, status, content_type, body);
}

void inbound_forget_request(struct inbound *inbound)
{
    /* The node still holds the request. peers_respond will discard its
     * response. */
    if (inbound->request != NULL)
        inbound->request->inbound = NULL;
    inbound->request = NULL;
}

void inbound_serve(struct inbound *inbound)
{
    switch (inbound->purpose) {
    case INBOUND_MESSAGE:
        serve_message(inbound);
        break;
    case INBOUND_SNAPSHOT:
        serve_snapshot(inbound);
        break;
    case INBOUND_STREAM:
        serve_stream(inbound);
        break;
    case INBOUND_PROBING:
        serve_probing(inbound);
        break;
    case INBOUND_ROUTE:
        serve_route(inbound);
        break;
    }
}
