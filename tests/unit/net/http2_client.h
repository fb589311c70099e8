/* A client of HTTP/2, by libnghttp2, over a socketpair; and what the handlers
 * of its servers have in common. */
#ifndef CHORAD_TEST_HTTP2_CLIENT_H
#define CHORAD_TEST_HTTP2_CLIENT_H

#include "chorad/http2.h"

#include <nghttp2/nghttp2.h>

struct http2_client {
    nghttp2_session *ng;
    int fd; /* doesn't block */
};

/* What the test wants to hear of; `arg` of the functions is that of the
 * opening. */
struct http2_client_hooks {
    nghttp2_on_header_callback on_header;
    nghttp2_on_data_chunk_recv_callback on_data;
    nghttp2_on_stream_close_callback on_close;
};

/* Puts those settings in listener, which leave with what is sent first; the
 * server's end of the pair, the caller's. */
int http2_client_open(struct http2_client *client,
                      const struct http2_client_hooks *hooks, void *arg,
                      const nghttp2_settings_entry *settings, size_t n);
/* One more GET, which leaves with the next sending. */
void http2_client_ask(struct http2_client *client, const char *path);
/* Sends all that there is to send. */
void http2_client_send(struct http2_client *client);
/* Takes a part of what has come, and sends what that asks for: how many bytes;
 * 0 when the server has hung up, -EAGAIN when nothing has come, -EPROTO when it
 * is no HTTP/2. */
ssize_t http2_client_receive(struct http2_client *client);
void http2_client_close(struct http2_client *client);

/* ---- the server ---- */

/* ":path" of a request. */
struct bytes http2_path(const struct http2_stream *stream);
/* For handlers that want the request's fields only. */
void http2_ignore_data(struct http2_stream *stream, struct bytes data);
void http2_ignore_end(struct http2_stream *stream);
void http2_ignore_closed(struct http2_stream *stream, bool clean);

#endif
