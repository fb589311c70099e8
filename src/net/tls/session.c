/* Runs an OpenSSL session between two byte streams. It reads records directly
 * from the caller's bytes, so at most one incomplete record is buffered, and
 * writes directly to the connection's output. */
#include "internal.h"

#include "chorad/base/address.h"
#include "chorad/base/check.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define RECORD_HEAD_BYTES 5
#define RECORD_DATA_BYTES ((size_t)1 << 14)
#define RECORD_CHANGE_CIPHER_SPEC 20
#define RECORD_ALERT 21
#define RECORD_HANDSHAKE 22
/* The limit on consecutive handshake messages without application data, once
 * the handshake is complete. Go's limit is also 16. A key update is cheap to
 * request but expensive to perform. */
#define NON_ADVANCING_MAX 16

/* ---- bytes in and out ---------------------------------------------------- */

static int bio_read(BIO *bio, char *to, int room)
{
    struct tls_session *session = BIO_get_data(bio);
    struct bytes *in = session->in;
    size_t len = (size_t)room;

    BIO_clear_retry_flags(bio);
    /* A callback has failed the session, so fail the read to make OpenSSL
     * stop. */
    if (session->reason != NULL)
        return -1;
    if (in == NULL || in->len == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    if (len > in->len)
        len = in->len;
    memcpy(to, in->data, len);
    in->data += len;
    in->len -= len;
    return (int)len;
}

static int bio_write(BIO *bio, const char *data, int len)
{
    struct tls_session *session = BIO_get_data(bio);

    if (len > 0)
        session->put(session->put_arg, bytes_of(data, (size_t)len));
    return len;
}

static long bio_control(BIO *bio, int command, long number, void *arg)
{
    (void)bio;
    (void)number;
    (void)arg;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *bio_method;

static void make_bio_method(void)
{
    bio_method =
        BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "chorad");
    CHECK(bio_method != NULL);
    CHECK(BIO_meth_set_read(bio_method, bio_read) == 1);
    CHECK(BIO_meth_set_write(bio_method, bio_write) == 1);
    CHECK(BIO_meth_set_ctrl(bio_method, bio_control) == 1);
}

static void put_nowhere(void *arg, struct bytes ciphertext)
{
    (void)arg;
    (void)ciphertext;
}

void tls_output(struct tls_session *session,
                void (*put)(void *arg, struct bytes ciphertext), void *arg)
{
    session->put = put;
    session->put_arg = arg;
}

bool tls_is_first_byte(uint8_t byte)
{
    return byte == RECORD_HANDSHAKE;
}

/* A ChangeCipherSpec may precede a second hello (RFC 8446, D.4). */
bool tls_may_begin_hello(uint8_t byte)
{
    return byte == RECORD_HANDSHAKE || byte == RECORD_CHANGE_CIPHER_SPEC;
}

size_t tls_whole_records(struct bytes in)
{
    size_t whole = 0;

    while (in.len - whole >= RECORD_HEAD_BYTES) {
        const uint8_t *head = in.data + whole;
        size_t len = RECORD_HEAD_BYTES + ((size_t)head[3] << 8 | head[4]);

        if (in.len - whole < len)
            break;
        whole += len;
    }
    return whole;
}

/* ---- lifecycle ------------------------------------------------------- */

static struct tls_session *session_new(struct context *context, SSL_CTX *ctx,
                                       int64_t now_s)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct tls_session *session = mem_zalloc(sizeof(*session));
    BIO *bio;

    (void)pthread_once(&once, make_bio_method);
    session->context = context;
    session->now_s = now_s;
    session->put = put_nowhere;
    session->ssl = SSL_new(ctx);
    bio = BIO_new(bio_method);
    CHECK(session->ssl != NULL && bio != NULL);
    BIO_set_data(bio, session);
    BIO_set_init(bio, 1);
    /* The same BIO reads and writes, so OpenSSL takes over only one
     * reference. */
    SSL_set_bio(session->ssl, bio, bio);
    SSL_set_app_data(session->ssl, session);
    return session;
}

struct tls_session *tls_accept(struct tls *tls, int64_t now_s)
{
    struct context *context = tls_context(tls);
    struct tls_session *session;

    CHECK(context->server != NULL);
    session = session_new(context, context->server, now_s);
    SSL_set_accept_state(session->ssl);
    return session;
}

struct tls_session *tls_connect(struct tls *tls, const char *host,
                                int64_t now_s)
{
    struct context *context = tls_context(tls);
    struct tls_session *session = session_new(context, context->client, now_s);
    char address[INET6_ADDRSTRLEN];

    session->host = mem_strdup(host);
    /* RFC 6066, 3: addresses aren't permitted in SNI. */
    if (!address_normal(host, address, sizeof(address)))
        (void)SSL_set_tlsext_host_name(session->ssl, host);
    SSL_set_connect_state(session->ssl);
    return session;
}

void tls_session_close(struct tls_session *session)
{
    SSL_free(session->ssl);
    context_unref(session->context);
    identity_free(session->identity);
    identity_free(session->unverified);
    free(session->host);
    free(session->reason);
    free(session);
}

struct tls_session *session_of(const SSL *ssl)
{
    return SSL_get_app_data(ssl);
}

void session_note_message(int is_output, int version, int type,
                          const void *data, size_t len, SSL *ssl, void *arg)
{
    struct tls_session *session = session_of(ssl);
    const uint8_t *message = data;

    (void)version;
    (void)arg;
    if (type != RECORD_HANDSHAKE || len == 0)
        return;
    /* Only a full handshake of TLS 1.2 ends the response with ServerHelloDone. */
    if (is_output &&
        (message[0] == SSL3_MT_FINISHED || message[0] == SSL3_MT_SERVER_DONE))
        session->served_hello = true;
    if (!is_output && session->done &&
        ++session->non_advancing_n > NON_ADVANCING_MAX)
        session_set_reason(session, "tls: too many non-advancing records");
}

/* Fails the session when the other side requests a renegotiation, as Go does.
 * OpenSSL would respond to each request with a warning, and those would pile up
 * in the output of a client that does not read. */
void session_note_alert(const SSL *ssl, int where, int value)
{
    if (where == SSL_CB_WRITE_ALERT &&
        (value & 0xff) == SSL_AD_NO_RENEGOTIATION)
        session_set_reason(
            session_of(ssl),
            "tls: received unexpected handshake message of type "
            "*tls.clientHelloMsg when waiting for *tls.helloRequestMsg");
}

void session_set_reason(struct tls_session *session, const char *text)
{
    if (session->reason == NULL)
        session->reason = mem_strdup(text);
}

/* ---- OpenSSL's results ----------------------------------------------- */

/* Translates the result of a failed OpenSSL call. Returns 0 if the other side
 * has sent close_notify, ERR_AGAIN if more input is needed, and otherwise
 * ERR_INVALID. */
static int session_outcome(struct tls_session *session, int result)
{
    switch (SSL_get_error(session->ssl, result)) {
    case SSL_ERROR_WANT_READ:
        return ERR_AGAIN;
    case SSL_ERROR_ZERO_RETURN:
        session->ended = true;
        return 0;
    default:
        break;
    }
    reason_take(session);
    return ERR_INVALID;
}

/* As in Go, input that is not TLS, such as plain HTTP, is rejected without an
 * alert. */
static int check_first(struct tls_session *session, const struct bytes *in)
{
    if (session->begun || in->len == 0)
        return 0;
    session->begun = true;
    if (in->data[0] == RECORD_HANDSHAKE || in->data[0] == RECORD_ALERT)
        return 0;
    session_set_reason(session,
                       "tls: first record does not look like a TLS handshake");
    return ERR_INVALID;
}

/* ---- the handshake ------------------------------------------------------- */

/* A resumed client presents no certificate: the ticket contains it. */
static int take_resumed(struct tls_session *session)
{
    X509 *cert = SSL_get0_peer_certificate(session->ssl);

    if (session->host != NULL || session->identity != NULL || cert == NULL)
        return 0;
    session->identity = identity_new(cert);
    if (session->identity != NULL)
        return 0;
    session_set_reason(
        session,
        "tls: the certificate in the session ticket has an invalid name");
    return ERR_INVALID;
}

int tls_handshake(struct tls_session *session, struct bytes *in)
{
    int result;
    int err;

    if (session->reason != NULL || check_first(session, in) < 0)
        return ERR_INVALID;
    /* SSL_get_error reads the thread's error queue, which may hold errors from
     * other sessions. The queue is therefore cleared before each operation. */
    ERR_clear_error();
    session->in = in;
    result = SSL_do_handshake(session->ssl);
    err =
        result == 1 ? take_resumed(session) : session_outcome(session, result);
    session->in = NULL;
    if (session->ended) {
        session_set_reason(session, "EOF");
        return ERR_INVALID;
    }
    session->done = err == 0;
    return err;
}

bool tls_has_served_hello(const struct tls_session *session)
{
    return session->served_hello;
}

/* ---- data ---------------------------------------------------------------- */

/* tls_read checks this first, because a read without input would needlessly
 * allocate and free a record buffer. */
static bool has_input(const struct tls_session *session)
{
    return session->in->len > 0 || SSL_has_pending(session->ssl) == 1;
}

/* Checks first, because ERR_clear_error visits every slot of the queue even if
 * it is empty. */
static void clear_stale_errors(void)
{
    if (ERR_peek_error() != 0)
        ERR_clear_error();
}

int tls_read(struct tls_session *session, struct bytes *in, uint8_t *to,
             size_t room, size_t *len)
{
    int err = 0;

    *len = 0;
    if (session->reason != NULL)
        return ERR_INVALID;
    session->in = in;
    /* Decrypt as many records as fit, so that the caller can pass on their
     * plaintext in one piece. */
    while (err == 0 && *len < room && !session->ended && has_input(session)) {
        size_t n = 0;
        int result;

        clear_stale_errors();
        result = SSL_read_ex(session->ssl, to + *len, room - *len, &n);
        if (result == 1)
            session->non_advancing_n = 0;
        else
            err = session_outcome(session, result);
        *len += n;
    }
    session->in = NULL;
    /* Data from before an error is returned first. */
    return err == ERR_INVALID && *len == 0 ? err : 0;
}

static int encrypt_record(struct tls_session *session, const uint8_t *data,
                          size_t len)
{
    size_t written;
    int result;

    clear_stale_errors();
    result = SSL_write_ex(session->ssl, data, len, &written);
    if (result == 1)
        return 0;
    (void)session_outcome(session, result);
    /* Use Go's message if OpenSSL has given no reason. */
    session_set_reason(session, "tls: protocol is shutdown");
    return ERR_INVALID;
}

/* Small pieces are copied together into one record. Full records are encrypted
 * directly from the caller's memory. */
int tls_write(struct tls_session *session, const struct iovec *pieces, size_t n)
{
    uint8_t record[RECORD_DATA_BYTES];
    size_t filled = 0;
    int err = session->reason != NULL ? ERR_INVALID : 0;

    for (size_t i = 0; i < n && err == 0; i++) {
        const uint8_t *data = pieces[i].iov_base;
        size_t left = pieces[i].iov_len;

        while (left > 0 && err == 0) {
            size_t part = sizeof(record) - filled;

            if (filled == 0 && left >= sizeof(record)) {
                part = left - left % sizeof(record);
                err = encrypt_record(session, data, part);
            } else {
                part = part < left ? part : left;
                memcpy(record + filled, data, part);
                filled += part;
            }
            if (filled == sizeof(record)) {
                err = encrypt_record(session, record, filled);
                filled = 0;
            }
            data += part;
            left -= part;
        }
    }
    return err == 0 && filled > 0 ? encrypt_record(session, record, filled)
                                  : err;
}

void tls_finish(struct tls_session *session)
{
    ERR_clear_error();
    /* Send no close_notify after a failure: nothing may follow a fatal
     * alert. */
    if (session->done && session->reason == NULL)
        (void)SSL_shutdown(session->ssl);
    ERR_clear_error();
}

/* ---- accessors ------------------------------------------------------- */

bool tls_is_ended(const struct tls_session *session)
{
    return session->ended;
}

const char *tls_reason(const struct tls_session *session)
{
    return session->reason;
}

bool tls_speaks_http2(const struct tls_session *session)
{
    const uint8_t *name;
    unsigned len;

    SSL_get0_alpn_selected(session->ssl, &name, &len);
    return len == 2 && memcmp(name, "h2", 2) == 0;
}

/* A cipher suite is weak if it lacks authenticated encryption or forward
 * secrecy. */
bool tls_is_weak_for_http2(const struct tls_session *session)
{
    const SSL_CIPHER *cipher = SSL_get_current_cipher(session->ssl);

    return cipher != NULL && (SSL_CIPHER_is_aead(cipher) == 0 ||
                              SSL_CIPHER_get_kx_nid(cipher) == NID_kx_rsa);
}

const char *tls_server_name(const struct tls_session *session)
{
    return SSL_get_servername(session->ssl, TLSEXT_NAMETYPE_host_name);
}

const struct tls_identity *tls_identity(const struct tls_session *session)
{
    return session->identity;
}
