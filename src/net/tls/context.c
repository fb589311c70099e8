/* Builds OpenSSL's server and client contexts from the certificate, CAs and
 * CRLs. A context is immutable and reference counted: a session keeps the one
 * it started with. */
#include "internal.h"

#include "chorad/base/check.h"

#include <openssl/err.h>
#include <openssl/rand.h>
#include <stdlib.h>
#include <string.h>

/* The lifetime of a session ticket: the maximum that RFC 8446, 4.6.1 allows. */
#define TICKET_S (7 * 24 * 3600)
/* The lifetime of the ticket key. TLS 1.2 sessions have no forward secrecy
 * until this key is discarded. */
#define TICKET_KEY_S (24 * 3600)

/* ChaCha20 is preferred for clients that list it first, because they lack AES
 * hardware. Compression is off, because record lengths could reveal secrets. */
#define OPTIONS                                                                \
    (SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION |                         \
     SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA)
/* The TLS 1.3 cipher suites in the server's order of preference, which is Go's
 * order on CPUs with AES instructions. */
#define SUITES_1_3                                                             \
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:"                           \
    "TLS_CHACHA20_POLY1305_SHA256"
/* An idle connection keeps no buffers. The chain that is sent is exactly the
 * one in the certificate file: OpenSSL must not build one from the CAs. */
#define MODES                                                                  \
    (SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN | SSL_MODE_AUTO_RETRY)

/* ---- CAs and CRLs ---------------------------------------------------- */

static int load_authorities(struct context *context, struct bytes pem,
                            struct errmsg *msg)
{
    const char *file = context->settings.trusted_ca_file;
    int err;

    if (file[0] == '\0') {
        context->system_cas =
            arena_alloc(&context->arena, sizeof(*context->system_cas));
        system_cas_init(context->system_cas);
        return 0;
    }
    err = pem_read_authorities((struct pem_file){file, pem},
                               context->authorities, msg);
    if (err < 0)
        return err;
    for (int i = 0; i < sk_X509_num(context->authorities); i++)
        if (X509_STORE_add_cert(context->store,
                                sk_X509_value(context->authorities, i)) != 1)
            return reason_set(msg, file);
    return 0;
}

static int load_crls(struct context *context, struct bytes in,
                     struct errmsg *msg)
{
    const char *file = context->settings.crl_file;
    int err;

    if (file[0] == '\0')
        return 0;
    err = pem_read_crls((struct pem_file){file, in}, context->crls, msg);
    if (err < 0)
        return err;
    crls_warn_of_signers(context->crls, context->authorities, file);
    return 0;
}

/* ---- expiry times ---------------------------------------------------- */

static void note_expiry(struct context *context, enum tls_file file,
                        const ASN1_TIME *time)
{
    int64_t at_s = time_from_asn1(time);
    int64_t *first = &context->expires_s[file];

    if (at_s != 0 && (*first == 0 || at_s < *first))
        *first = at_s;
}

static void note_cert(struct context *context, enum tls_file file,
                      const X509 *cert)
{
    int64_t before_s = context->expires_s[file];

    note_expiry(context, file, X509_get0_notAfter(cert));
    if (context->expires_s[file] != before_s)
        context->lifetime_s[file] = context->expires_s[file] -
                                    time_from_asn1(X509_get0_notBefore(cert));
}

static void note_certs(struct context *context, enum tls_file file,
                       STACK_OF(X509) * certs)
{
    for (int i = 0; i < sk_X509_num(certs); i++)
        note_cert(context, file, sk_X509_value(certs, i));
}

static void note_trust(struct context *context)
{
    trust_summarize(context);
    note_certs(context, TLS_CA, context->authorities);
    for (int i = 0; i < sk_X509_CRL_num(context->crls); i++)
        note_expiry(
            context, TLS_CRL,
            X509_CRL_get0_nextUpdate(sk_X509_CRL_value(context->crls, i)));
}

/* ---- shared by the server and client contexts ------------------------ */

/* Sets the cipher suites for TLS 1.2. If none of them is usable, only TLS 1.3
 * is offered, or an error is returned if `max_version` excludes it. */
static int set_ciphers(SSL_CTX *ctx, const struct tls_settings *settings,
                       struct errmsg *msg)
{
    char *names = settings_ciphers(settings);
    bool some = names[0] != '\0' && SSL_CTX_set_cipher_list(ctx, names) == 1;

    free(names);
    ERR_clear_error();
    if (some || (settings_version(settings->max_version) != TLS1_2_VERSION &&
                 SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1))
        return 0;
    return err_set(msg, ERR_INVALID,
                   "none of the chosen TLS cipher suites is supported");
}

static SSL_CTX *ssl_ctx_new(const struct context *context,
                            OSSL_LIB_CTX *library, struct errmsg *msg)
{
    const struct tls_settings *settings = &context->settings;
    int min = settings_version(settings->min_version);
    SSL_CTX *ctx = SSL_CTX_new_ex(library, NULL, TLS_method());

    if (ctx == NULL) {
        (void)reason_set(
            msg,
            "cannot initialize OpenSSL; check the providers in openssl.cnf");
        return NULL;
    }
    /* Security level 1, the same as AUTH_LEVEL in chain.c. Debian's OpenSSL
     * defaults to level 2, which refuses keys that etcd accepts. */
    SSL_CTX_set_security_level(ctx, 1);
    (void)SSL_CTX_set_options(ctx, OPTIONS);
    (void)SSL_CTX_set_mode(ctx, MODES);
    CHECK(SSL_CTX_set_min_proto_version(ctx, min != 0 ? min : TLS1_2_VERSION) ==
          1);
    CHECK(SSL_CTX_set_max_proto_version(
              ctx, settings_version(settings->max_version)) == 1);
    CHECK(SSL_CTX_set_ciphersuites(ctx, SUITES_1_3) == 1);
    groups_set(ctx);
    SSL_CTX_set1_cert_store(ctx, context->store);
    SSL_CTX_set_cert_verify_callback(ctx, verify_peer, NULL);
    SSL_CTX_set_msg_callback(ctx, session_note_message);
    SSL_CTX_set_info_callback(ctx, session_note_alert);
    if (set_ciphers(ctx, settings, msg) == 0)
        return ctx;
    SSL_CTX_free(ctx);
    return NULL;
}

static int use_pair(SSL_CTX *ctx, const struct pair *pair, struct errmsg *msg)
{
    if (SSL_CTX_use_cert_and_key(ctx, pair->cert, pair->key, pair->chain, 1) ==
        1)
        return 0;
    return err_wrap(
        msg, reason_set(msg, "OpenSSL rejects the certificate or its key"),
        "%s", pair->path);
}

/* ---- resumption ---------------------------------------------------------- */

/* Ignores a ticket whose client certificate has expired. This forces a full
 * handshake, which rejects that certificate with the right alert. If rechecks
 * are on, also ignores a ticket whose certificate fails verification without
 * the client's intermediates, which a ticket does not hold. */
static SSL_TICKET_RETURN judge_ticket(SSL *ssl, SSL_SESSION *resumed,
                                      const unsigned char *name,
                                      size_t name_len, SSL_TICKET_STATUS status,
                                      void *arg)
{
    const struct tls_session *session = session_of(ssl);
    X509 *cert;

    (void)name;
    (void)name_len;
    (void)arg;
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    cert = SSL_SESSION_get0_peer(resumed);
    if (cert != NULL &&
        (session->now_s > time_from_asn1(X509_get0_notAfter(cert)) ||
         !verify_allows_resumption(session, cert)))
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE
                                        : SSL_TICKET_RETURN_USE_RENEW;
}

/* Tickets stay valid when the certificate is renewed, but not when the CAs or
 * CRLs change, or when the ticket key expires. */
static void set_tickets(struct context *context, int64_t now_s,
                        const struct context *before)
{
    static const unsigned char name[] = "chorad";
    uint8_t keys[128];
    long len = SSL_CTX_get_tlsext_ticket_keys(context->server, NULL, 0);

    /* Tickets hold all session state, so nothing is cached for disconnected
     * clients. */
    (void)SSL_CTX_set_session_cache_mode(context->server, SSL_SESS_CACHE_OFF);
    CHECK(SSL_CTX_set_session_id_context(context->server, name,
                                         sizeof(name) - 1) == 1);
    (void)SSL_CTX_set_timeout(context->server, TICKET_S);
    /* By default, OpenSSL sends two TLS 1.3 tickets. Go sends one. */
    CHECK(SSL_CTX_set_num_tickets(context->server, 1) == 1);
    CHECK(SSL_CTX_set_session_ticket_cb(context->server, NULL, judge_ticket,
                                        NULL) == 1);
    context->tickets_since_s = now_s;
    if (before == NULL || before->server == NULL ||
        !context_keeps_tickets(before, now_s) ||
        memcmp(before->trust_digest, context->trust_digest, DIGEST_BYTES) != 0)
        return;
    CHECK(len > 0 && (size_t)len <= sizeof(keys));
    CHECK(SSL_CTX_get_tlsext_ticket_keys(before->server, keys, len) == 1);
    CHECK(SSL_CTX_set_tlsext_ticket_keys(context->server, keys, len) == 1);
    OPENSSL_cleanse(keys, sizeof(keys));
    context->tickets_since_s = before->tickets_since_s;
}

bool context_keeps_tickets(const struct context *context, int64_t now_s)
{
    return now_s - context->tickets_since_s < TICKET_KEY_S;
}

/* ---- context ------------------------------------------------------------- */

static int make_server_ctx(struct context *context, const struct pair *pair,
                           struct errmsg *msg)
{
    SSL_CTX *ctx = ssl_ctx_new(context, algorithms_for_server(), msg);

    if (ctx == NULL)
        return ERR_INVALID;
    context->server = ctx;
    SSL_CTX_set_client_hello_cb(ctx, hello_check, NULL);
    SSL_CTX_set_alpn_select_cb(ctx, hello_choose, NULL);
    if (settings_demand_cert(&context->settings)) {
        SSL_CTX_set_verify(
            ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        /* Send the CA names, because some clients use them to choose a
         * certificate. */
        for (int i = 0; i < sk_X509_num(context->authorities); i++)
            (void)SSL_CTX_add_client_CA(ctx,
                                        sk_X509_value(context->authorities, i));
    }
    return use_pair(ctx, pair, msg);
}

static int make_client_ctx(struct context *context, const struct pair *pair,
                           struct errmsg *msg)
{
    SSL_CTX *ctx = ssl_ctx_new(context, NULL, msg);

    if (ctx == NULL)
        return ERR_INVALID;
    context->client = ctx;
    /* As between etcd members, outgoing sessions are not resumed, so the
     * server presents its current certificate on each connection. */
    (void)SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
    return pair->cert != NULL ? use_pair(ctx, pair, msg) : 0;
}

static int load_key_pair(struct context *context, const struct files *files,
                         enum tls_file cert, struct pair *pair,
                         struct errmsg *msg)
{
    const struct buf *data = &files->data[cert];
    const struct tls_settings *settings = &context->settings;
    struct pem_file cert_file = {cert == TLS_CERT ? settings->cert_file
                                                  : settings->client_cert_file,
                                 bytes_of(data[0].data, data[0].len)};
    struct pem_file key_file = {cert == TLS_CERT ? settings->key_file
                                                 : settings->client_key_file,
                                bytes_of(data[1].data, data[1].len)};
    int err = pair_parse(pair, cert_file, key_file, msg);

    if (err < 0)
        return err;
    note_cert(context, cert, pair->cert);
    note_certs(context, cert, pair->chain);
    return 0;
}

/* Outgoing connections present the client certificate if one is configured, and
 * otherwise the server certificate. */
static int load_files(struct context *context, const struct files *files,
                      struct errmsg *msg)
{
    const struct tls_settings *settings = &context->settings;
    const struct buf *ca = &files->data[TLS_CA];
    const struct buf *crl = &files->data[TLS_CRL];
    struct pair own = {0};
    struct pair calling = {0};
    int err = 0;

    if (settings->cert_file[0] != '\0')
        err = load_key_pair(context, files, TLS_CERT, &own, msg);
    if (err == 0 && settings->client_cert_file[0] != '\0')
        err = load_key_pair(context, files, TLS_CLIENT_CERT, &calling, msg);
    if (err == 0)
        err = load_authorities(context, bytes_of(ca->data, ca->len), msg);
    if (err == 0)
        err = load_crls(context, bytes_of(crl->data, crl->len), msg);
    note_trust(context);
    if (err == 0 && own.cert != NULL)
        context->cas =
            bundle_find_cas(context->authorities, bundle_issuer_id(own.cert));
    if (err == 0 && own.cert != NULL)
        err = make_server_ctx(context, &own, msg);
    if (err == 0)
        err = make_client_ctx(context, calling.cert != NULL ? &calling : &own,
                              msg);
    pair_close(&own);
    pair_close(&calling);
    return err;
}

int context_new(const struct tls_settings *settings, const struct files *files,
                int64_t now_s, const struct context *before,
                struct context **out, struct errmsg *msg)
{
    struct context *context = mem_zalloc(sizeof(*context));
    int err;

    atomic_init(&context->refs, 1);
    settings_copy(&context->settings, settings, &context->arena);
    memcpy(context->trust_digest, files->trust_digest, DIGEST_BYTES);
    context->store = X509_STORE_new();
    context->chains = chain_cache_new();
    context->authorities = sk_X509_new_null();
    context->crls = sk_X509_CRL_new_null();
    CHECK(context->store != NULL && context->authorities != NULL &&
          context->crls != NULL);
    err = load_files(context, files, msg);
    if (err < 0) {
        context_unref(context);
        return err;
    }
    if (context->server != NULL)
        set_tickets(context, now_s, before);
    *out = context;
    return 0;
}

struct context *context_ref(struct context *context)
{
    atomic_fetch_add_explicit(&context->refs, 1, memory_order_relaxed);
    return context;
}

void context_unref(struct context *context)
{
    if (atomic_fetch_sub_explicit(&context->refs, 1, memory_order_acq_rel) != 1)
        return;
    SSL_CTX_free(context->server);
    SSL_CTX_free(context->client);
    X509_STORE_free(context->store);
    chain_cache_free(context->chains);
    sk_X509_pop_free(context->authorities, X509_free);
    sk_X509_CRL_pop_free(context->crls, X509_CRL_free);
    if (context->system_cas != NULL)
        system_cas_close(context->system_cas);
    arena_close(&context->arena);
    free(context);
}
