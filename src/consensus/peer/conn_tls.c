/* Moves bytes between a socket and the connection's user through an established
 * TLS session.
 *
 *   socket -> the net's scratch -> session -> the net's `plain` -> user
 *   socket <-- flying <-- out <--- session <---------------------- user
 *
 * The data of one conn_write is packed into as few records as possible and
 * passed to the socket in one write. */
#include "conn_tls.h"

#include "chorad/base/check.h"
#include "conn_state.h"

#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>

/* Maximum plaintext from one socket read, including a record that the previous
 * read left incomplete. */
#define PLAIN_MAX (NET_SCRATCH + TLS_RECORD_MAX)
/* Maximum bytes of output from tls_read that may wait for a full socket. A peer
 * that causes more is disconnected. */
#define RESPONSES_MAX ((size_t)64 << 10)
/* A ciphertext buffer with a larger capacity is freed instead of reused. */
#define CIPHERTEXT_KEPT ((size_t)4 << 20)

struct net_tls *net_tls_new(struct tls *tls)
{
    struct net_tls *all = mem_zalloc(sizeof(*all));

    all->tls = tls;
    all->handshake_ms = CONN_HANDSHAKE_MS;
    all->plain = mem_alloc(PLAIN_MAX);
    list_init(&all->waiting);
    return all;
}

void net_tls_free(struct net_tls *all)
{
    if (all == NULL)
        return;
    free(all->plain);
    free(all);
}

/* ---- reading ------------------------------------------------------------- */

static void read_session(struct conn *conn, struct bytes in)
{
    struct conn_tls *t = conn->tls;
    uint8_t *plain = conn->net->tls->plain;
    size_t len;

    do {
        size_t before = t->out.len;

        (void)tls_read(t->session, &in, plain, PLAIN_MAX, &len);
        t->responses += t->out.len - before;
        if (len > 0)
            conn->events->data(conn->arg, bytes_of(plain, len));
    } while (len > 0 && !conn->ended);
}

void conn_tls_input(struct conn *conn, struct bytes in)
{
    struct conn_tls *t = conn->tls;

    if (t->state != CONN_TLS_OPEN) {
        handshake_take(t, in);
        return;
    }
    read_session(conn, in);
    if (conn->ended)
        return;
    if (conn_tls_push(conn) < 0 || t->responses > RESPONSES_MAX)
        conn_end(conn, "the peer is not reading TLS responses");
    else if (tls_reason(t->session) != NULL)
        conn_end(conn, tls_reason(t->session));
    else if (tls_is_ended(t->session))
        conn_end(conn, CONN_EOF);
}

const char *conn_tls_ended(struct conn *conn, const char *why)
{
    struct conn_tls *t = conn->tls;

    if (t->failed < 0)
        why = uv_strerror(t->failed);
    if (t->state != CONN_TLS_OPEN)
        handshake_ended(t, why);
    else if (strcmp(why, CONN_EOF) == 0)
        /* Without a close_notify, a third party may have truncated the
         * stream. */
        return "unexpected EOF";
    return why;
}

const char *conn_revoked_name(const struct conn *conn)
{
    const struct net_tls *all = conn->net->tls;
    const struct tls_identity *identity =
        conn->tls != NULL ? tls_identity(conn->tls->session) : NULL;

    return identity != NULL && all->is_revoked != NULL &&
                   all->is_revoked(all->arg, identity->common_name)
               ? identity->common_name
               : NULL;
}

/* ---- writing ------------------------------------------------------------- */

void conn_tls_put(void *arg, struct bytes ciphertext)
{
    struct conn_tls *t = arg;

    buf_append(&t->out, ciphertext.data, ciphertext.len);
}

static void empty_ciphertext(struct buf *buf)
{
    buf->len = 0;
    if (buf->cap > CIPHERTEXT_KEPT)
        buf_close(buf);
}

/* Defers a write error until reading ends, if the connection is being read. A
 * peer that refuses this member sends an alert and closes at once, and that
 * alert must still be read. */
static int leave_to_reader(struct conn_tls *t, int err)
{
    if (!t->conn->reading)
        return err;
    t->failed = err;
    empty_ciphertext(&t->out);
    return 0;
}

int conn_tls_push(struct conn *conn)
{
    struct conn_tls *t = conn->tls;
    struct buf all = t->out;
    uv_buf_t piece = uv_buf_init((char *)all.data, (unsigned)all.len);
    int err;

    if (conn->writing || all.len == 0)
        return 0;
    err = t->failed < 0 ? t->failed : conn_write_socket(conn, &piece, 1);
    if (err < 0)
        return leave_to_reader(t, err);
    if (conn->writing) {
        t->out = t->flying;
        t->flying = all;
    } else {
        empty_ciphertext(&t->out);
        t->responses = 0;
    }
    return 0;
}

int conn_tls_write(struct conn *conn, const uv_buf_t *pieces, size_t count)
{
    struct conn_tls *t = conn->tls;
    /* libuv guarantees that uv_buf_t can be cast to struct iovec on Unix. */
    const struct iovec *vector = (const void *)pieces;
    int err;

    CHECK(t->state == CONN_TLS_OPEN);
    if (tls_write(t->session, vector, count) < 0)
        return UV_EPIPE;
    err = conn_tls_push(conn);
    t->lent = err == 0 && (conn->writing || t->failed < 0);
    return err;
}

void conn_tls_written(struct conn *conn)
{
    struct conn_tls *t = conn->tls;
    int err;

    empty_ciphertext(&t->flying);
    err = conn_tls_push(conn);
    if (err < 0) {
        conn_end(conn, uv_strerror(err));
        return;
    }
    if (conn->writing || t->failed < 0)
        return;
    if (t->finishing)
        conn_end_direction(conn);
    if (!t->lent)
        return;
    t->lent = false;
    if (conn->events->written != NULL)
        conn->events->written(conn->arg);
}

void conn_tls_finish(struct conn *conn)
{
    struct conn_tls *t = conn->tls;

    if (t->session != NULL)
        tls_finish(t->session);
    (void)conn_tls_push(conn);
    t->finishing = true;
    if (!conn->writing)
        conn_end_direction(conn);
}

/* ---- closing ------------------------------------------------------------- */

void conn_tls_close(struct conn *conn)
{
    struct conn_tls *t = conn->tls;
    uv_buf_t piece;

    handshake_cancel(t);
    if (t->working) {
        /* A worker thread is running a handshake step on `t`. on_step in
         * handshake.c frees `t` when the step completes. */
        t->conn = NULL;
        conn->tls = NULL;
        return;
    }
    if (t->state == CONN_TLS_OPEN)
        tls_finish(t->session);
    piece = uv_buf_init((char *)t->out.data, (unsigned)t->out.len);
    if (!conn->writing && t->out.len > 0)
        (void)uv_try_write((uv_stream_t *)&conn->tcp, &piece, 1);
}

void conn_tls_free(struct conn_tls *t)
{
    if (t->session != NULL)
        tls_session_close(t->session);
    free(t->host);
    buf_close(&t->in);
    buf_close(&t->out);
    buf_close(&t->flying);
    free(t);
}
