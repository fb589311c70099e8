/* A client of HTTP/2 for the tests of the server's sessions. */
#include "http2_client.h"

#include "chorad/base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

int http2_client_open(struct http2_client *c,
                      const struct http2_client_hooks *hooks, void *arg,
                      const nghttp2_settings_entry *settings, size_t n)
{
    nghttp2_session_callbacks *cb;
    int fds[2];
    int err = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds);

    CHECK(err == 0);
    c->fd = fds[1];
    CHECK(fcntl(c->fd, F_SETFL, O_NONBLOCK) == 0);
    CHECK(nghttp2_session_callbacks_new(&cb) == 0);
    nghttp2_session_callbacks_set_on_header_callback(cb, hooks->on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(cb,
                                                              hooks->on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(cb, hooks->on_close);
    CHECK(nghttp2_session_client_new(&c->ng, cb, arg) == 0);
    nghttp2_session_callbacks_del(cb);
    CHECK(nghttp2_submit_settings(c->ng, NGHTTP2_FLAG_NONE, settings, n) == 0);
    return fds[0];
}

static nghttp2_nv nv(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value,
                        strlen(name), strlen(value), NGHTTP2_NV_FLAG_NONE};
}

void http2_client_ask(struct http2_client *c, const char *path)
{
    nghttp2_nv request[] = {nv(":method", "GET"), nv(":scheme", "http"),
                            nv(":path", path)};

    CHECK(nghttp2_submit_request(c->ng, NULL, request, 3, NULL, NULL) > 0);
}

void http2_client_send(struct http2_client *c)
{
    const uint8_t *data;
    ssize_t n;

    while ((n = nghttp2_session_mem_send(c->ng, &data)) > 0)
        while (n > 0) {
            ssize_t sent = send(c->fd, data, (size_t)n, MSG_NOSIGNAL);

            if (sent < 0 && errno == EAGAIN)
                continue;
            CHECK(sent > 0);
            data += sent;
            n -= sent;
        }
}

ssize_t http2_client_receive(struct http2_client *c)
{
    uint8_t data[16384];
    ssize_t n = read(c->fd, data, sizeof(data));

    if (n <= 0)
        return n < 0 ? -errno : 0;
    if (nghttp2_session_mem_recv(c->ng, data, (size_t)n) != n)
        return -EPROTO;
    http2_client_send(c);
    return n;
}

void http2_client_close(struct http2_client *c)
{
    nghttp2_session_del(c->ng);
    (void)close(c->fd);
}

/* ---- the server ------------------------------------------------------ */

struct bytes http2_path(const struct http2_stream *stream)
{
    const struct http2_field *field = http2_fields(stream);

    while (field->name.len != 5 || memcmp(field->name.data, ":path", 5) != 0)
        field = field->next;
    return field->value;
}

void http2_ignore_data(struct http2_stream *stream, struct bytes data)
{
    (void)stream;
    (void)data;
}

void http2_ignore_end(struct http2_stream *stream)
{
    (void)stream;
}

void http2_ignore_closed(struct http2_stream *stream, bool clean)
{
    (void)stream;
    (void)clean;
}
