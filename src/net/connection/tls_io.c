/* Encrypts and decrypts a connection's data after the TLS handshake. Output is
 * queued as plaintext, encrypted into as few records as possible at write time,
 * and sent with one writev.
 *
 *   socket -> shard's input -> session -> shard's plaintext -> protocol
 *   socket <- secure->out <--- session <- connection's output <- protocol */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* The most plaintext that is encrypted at once: a whole number of full
 * records. */
#define ENCRYPT_BYTES (2 * OUTPUT_BYTES)
/* A connection with more unsent ciphertext than this is aborted. This bounds
 * any output of tls_read, which is queued even if the socket is blocked. */
#define CIPHERTEXT_MAX (4 * ENCRYPT_BYTES)

static void put_ciphertext(void *arg, struct bytes ciphertext)
{
    struct connection *c = arg;

    output_put(&c->secure->out, c->shard, ciphertext.data, ciphertext.len);
}

static void recheck_later(struct secure *s)
{
    uint64_t ms = tls_recheck_ms(s->session);

    if (ms > 0)
        shard_timer_set(s->connection->shard, &s->recheck,
                        s->connection->shard->now_ns + ms * NS_PER_MS);
}

/* Closes the connection if the client's certificate is no longer valid. Unlike
 * the handshake, this runs on the shard's thread. The checks are spread out,
 * because each connection has its own timer. */
static void recheck_client(struct shard_timer *timer)
{
    struct secure *s = container_of(timer, struct secure, recheck);
    struct connection *c = s->connection;
    struct errmsg msg = {""};

    if (tls_recheck(s->session, s->settings->tls, clock_wall_s(), &msg) < 0) {
        refusal_log_recheck(c, s->session, msg.text);
        connection_abort(c);
        return;
    }
    recheck_later(s);
}

void secure_open(struct connection *c, const struct connection_tls *settings,
                 struct tls_session *session)
{
    struct secure *s = mem_zalloc(sizeof(*s));

    s->connection = c;
    s->settings = settings;
    s->session = session;
    shard_timer_init(&s->recheck, recheck_client);
    recheck_later(s);
    s->out = c->out;
    c->out = (struct output){0};
    c->secure = s;
    if (c->shard->plain == NULL)
        c->shard->plain = mem_alloc(PLAIN_BYTES);
    tls_output(session, put_ciphertext, c);
}

void secure_close(struct connection *c)
{
    struct secure *s = c->secure;

    shard_timer_clear(c->shard, &s->recheck);
    output_close(&s->out, c->shard);
    tls_session_close(s->session);
    free(s);
    c->secure = NULL;
}

/* Discards the queued plaintext. The connection closes after it has sent the
 * queued ciphertext, which includes any TLS alert. */
static void session_failed(struct connection *c)
{
    output_drop(&c->out, c->shard, c->out.bytes);
    connection_finish(c);
}

/* PLAIN_BYTES holds all the plaintext of one socket read, or of the input left
 * over from the handshake, so `input` is called at most once. As without TLS, a
 * protocol that pauses therefore gets no more input in this iteration. */
void secure_input(struct connection *c, struct bytes in)
{
    struct secure *s = c->secure;
    size_t len;

    if (!connection_enforce_certificate(c))
        return;
    do {
        (void)tls_read(s->session, &in, c->shard->plain, PLAIN_BYTES, &len);
        if (len > 0)
            c->protocol->input(c->state, c->shard->plain, len);
    } while (len > 0 && in.len > 0 && !c->aborted && !c->finishing);
    if (s->out.bytes > CIPHERTEXT_MAX)
        connection_abort(c);
    else if (s->out.bytes > 0)
        connection_want_output(c);
    if (c->aborted || c->finishing)
        return;
    if (tls_reason(s->session) != NULL)
        session_failed(c);
    else if (tls_is_ended(s->session))
        connection_peer_ended(c);
}

static void encrypt_output(struct connection *c)
{
    struct secure *s = c->secure;

    while (c->out.bytes > 0 && s->out.bytes < ENCRYPT_BYTES) {
        struct iovec pieces[VECTORS];
        size_t bytes;
        size_t n = output_peek(&c->out, pieces, ENCRYPT_BYTES, &bytes);

        if (tls_write(s->session, pieces, n) < 0)
            session_failed(c);
        else
            output_drop(&c->out, c->shard, bytes);
    }
    if (c->finishing && c->out.bytes == 0 && !s->finished) {
        s->finished = true;
        tls_finish(s->session);
    }
}

int secure_write(struct connection *c)
{
    if (!connection_enforce_certificate(c))
        return ECONNABORTED;
    encrypt_output(c);
    return output_write(&c->secure->out, c->shard, c->fd);
}

/* ---- accessors ------------------------------------------------------- */

bool connection_is_secure(const struct connection *c)
{
    return c->secure != NULL;
}

bool connection_has_certificate(const struct connection *c)
{
    return c->secure != NULL && tls_identity(c->secure->session) != NULL;
}

struct bytes connection_common_name(const struct connection *c)
{
    const struct tls_identity *identity;

    if (c->secure == NULL || !c->secure->settings->names_user)
        return bytes_of(NULL, 0);
    identity = tls_identity(c->secure->session);
    if (identity == NULL)
        return bytes_of(NULL, 0);
    return bytes_of(identity->common_name, strlen(identity->common_name));
}
