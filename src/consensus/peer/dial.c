/* Connects to a peer: resolves its name, then tries each address in turn.
 *
 *   resolve --addresses--> connect --> TLS handshake, if any --> done
 *      |                    ^   | error or timeout
 *      `-- none: fail       `---' next address; none left: fail
 */
#include "conn_state.h"

#include "chorad/base/address.h"
#include "chorad/base/check.h"
#include "chorad/base/queue.h"
#include "conn_tls.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#define ADDRESSES_MAX 8
/* How long a dial waits for DNS before it uses the addresses found earlier. */
#define REFRESH_WAIT_MS 50

struct dial {
    struct net *net;
    struct resolver_wait resolve;
    int port;
    uv_connect_t connect;
    struct conn *conn; /* being connected */
    char *tls_host;    /* name expected in the certificate; NULL: no TLS */
    struct net_timer timer;
    uint64_t until_ms;
    struct sockaddr_un path;
    union address {
        struct sockaddr any;
        struct sockaddr_in in4;
        struct sockaddr_in6 in6;
    } addresses[ADDRESSES_MAX];
    size_t address_count;
    size_t next;
    /* libuv has yet to call on_connect. */
    bool connecting;
    char why[256];
    dial_cb done; /* NULL once finished or canceled */
    void *arg;
};

/* Frees the dial, or leaves that to on_connect if a connect is pending. */
static void release_dial(struct dial *dial)
{
    dial->done = NULL;
    net_timer_stop(dial->net, &dial->timer);
    resolver_cancel(&dial->resolve);
    if (dial->connecting)
        return;
    free(dial->tls_host);
    free(dial);
}

static void finish_dial(struct dial *dial, struct conn *conn)
{
    dial_cb done = dial->done;
    void *arg = dial->arg;
    char why[sizeof(dial->why)];

    memcpy(why, dial->why, sizeof(why));
    release_dial(dial);
    done(arg, conn, conn != NULL ? NULL : why);
}

/* ---- TLS ---- */

static void on_dial_data(void *arg, struct bytes in)
{
    (void)arg;
    (void)in;
}

static void on_dial_ended(void *arg, const char *why)
{
    struct dial *dial = arg;
    struct conn *conn = dial->conn;

    dial->conn = NULL;
    (void)snprintf(dial->why, sizeof(dial->why), "%s", why);
    conn_close(conn, NULL, NULL);
    finish_dial(dial, NULL);
}

static void on_dial_secure(void *arg)
{
    struct dial *dial = arg;
    struct conn *conn = dial->conn;

    dial->conn = NULL;
    finish_dial(dial, conn);
}

static const struct conn_events dial_events = {on_dial_data, on_dial_ended,
                                               NULL};

/* Completes the dial, after a TLS handshake if one is needed. A failed
 * handshake ends the dial, because the host's other addresses are expected to
 * present the same certificate. */
static void finish_connect(struct dial *dial, struct conn *conn)
{
    if (dial->tls_host == NULL) {
        finish_dial(dial, conn);
        return;
    }
    net_timer_stop(dial->net, &dial->timer);
    dial->conn = conn;
    conn_use(conn, &dial_events, dial);
    conn_connect_tls(conn, dial->tls_host, on_dial_secure, dial);
}

/* ---- addresses ---- */

static void try_next_address(struct dial *dial);

/* Records why a connect failed. "Connection refused" does not overwrite the
 * error of an earlier address, so a dial reports CONN_REFUSED only if every
 * address refused. */
static void note_failure(struct dial *dial, int status)
{
    if (status != UV_ECONNREFUSED || dial->why[0] == '\0')
        (void)snprintf(dial->why, sizeof(dial->why), "connect: %s",
                       uv_strerror(status));
}

static void on_connect(uv_connect_t *connect, int status)
{
    struct dial *dial = container_of(connect, struct dial, connect);
    struct conn *conn = dial->conn;

    dial->connecting = false;
    dial->conn = NULL;
    /* The dial was canceled during the connect, and could not be freed until
     * now. */
    if (dial->done == NULL) {
        release_dial(dial);
        return;
    }
    if (conn == NULL) {
        /* on_dial_timer closed the connection because it timed out. */
        try_next_address(dial);
        return;
    }
    if (status == 0) {
        conn_set_up(conn);
        finish_connect(dial, conn);
        return;
    }
    note_failure(dial, status);
    conn_close(conn, NULL, NULL);
    try_next_address(dial);
}

/* Handles the timeout of the current address, or of the DNS lookup. */
static void on_dial_timer(struct net_timer *timer)
{
    struct dial *dial = container_of(timer, struct dial, timer);

    if (dial->connecting) {
        (void)snprintf(dial->why, sizeof(dial->why), "connect: i/o timeout");
        conn_close(dial->conn, NULL, NULL);
        dial->conn = NULL;
        return;
    }
    (void)snprintf(dial->why, sizeof(dial->why), "lookup: i/o timeout");
    finish_dial(dial, NULL);
}

static void try_next_address(struct dial *dial)
{
    while (dial->next < dial->address_count) {
        uint64_t now = net_now_ms(dial->net);
        uint64_t left = dial->until_ms > now ? dial->until_ms - now : 1;
        /* The remaining time is divided among the remaining addresses, so that
         * a silent one cannot use it all. */
        uint64_t share = left / (dial->address_count - dial->next);
        const union address *address = &dial->addresses[dial->next++];
        struct conn *conn = conn_alloc(dial->net);
        int err = uv_tcp_connect(&dial->connect, &conn->tcp, &address->any,
                                 on_connect);
        if (err == 0) {
            dial->conn = conn;
            dial->connecting = true;
            net_timer_stop(dial->net, &dial->timer);
            net_timer_set(dial->net, &dial->timer, share > 0 ? share : 1);
            return;
        }
        note_failure(dial, err);
        conn_close(conn, NULL, NULL);
    }
    finish_dial(dial, NULL);
}

/* Adds a numeric address to the list. Returns false if the text is not one. */
static bool add_address(struct dial *dial, const char *text)
{
    union address *address = &dial->addresses[dial->address_count];
    bool numeric = uv_ip4_addr(text, dial->port, &address->in4) == 0 ||
                   uv_ip6_addr(text, dial->port, &address->in6) == 0;

    /* uv_ip6_addr understands a zone that is an interface name (%eth0), but not
     * one that is an index (%2). */
    if (numeric && address->any.sa_family == AF_INET6)
        address->in6.sin6_scope_id = address_scope(text);
    dial->address_count += numeric;
    return numeric;
}

static void set_addresses(struct dial *dial, const struct tls_list *records)
{
    dial->address_count = 0;
    for (size_t i = 0; i < records->n && dial->address_count < ADDRESSES_MAX;
         i++)
        (void)add_address(dial, records->items[i]);
}

static void connect_to_addresses(struct dial *dial)
{
    resolver_cancel(&dial->resolve);
    dial->timer.due = on_dial_timer;
    try_next_address(dial);
}

static void on_resolved(struct resolver_wait *wait,
                        const struct resolved *result)
{
    struct dial *dial = container_of(wait, struct dial, resolve);

    set_addresses(dial, &result->records);
    if (dial->address_count == 0)
        (void)snprintf(dial->why, sizeof(dial->why), "lookup: %s",
                       resolver_error(result->status));
    connect_to_addresses(dial);
}

/* Connects to a Unix socket, which succeeds or fails at once. */
static struct conn *connect_unix(struct dial *dial)
{
    const struct sockaddr *address = (const void *)&dial->path;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd >= 0 && connect(fd, address, sizeof(dial->path)) == 0)
        return conn_new(dial->net, fd);
    (void)snprintf(dial->why, sizeof(dial->why), "connect: %s",
                   uv_strerror(uv_translate_sys_error(errno)));
    if (fd >= 0)
        (void)close(fd);
    return NULL;
}

static void on_start_unix(struct net_timer *timer)
{
    struct dial *dial = container_of(timer, struct dial, timer);
    struct conn *conn = connect_unix(dial);

    if (conn != NULL)
        finish_connect(dial, conn);
    else
        finish_dial(dial, NULL);
}

static void on_start_tcp(struct net_timer *timer)
{
    connect_to_addresses(container_of(timer, struct dial, timer));
}

/* Runs `start` from a timer, because `done` must not be called inside
 * dial_start. */
static void start_soon(struct dial *dial, void (*start)(struct net_timer *))
{
    dial->timer.due = start;
    net_timer_set(dial->net, &dial->timer, 0);
}

/* Every dial queries the name, so that it follows a peer to a new address. While DNS
 * is slow or down, the last known addresses keep the peer reachable. */
static void resolve_address(struct dial *dial, const struct url *url,
                            uint64_t timeout_ms)
{
    struct resolver *resolver = &dial->net->dialed_names;
    const struct resolved *last;

    dial->port = url->port;
    if (add_address(dial, url->host)) {
        start_soon(dial, on_start_tcp);
        return;
    }
    last = resolver_cached(resolver, DNS_ADDRESSES, url->host);
    if (last != NULL)
        set_addresses(dial, &last->records);
    dial->resolve.done = on_resolved;
    resolver_ask(resolver, &dial->resolve, DNS_ADDRESSES, url->host);
    dial->timer.due = dial->address_count > 0 ? on_start_tcp : on_dial_timer;
    net_timer_set(dial->net, &dial->timer,
                  dial->address_count > 0 ? REFRESH_WAIT_MS : timeout_ms);
}

/* Returns the name expected in the peer's certificate, or NULL without TLS. For
 * a Unix socket it is the last component of the path, as in etcd's client. */
static char *expected_host(const struct url *url)
{
    const char *slash = strrchr(url->host, '/');

    if (url->scheme != URL_HTTPS && url->scheme != URL_UNIXS)
        return NULL;
    return mem_strdup(slash != NULL ? slash + 1 : url->host);
}

static void on_start_nowhere(struct net_timer *timer)
{
    struct dial *dial = container_of(timer, struct dial, timer);

    (void)snprintf(
        dial->why, sizeof(dial->why),
        "cannot connect with TLS: no peer TLS configuration is loaded");
    finish_dial(dial, NULL);
}

struct dial *dial_start(struct net *net, const struct url *url,
                        uint64_t timeout_ms, dial_cb done, void *arg)
{
    struct dial *dial = mem_zalloc(sizeof(*dial));

    dial->net = net;
    dial->done = done;
    dial->arg = arg;
    dial->until_ms = net_now_ms(net) + timeout_ms;
    dial->tls_host = expected_host(url);
    if (dial->tls_host != NULL && net->tls == NULL) {
        start_soon(dial, on_start_nowhere);
    } else if (url_is_unix(url)) {
        dial->path.sun_family = AF_UNIX;
        (void)snprintf(dial->path.sun_path, sizeof(dial->path.sun_path), "%s",
                       url->host);
        start_soon(dial, on_start_unix);
    } else {
        resolve_address(dial, url, timeout_ms);
    }
    return dial;
}

void dial_cancel(struct dial *dial)
{
    struct conn *conn = dial->conn;

    dial->conn = NULL;
    release_dial(dial);
    if (conn != NULL)
        conn_close(conn, NULL, NULL);
}
