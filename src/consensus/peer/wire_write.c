/* Writes request and response heads with the headers that etcd's rafthttp
 * expects. */
#include "wire.h"

#include <inttypes.h>
#include <string.h>
#include <time.h>

/* Appends the headers that identify the sender, with Go's canonical
 * capitalization. */
static void put_identity(struct buf *out, const struct wire_identity *self)
{
    /* A request from peer_fetch has no member id, and omits these headers. */
    if (self->member_id == 0)
        return;
    buf_printf(out,
               "X-Server-From: %" PRIx64 "\r\n"
               "X-Server-Version: %s\r\n"
               "X-Min-Cluster-Version: %s\r\n"
               "X-Etcd-Cluster-Id: %" PRIx64 "\r\n",
               self->member_id, self->version, self->min_version,
               self->cluster_id);
    if (self->peer_urls != NULL)
        buf_printf(out, "X-Peerurls: %s\r\n", self->peer_urls);
}

/* Appends a header unless its value is NULL. A value that contains CR or LF is
 * also omitted, because some values come from clients and could inject
 * headers. */
static void put_header(struct buf *out, const char *name, const char *value)
{
    if (value != NULL && strpbrk(value, "\r\n") == NULL)
        buf_printf(out, "%s: %s\r\n", name, value);
}

static void put_own_headers(struct buf *out, const struct wire_identity *self)
{
    put_header(out, WIRE_IDENTITY, self->identity);
    if (self->process_id != 0)
        buf_printf(out, WIRE_PROCESS ": %" PRIx64 "\r\n", self->process_id);
}

void wire_put_request(struct buf *out, const struct wire_identity *self,
                      const struct wire_request *request)
{
    buf_printf(out,
               "%s %s HTTP/1.1\r\n"
               "Host: %s\r\n"
               "User-Agent: chorad\r\n",
               request->method, request->path, request->host);
    put_identity(out, self);
    put_own_headers(out, self);
    if (request->raft_to != 0)
        buf_printf(out, "X-Raft-To: %" PRIx64 "\r\n", request->raft_to);
    put_header(out, "Content-Type", request->content_type);
    put_header(out, "Authorization", request->authorization);
    if (request->body_len == WIRE_CHUNKED)
        buf_printf(out, "Transfer-Encoding: chunked\r\n");
    else if (request->body_len != WIRE_NO_BODY)
        buf_printf(out, "Content-Length: %" PRId64 "\r\n", request->body_len);
    buf_printf(out, "\r\n");
}

static void put_status_line(struct buf *out, const struct wire_identity *self,
                            unsigned status)
{
    char date[64];
    time_t now = time(NULL);
    struct tm tm;

    (void)gmtime_r(&now, &tm);
    (void)strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S GMT", &tm);
    buf_printf(out,
               "HTTP/1.1 %u %s\r\n"
               "Date: %s\r\n"
               "X-Etcd-Cluster-Id: %" PRIx64 "\r\n",
               status, http1_reason(status), date, self->cluster_id);
}

void wire_put_response(struct buf *out, const struct wire_identity *self,
                       const struct wire_response *response)
{
    const char *type = response->content_type;

    put_status_line(out, self, response->status);
    if (response->with_version)
        put_header(out, "X-Server-Version", self->version);
    put_header(out, "Content-Type", type);
    put_header(out, "Allow", response->allow);
    if (type != NULL && response->status >= 400 &&
        strncmp(type, "text/plain", 10) == 0)
        buf_printf(out, "X-Content-Type-Options: nosniff\r\n");
    if (!response->keep_alive)
        buf_printf(out, "Connection: close\r\n");
    if (response->status != 204)
        buf_printf(out, "Content-Length: %zu\r\n", response->body.len);
    buf_printf(out, "\r\n");
    /* A 204 response and a response to HEAD have no content (RFC 9110). */
    if (response->status != 204 && !response->head_only)
        buf_append(out, response->body.data, response->body.len);
}

/* The response uses chunked encoding, because a stream has no length. */
void wire_put_stream_head(struct buf *out, const struct wire_identity *self,
                          uint64_t origin)
{
    put_status_line(out, self, 200);
    put_own_headers(out, self);
    buf_printf(out,
               "X-Server-Version: %s\r\n" WIRE_ORIGIN ": %" PRIx64
               "\r\n" WIRE_LOGINS ": hashed\r\n"
               "Transfer-Encoding: chunked\r\n\r\n",
               self->version, origin);
}

/* Runs for every write to a stream. snprintf would take 4 % of an idle member's CPU
 * time. */
void wire_put_chunk_head(uint8_t *p, size_t len)
{
    size_t digits = WIRE_CHUNK_HEAD - 2;

    p[digits] = '\r';
    p[digits + 1] = '\n';
    for (; digits > 0; len >>= 4)
        p[--digits] = (uint8_t) "0123456789abcdef"[len & 0xf];
}
