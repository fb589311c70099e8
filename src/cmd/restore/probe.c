/* Finds out whether a member is behind a peer URL, which may lead to a proxy.
 *
 * A proxy accepts connections for a stopped member too. It then closes them without a byte, or
 * responds with a gateway's error. Everything else counts as a member, including a TLS alert, so
 * the probe needs no certificate. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/managed.h"
#include "chorad/tls.h"

#include <errno.h>
#include <fnmatch.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* By default, HAProxy retries a refused connection for 3 s before it closes the client's. */
#define PROBE_TIMEOUT_NS (5 * NS_PER_S)

struct probe {
    int fd;
    uint64_t deadline_ns;
    struct tls_session *session; /* NULL: plain text */
    uint8_t chunk[4096];
    struct bytes in; /* the unread part of `chunk` */
    bool has_received;
    bool has_timed_out;
    char status[sizeof("HTTP/1.1 200")]; /* the start of the response */
};

/* Returns a non-blocking socket, or -1. */
static int dial_peer_url(const struct url *url)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd;

    if (!url_is_unix(url)) {
        (void)managed_dial(url->host, url->port, &fd, NULL);
        return fd;
    }
    (void)snprintf(address.sun_path, sizeof(address.sun_path), "%s", url->host);
    fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 ||
        connect(fd, (const struct sockaddr *)&address, sizeof(address)) == 0)
        return fd;
    (void)close(fd);
    return -1;
}

/* All that a probe sends fits the buffer of a new socket. The next read notices a failure. */
static void probe_send(void *arg, struct bytes data)
{
    const struct probe *p = arg;

    (void)send(p->fd, data.data, data.len, MSG_NOSIGNAL);
}

/* Fills p->in. Returns false if the connection has closed or timed out. */
static bool probe_receive(struct probe *p)
{
    struct pollfd wanted = {.fd = p->fd, .events = POLLIN};

    for (uint64_t now_ns; (now_ns = clock_mono_ns()) < p->deadline_ns;) {
        ssize_t n;

        (void)poll(&wanted, 1,
                   (int)((p->deadline_ns - now_ns) / NS_PER_MS) + 1);
        n = recv(p->fd, p->chunk, sizeof(p->chunk), 0);
        if (n < 0 && errno == EAGAIN)
            continue;
        if (n <= 0)
            return false;
        p->in = bytes_of(p->chunk, (size_t)n);
        p->has_received = true;
        return true;
    }
    p->has_timed_out = true;
    return false;
}

static bool probe_handshake(struct probe *p)
{
    int err;

    tls_output(p->session, probe_send, p);
    do
        err = tls_handshake(p->session, &p->in);
    while (err == ERR_AGAIN && probe_receive(p));
    return err == 0;
}

static void probe_send_request(struct probe *p, const struct url *url)
{
    char *host = url_authority(url);
    char *text = mem_printf(
        "GET /version HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", host);

    if (p->session != NULL)
        (void)tls_write(p->session, &(struct iovec){text, strlen(text)}, 1);
    else
        probe_send(p, bytes_of_string(text));
    free(text);
    free(host);
}

static void probe_read_status(struct probe *p)
{
    for (size_t at = 0; at < sizeof(p->status) - 1;) {
        uint8_t *to = (uint8_t *)p->status + at;
        size_t len = 0;

        if (p->session != NULL) {
            if (tls_read(p->session, &p->in, to, 1, &len) < 0 ||
                (len == 0 && tls_is_ended(p->session)))
                return;
        } else if (p->in.len > 0) {
            *to = p->in.data[0];
            p->in = bytes_of(p->in.data + 1, p->in.len - 1);
            len = 1;
        }
        if (len == 0 && !probe_receive(p))
            return;
        at += len;
    }
}

static enum peer_state probe_judge(const struct probe *p)
{
    if (fnmatch("HTTP/1.? 50[234]", p->status, 0) == 0)
        return PEER_STOPPED;
    if (p->has_received)
        return PEER_RESPONDS;
    return p->has_timed_out ? PEER_SILENT : PEER_CLOSES;
}

/* `tls` is NULL for plain text. */
static enum peer_state probe_with(const struct url *url, struct tls *tls)
{
    struct probe p = {.fd = dial_peer_url(url)};

    if (p.fd < 0)
        return PEER_STOPPED;
    p.deadline_ns = clock_mono_ns() + PROBE_TIMEOUT_NS;
    if (tls != NULL)
        p.session = tls_connect(tls, url_is_unix(url) ? "localhost" : url->host,
                                (int64_t)(clock_wall_ns() / NS_PER_S));
    if (tls == NULL || probe_handshake(&p)) {
        probe_send_request(&p, url);
        probe_read_status(&p);
    }
    if (tls != NULL)
        tls_session_close(p.session);
    (void)close(p.fd);
    return probe_judge(&p);
}

int restore_probe_peer(const struct url *url, enum peer_state *out,
                       struct errmsg *msg)
{
    const struct tls_settings settings = {.client_only = true,
                                          .skip_server_verify = true};
    struct tls *tls;
    int err =
        tls_open(&settings, (int64_t)(clock_wall_ns() / NS_PER_S), &tls, msg);

    if (err < 0)
        return err_wrap(msg, err, "cannot check whether a member runs at %s",
                        url->text);
    *out = probe_with(url, url_has_tls(url) ? tls : NULL);
    /* A member closes the connection too if it has the other scheme, as while TLS is turned on. */
    if (*out == PEER_CLOSES)
        *out = probe_with(url, url_has_tls(url) ? NULL : tls);
    tls_close(tls);
    return 0;
}
