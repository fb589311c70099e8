/* Runs the TLS handshake of a peer connection.
 *
 *   SHAKING --complete--> RESOLVING --address matches--> OPEN
 *      |                      |
 *      `----- refused --------`--> REFUSED --after REFUSED_MS--> closed
 *
 * RESOLVING is skipped unless the peer's address must be checked through DNS.
 * A step is one call of tls_handshake with the input received so far. Each step
 * runs on its own thread, because it may take milliseconds of public-key work.
 * The socket is not read meanwhile. */
#include "conn_tls.h"

#include "chorad/base/address.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/queue.h"
#include "chorad/base/units.h"
#include "conn_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Maximum concurrent steps, which bounds the CPU that a flood of handshakes can
 * use. */
#define WORKING_MAX 2
/* How long a refused connection stays open, so that the peer can read the
 * alert. Closing a socket with unread bytes resets the connection, which can
 * discard the alert. */
#define REFUSED_MS 1000
/* Maximum refusals logged per second. A member with a wrong certificate retries
 * indefinitely. */
#define LINES_PER_S 10
#define FIELDS_MAX 6

/* ---- refusals ------------------------------------------------------------ */

/* Returns false if LINES_PER_S refusals were already logged in this second. */
static bool may_log_refusal(struct net *net)
{
    struct net_tls *all = net->tls;
    uint64_t now = net_now_ms(net);

    if (now - all->logged_at_ms >= 1000) {
        all->logged_at_ms = now;
        all->logged = 0;
    }
    if (all->logged < LINES_PER_S) {
        all->logged++;
        return true;
    }
    all->suppressed++;
    return false;
}

static struct log_field names_field(const char *key, const struct tls_list *l)
{
    return LOG_STRS(key, (const char *const *)l->items, l->n);
}

/* Logs a refused connection with etcd's message and fields. */
static void log_refusal(struct conn_tls *t, enum log_level level,
                        const char *why)
{
    struct tls_session *session = t->working ? NULL : t->session;
    const struct tls_identity *identity =
        session != NULL ? tls_identity(session) : NULL;
    const char *name = session != NULL ? tls_server_name(session) : NULL;
    struct net_tls *all = t->net->tls;
    struct log_field fields[FIELDS_MAX];
    size_t n = 0;

    if (level < log_level() || !may_log_refusal(t->net))
        return;
    fields[n++] = LOG_STR("remote-addr", conn_remote(t->conn));
    fields[n++] = LOG_STR("server-name", name != NULL ? name : "");
    if (identity != NULL) {
        fields[n++] = names_field("ip-addresses", &identity->ip_addresses);
        fields[n++] = names_field("dns-names", &identity->dns_names);
    }
    fields[n++] = LOG_STR("error", why);
    if (all->suppressed > 0)
        fields[n++] = LOG_U64("others-since-last-line", all->suppressed);
    all->suppressed = 0;
    log_write(level, __FILE__, __LINE__, "rejected connection on peer endpoint",
              fields, n);
}

/* Refuses the connection. An outbound one ends at once with the reason. An
 * inbound one is logged, and stays open briefly so that the peer can read the
 * alert. */
static void refuse_member(struct conn_tls *t, const char *why)
{
    struct conn *conn = t->conn;

    if (t->host != NULL) {
        conn_end(conn, why);
        return;
    }
    log_refusal(t, LOG_WARN, why);
    t->state = CONN_TLS_REFUSED;
    conn_tls_finish(conn);
    conn_hold(conn, false);
    net_timer_stop(t->net, &t->late);
    net_timer_set(t->net, &t->late, REFUSED_MS);
}

/* ---- certificate and address checks -------------------------------------- */

static void recheck_later(struct conn_tls *t)
{
    uint64_t ms = tls_recheck_ms(t->session);

    net_timer_stop(t->net, &t->late);
    if (ms > 0)
        net_timer_set(t->net, &t->late, ms);
}

/* Validates the peer's certificate again, and closes the connection if that
 * fails. Unlike a handshake step, this runs on the loop, because members have
 * few connections. */
static void recheck_member(struct conn_tls *t)
{
    struct errmsg msg = {""};
    int64_t now_s = clock_wall_s();

    if (tls_recheck(t->session, t->net->tls->tls, now_s, &msg) == 0) {
        recheck_later(t);
        return;
    }
    log_warn("closed peer connection: its certificate is no longer valid",
             LOG_STR("remote-addr", conn_remote(t->conn)),
             LOG_STR("error", msg.text));
    conn_end(t->conn, msg.text);
}

static void open_session(struct conn_tls *t)
{
    struct conn *conn = t->conn;
    struct buf rest = t->in;

    t->state = CONN_TLS_OPEN;
    recheck_later(t);
    t->in = (struct buf){0};
    if (t->opened != NULL)
        t->opened(t->arg);
    if (!conn->ended)
        conn_hold(conn, false);
    /* The peer may have sent application data right after its last handshake
     * message. */
    if (!conn->ended)
        conn_tls_input(conn, bytes_of(rest.data, rest.len));
    buf_close(&rest);
}

/* Extracts the IP address from "127.0.0.1:2380" or "[::1]:2380". Returns false
 * for a Unix socket. */
static bool remote_ip(const struct conn *conn, char *out, size_t size)
{
    const char *text = conn_remote(conn);
    const char *end = strrchr(text, ':');

    if (end == NULL)
        return false;
    if (text[0] == '[') {
        text++;
        end--;
    }
    (void)snprintf(out, size, "%.*s", (int)(end - text), text);
    return true;
}

static void check_remote(struct conn_tls *t)
{
    char ip[ADDRESS_TEXT_MAX];
    struct errmsg msg;
    int err = 0;

    if (t->host == NULL && remote_ip(t->conn, ip, sizeof(ip)))
        err = tls_check_address(t->session, ip, NULL, &msg);
    if (t->host != NULL && conn_revoked_name(t->conn) != NULL)
        err = err_set(&msg, ERR_INVALID, "the peer certificate is revoked");
    if (err == 0) {
        open_session(t);
    } else if (err == ERR_AGAIN) {
        t->state = CONN_TLS_RESOLVING;
        lookup_start(t->net, &t->lookup, t->session, ip);
    } else {
        refuse_member(t, msg.text);
    }
}

static void on_remote_found(struct lookup *lookup, const char *refusal)
{
    struct conn_tls *t = container_of(lookup, struct conn_tls, lookup);

    if (refusal == NULL)
        open_session(t);
    else
        refuse_member(t, refusal);
}

/* ---- steps --------------------------------------------------------------- */

/* Runs one handshake step on a worker. The first step creates the session, so
 * no session is created for a client that sends nothing. */
static void take_step(struct net_work *work)
{
    struct conn_tls *t = container_of(work, struct conn_tls, work);
    struct tls *tls = t->net->tls->tls;
    struct bytes in = bytes_of(t->in.data, t->given);

    if (t->session == NULL) {
        int64_t now_s = clock_wall_s();

        t->session = t->host != NULL ? tls_connect(tls, t->host, now_s)
                                     : tls_accept(tls, now_s);
        tls_output(t->session, conn_tls_put, t);
    }
    t->heard = t->heard || in.len > 0;
    t->err = tls_handshake(t->session, &in);
    t->used = t->given - in.len;
}

static void after_step(struct conn_tls *t)
{
    struct conn *conn = t->conn;
    int err;

    t->in.len -= t->used;
    if (t->in.len > 0)
        memmove(t->in.data, t->in.data + t->used, t->in.len);
    err = conn_tls_push(conn);
    if (err < 0)
        conn_end(conn, uv_strerror(err));
    else if (t->err == 0)
        check_remote(t);
    else if (t->err == ERR_AGAIN)
        conn_hold(conn, false);
    else
        refuse_member(t, tls_reason(t->session));
}

static void on_step(struct net_work *work);

static void start_steps(struct net *net)
{
    struct net_tls *all = net->tls;
    struct list *link;

    while (all->working < WORKING_MAX &&
           (link = list_first(&all->waiting)) != NULL) {
        struct conn_tls *t = container_of(link, struct conn_tls, link);

        list_remove(link);
        t->waiting = false;
        t->working = true;
        all->working++;
        t->work = (struct net_work){.run = take_step, .done = on_step};
        net_work_start(net, &t->work);
    }
}

static void on_step(struct net_work *work)
{
    struct conn_tls *t = container_of(work, struct conn_tls, work);
    struct net *net = t->net;
    enum loop_timer_part before = loop_timer_part(TURN_PEERS_READ);

    net->tls->working--;
    t->working = false;
    if (t->conn != NULL)
        after_step(t);
    else
        conn_tls_free(t);
    start_steps(net);
    loop_timer_part(before);
}

/* Queues a handshake step. Outbound connections go first, so that they do not
 * queue behind inbound ones from unknown clients. */
static void want_step(struct conn_tls *t)
{
    struct list *waiting = &t->net->tls->waiting;

    conn_hold(t->conn, true);
    t->waiting = true;
    if (t->host != NULL)
        list_add_first(waiting, &t->link);
    else
        list_add(waiting, &t->link);
    start_steps(t->net);
}

/* Buffers handshake input, and queues a step once a record is complete. Input
 * that is not TLS is refused at its first byte, because its sender may be
 * waiting for a response. */
void handshake_take(struct conn_tls *t, struct bytes in)
{
    struct bytes all;
    size_t whole;

    if (t->state != CONN_TLS_SHAKING)
        return;
    buf_append(&t->in, in.data, in.len);
    all = bytes_of(t->in.data, t->in.len);
    whole = tls_whole_records(all);
    t->given = whole > 0 ? whole : all.len;
    if (whole > 0 || all.len >= TLS_RECORD_MAX ||
        (!t->heard && !tls_is_first_byte(all.data[0])))
        want_step(t);
}

/* ---- timeouts and closing ------------------------------------------------ */

void handshake_ended(struct conn_tls *t, const char *why)
{
    bool orderly = strcmp(why, CONN_EOF) == 0;

    /* A client that closes cleanly during the handshake is logged only at debug
     * level. */
    if (t->state == CONN_TLS_SHAKING && t->host == NULL)
        log_refusal(t, orderly ? LOG_DEBUG : LOG_WARN, orderly ? "EOF" : why);
}

static void log_timeout(struct conn_tls *t)
{
    struct sockaddr_storage address = {0};
    int len = sizeof(address);
    char local[ADDRESS_TEXT_MAX];
    char why[2 * ADDRESS_TEXT_MAX + 32];

    (void)uv_tcp_getsockname(&t->conn->tcp, (struct sockaddr *)&address, &len);
    (void)snprintf(why, sizeof(why), "read tcp %s->%s: i/o timeout",
                   address_text(&address, local, sizeof(local)),
                   conn_remote(t->conn));
    log_refusal(t, LOG_WARN, why);
}

static void on_late(struct net_timer *timer)
{
    struct conn_tls *t = container_of(timer, struct conn_tls, late);

    if (t->state == CONN_TLS_OPEN) {
        recheck_member(t);
        return;
    }
    if (t->state == CONN_TLS_RESOLVING) {
        lookup_time_out(&t->lookup);
        return;
    }
    if (t->state == CONN_TLS_SHAKING && t->host == NULL)
        log_timeout(t);
    conn_end(t->conn, "TLS handshake timeout");
}

void handshake_cancel(struct conn_tls *t)
{
    net_timer_stop(t->net, &t->late);
    lookup_cancel(&t->lookup);
    if (t->waiting)
        list_remove(&t->link);
    t->waiting = false;
}

/* ---- starting ------------------------------------------------------------ */

static struct conn_tls *begin_tls(struct conn *conn)
{
    struct conn_tls *t = mem_zalloc(sizeof(*t));

    t->conn = conn;
    t->net = conn->net;
    t->late.due = on_late;
    t->lookup.done = on_remote_found;
    conn->tls = t;
    net_timer_set(t->net, &t->late, t->net->tls->handshake_ms);
    return t;
}

void conn_accept_tls(struct conn *conn)
{
    (void)begin_tls(conn);
}

void conn_connect_tls(struct conn *conn, const char *host,
                      void (*opened)(void *arg), void *arg)
{
    struct conn_tls *t = begin_tls(conn);

    t->host = mem_strdup(host);
    t->opened = opened;
    t->arg = arg;
    want_step(t);
}
