/* Manages inbound connections: parses requests, writes responses, and limits
 * their number and duration. */
#include "inbound.h"
#include "chorad/base/check.h"
#include "chorad/base/queue.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Maximum bytes that are read and discarded after the last response. Closing
 * with unread input would reset the connection, and the client might not see
 * the response. */
#define LINGER_MAX ((size_t)1 << 20)

static void on_inbound_data(void *arg, struct bytes in);
static void on_inbound_ended(void *arg, const char *why);
static void on_inbound_written(void *arg);
static void begin_request(struct inbound *inbound);

static const struct conn_events inbound_conn_events = {
    on_inbound_data, on_inbound_ended, on_inbound_written};

/* ---- lifecycle ----------------------------------------------------------- */

/* Frees the inbound, once it can receive no more callbacks from its
 * connection. */
static void free_inbound(void *arg)
{
    struct inbound *inbound = arg;

    http1_reader_close(&inbound->reader);
    buf_close(&inbound->path);
    buf_close(&inbound->body);
    buf_close(&inbound->response);
    buf_close(&inbound->rest);
    free(inbound);
}

static void uncount_inbound(struct inbound *inbound)
{
    struct peer *peer = inbound->counted_as_member
                            ? peers_find_member(inbound->peers, inbound->sender)
                            : NULL;

    /* The member may have been removed and added again, which resets its
     * count. */
    if (peer != NULL && peer->requests > 0)
        peer->requests--;
    inbound->counted_as_member = false;
    inbound->peers->body_bytes -= inbound->counted;
    inbound->counted = 0;
}

/* Removes the inbound from the list and cancels its request. It is freed later,
 * because callers may still be using it. */
static void unlist_inbound(struct inbound *inbound)
{
    /* Callers up the stack check this flag before they continue. */
    inbound->closed = true;
    list_remove(&inbound->link);
    inbound->peers->inbound_count--;
    uncount_inbound(inbound);
    if (inbound->download != NULL)
        download_cancel(inbound->download);
    inbound->download = NULL;
    inbound_forget_request(inbound);
}

static void close_inbound(struct inbound *inbound)
{
    if (inbound->closed)
        return;
    unlist_inbound(inbound);
    conn_close(inbound->conn, free_inbound, inbound);
}

static void on_handed_over(struct net_timer *timer)
{
    free_inbound(container_of(timer, struct inbound, end));
}

struct conn *inbound_hand_over(struct inbound *inbound)
{
    unlist_inbound(inbound);
    inbound->end.due = on_handed_over;
    net_timer_set(&inbound->peers->net, &inbound->end, 0);
    return inbound->conn;
}

void inbound_close_all(struct peers *peers)
{
    while (!list_is_empty(&peers->inbound))
        close_inbound(
            container_of(list_first(&peers->inbound), struct inbound, link));
}

/* Closes the least recently used connection that is idle or lingering, or else
 * one with an incomplete request head. Returns false if there is none. */
static bool close_idlest(struct peers *peers)
{
    struct inbound *half = NULL;

    LIST_FOR_EACH (link, &peers->inbound) {
        struct inbound *inbound = container_of(link, struct inbound, link);

        if (inbound->state == INBOUND_LINGERING ||
            (inbound->state == INBOUND_HEAD && !inbound->reader.begun)) {
            close_inbound(inbound);
            return true;
        }
        /* An incomplete head may come from a slow member, so such a connection
         * is closed only if none is idle. */
        if (half == NULL && inbound->state == INBOUND_HEAD)
            half = inbound;
    }
    if (half != NULL)
        close_inbound(half);
    return half != NULL;
}

static void add_inbound(struct peers *peers, struct conn *conn)
{
    struct inbound *inbound;

    /* The limit is the peers' share of the file descriptors
     * (base/descriptor_shares.h). */
    if (peers->closing || (peers->inbound_count >= peers->limits.inbound_max &&
                           !close_idlest(peers))) {
        conn_close(conn, NULL, NULL);
        return;
    }
    inbound = mem_zalloc(sizeof(*inbound));
    inbound->peers = peers;
    inbound->conn = conn;
    http1_reader_init(&inbound->reader, HTTP1_REQUEST, NULL, inbound);
    list_add(&inbound->peers->inbound, &inbound->link);
    peers->inbound_count++;
    begin_request(inbound);
    conn_use(conn, &inbound_conn_events, inbound);
}

void peers_add_connection(struct peers *peers, int fd)
{
    struct conn *conn = conn_new(&peers->net, fd);

    if (conn != NULL)
        add_inbound(peers, conn);
}

void peers_add_secure_connection(struct peers *peers, int fd)
{
    struct conn *conn = conn_new(&peers->net, fd);

    if (conn == NULL)
        return;
    conn_accept_tls(conn);
    add_inbound(peers, conn);
}

/* ---- requests ------------------------------------------------------------ */

static int on_inbound_head(void *arg)
{
    struct inbound *inbound = arg;

    inbound->state = INBOUND_BODY;
    inbound_judge(inbound);
    if (inbound->refused)
        return http1_has_body(&inbound->reader) ? ERR_CANCELED : 0;
    /* An HTTP/1.0 client gets no "100 Continue", because it would treat that as
     * the final response. */
    if (http1_value(&inbound->reader, WIRE_EXPECT)[0] != '\0' &&
        inbound->reader.minor > 0 && http1_has_body(&inbound->reader)) {
        static char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
        uv_buf_t piece = uv_buf_init(go_on, sizeof(go_on) - 1);
        (void)conn_write(inbound->conn, &piece, 1);
    }
    return 0;
}

static int on_inbound_body(void *arg, struct bytes part)
{
    struct inbound *inbound = arg;
    const char *text;

    if (inbound->refused)
        return 0;
    if (inbound->download != NULL) {
        unsigned status = download_take(inbound->download, part, &text);
        if (status != 0)
            inbound_refuse(inbound, status, text);
    } else if (part.len > inbound->body_max - inbound->body.len) {
        inbound_refuse(inbound, 413, "request body too large");
    } else if (inbound->peers->body_bytes + part.len > inbound->bodies_max) {
        /* Bodies that are each within their limit can together use too much
         * memory. */
        inbound_refuse(inbound, 503,
                       "too many request bytes in flight; retry later");
    } else {
        inbound->counted += part.len;
        inbound->peers->body_bytes += part.len;
        buf_append(&inbound->body, part.data, part.len);
    }
    return inbound->refused ? ERR_CANCELED : 0;
}

static int on_inbound_whole(void *arg)
{
    (void)arg;
    return 0;
}

static const struct http1_events inbound_wire_events = {
    on_inbound_head, on_inbound_body, on_inbound_whole};

/* Resets the state for the next request. */
static void begin_request(struct inbound *inbound)
{
    inbound->state = INBOUND_HEAD;
    inbound->purpose = INBOUND_ROUTE;
    inbound->path.len = 0;
    inbound->body.len = 0;
    uncount_inbound(inbound);
    /* An idle connection does not keep the buffer of a large body. */
    if (inbound->body.cap > INBOUND_BODY_MAX)
        buf_close(&inbound->body);
    inbound->refused = 0;
    inbound->sender = RAFT_NONE;
    inbound->writer = NULL;
    inbound->route = NULL;
    inbound->reader.events = &inbound_wire_events;
    http1_next(&inbound->reader);
    conn_limit(inbound->conn, inbound->peers->limits.idle_ms,
               inbound->peers->limits.write_ms);
}

void inbound_refuse(struct inbound *inbound, unsigned status, const char *text)
{
    inbound->refused = status;
    inbound->refused_text = text;
}

static void cancel_download(struct inbound *inbound)
{
    if (inbound->download != NULL)
        download_cancel(inbound->download);
    inbound->download = NULL;
}

static void respond_refused(struct inbound *inbound)
{
    struct buf body = {0};

    cancel_download(inbound);
    /* The body of a 403 is JSON, in the format of etcd's HTTPError. */
    if (inbound->refused == 403) {
        buf_printf(&body, "{\"message\":\"%s\"}", inbound->refused_text);
        inbound_respond(inbound, 403, "application/json",
                        bytes_of(body.data, body.len));
    } else {
        buf_printf(&body, "%s\n", inbound->refused_text);
        inbound_respond(inbound, inbound->refused, "text/plain; charset=utf-8",
                        bytes_of(body.data, body.len));
    }
    buf_close(&body);
}

/* ---- responses ----------------------------------------------------------- */

static void read_kept(struct inbound *inbound);

/* Called when the response has been written. Waits for the next request, or
 * starts closing the connection. */
static void after_response(struct inbound *inbound)
{
    struct peers *peers = inbound->peers;

    buf_close(&inbound->response);
    /* Without keep-alive, the write side is shut down. Further input is
     * discarded until the client closes, is silent for linger_ms, or has sent
     * more than LINGER_MAX bytes. */
    if (inbound->keep_alive) {
        begin_request(inbound);
    } else {
        inbound->state = INBOUND_LINGERING;
        conn_finish(inbound->conn);
        conn_limit(inbound->conn, peers->limits.linger_ms, 0);
    }
    /* Reading may have been paused while the request was being handled. */
    conn_pause(inbound->conn, false);
}

/* Writes inbound->response to the connection. */
static void send_response(struct inbound *inbound)
{
    uv_buf_t piece = uv_buf_init((char *)inbound->response.data,
                                 (unsigned)inbound->response.len);
    int err = conn_is_writing(inbound->conn)
                  ? UV_EBUSY
                  : conn_write(inbound->conn, &piece, 1);

    if (err < 0)
        close_inbound(inbound);
    else if (!conn_is_writing(inbound->conn))
        after_response(inbound);
    if (!inbound->driving)
        read_kept(inbound);
}

/* Responds to a malformed request and ends the connection, because the start of
 * the next request is unknown. */
static void respond_fault(struct inbound *inbound)
{
    cancel_download(inbound);
    inbound->keep_alive = false;
    inbound->state = INBOUND_RESPONDING;
    http1_put_fault(&inbound->response, inbound->reader.fault);
    send_response(inbound);
}

/* Returns true for an error response to a Raft message or snapshot. The
 * connection is closed after such a response. */
static bool is_refusal(const struct inbound *inbound, unsigned status)
{
    return status >= 400 && (inbound->purpose == INBOUND_MESSAGE ||
                             inbound->purpose == INBOUND_SNAPSHOT);
}

void inbound_respond(struct inbound *inbound, unsigned status,
                     const char *content_type, struct bytes body)
{
    struct wire_response response = {
        .status = status,
        .content_type = content_type,
        .allow = inbound->refused == 405 ? inbound->allow : NULL,
        .body = body,
        /* Without X-Server-Version, an etcd member assumes version 2.0 and
         * reports an unsupported stream type instead of this status. */
        .with_version = inbound->purpose == INBOUND_STREAM,
        .head_only = strcmp(http1_method(&inbound->reader), "HEAD") == 0,
    };

    /* After an incomplete request the connection cannot be reused, because the
     * rest of it would be parsed as the next one. */
    inbound->keep_alive = inbound->reader.whole && inbound->reader.keep_alive &&
                          !is_refusal(inbound, status);
    inbound->state = INBOUND_RESPONDING;
    response.keep_alive = inbound->keep_alive;
    wire_put_response(&inbound->response, &inbound->peers->self, &response);
    send_response(inbound);
}

static void on_inbound_written(void *arg)
{
    struct inbound *inbound = arg;

    /* In any other state, the completed write was a "100 Continue". */
    if (inbound->state != INBOUND_RESPONDING)
        return;
    after_response(inbound);
    read_kept(inbound);
}

/* ---- reading ------------------------------------------------------------- */

/* Parses bytes of at most one request, and serves it if it is complete. Returns
 * the number of bytes consumed. */
static size_t read_one_request(struct inbound *inbound, struct bytes in)
{
    uint64_t now = net_now_ms(&inbound->peers->net);
    bool begins = !inbound->reader.begun;
    size_t used = 0;
    int err = http1_read(&inbound->reader, in, &used);

    if (inbound->closed)
        return in.len;
    /* The list is kept in order of use, so that close_idlest finds the
     * longest-idle connection first. */
    if (begins) {
        inbound->begun_ms = now;
        list_remove(&inbound->link);
        list_add(&inbound->peers->inbound, &inbound->link);
    }
    if (inbound->refused && (err < 0 || inbound->reader.whole)) {
        respond_refused(inbound);
    } else if (err < 0) {
        respond_fault(inbound);
    } else if (inbound->reader.whole) {
        /* The request is served at once, so that Raft messages do not wait for
         * another loop iteration. */
        inbound->state = INBOUND_WAITING;
        /* No read timeout applies while the request is being handled. */
        conn_limit(inbound->conn, 0, inbound->peers->limits.write_ms);
        inbound_serve(inbound);
        if (!inbound->closed && inbound->refused)
            respond_refused(inbound);
    } else if (inbound->state == INBOUND_HEAD &&
               now - inbound->begun_ms > inbound->peers->limits.head_ms) {
        close_inbound(inbound);
    }
    return used;
}

static bool wants_bytes(const struct inbound *inbound)
{
    return !inbound->closed &&
           (inbound->state == INBOUND_HEAD || inbound->state == INBOUND_BODY);
}

static void skip_unwanted(struct inbound *inbound, size_t len)
{
    inbound->lingered += len;
    if (inbound->lingered > LINGER_MAX)
        close_inbound(inbound);
}

/* Processes the buffered bytes that followed the previous request. */
static void read_kept(struct inbound *inbound)
{
    size_t done = 0;

    inbound->driving = true;
    while (wants_bytes(inbound) && done < inbound->rest.len)
        done += read_one_request(inbound, bytes_of(inbound->rest.data + done,
                                                   inbound->rest.len - done));
    inbound->driving = false;
    if (inbound->closed)
        return;
    inbound->rest.len -= done;
    if (inbound->state == INBOUND_LINGERING) {
        size_t unwanted = inbound->rest.len;
        inbound->rest.len = 0;
        skip_unwanted(inbound, unwanted);
    } else if (inbound->rest.len > 0) {
        memmove(inbound->rest.data, inbound->rest.data + done,
                inbound->rest.len);
    } else {
        buf_close(&inbound->rest);
    }
}

static void on_inbound_data(void *arg, struct bytes in)
{
    struct inbound *inbound = arg;
    size_t done = 0;

    if (inbound->state == INBOUND_LINGERING) {
        skip_unwanted(inbound, in.len);
        return;
    }
    inbound->driving = true;
    while (wants_bytes(inbound) && inbound->rest.len == 0 && done < in.len)
        done +=
            read_one_request(inbound, bytes_of(in.data + done, in.len - done));
    inbound->driving = false;
    if (!inbound->closed && done < in.len) {
        buf_append(&inbound->rest, in.data + done, in.len - done);
        /* Reading pauses until the current request has its response. */
        if (inbound->state != INBOUND_LINGERING)
            conn_pause(inbound->conn, true);
    }
    read_kept(inbound);
}

static void on_inbound_ended(void *arg, const char *why)
{
    (void)why;
    close_inbound(arg);
}
