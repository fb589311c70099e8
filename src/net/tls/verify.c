/* Verifies the other side's certificate, in this order: the server's host name,
 * the chain, its extended key usages, the allowed names, and the revocation
 * lists. The first failure decides the error message. */
#include "internal.h"

#include "chorad/base/clock.h"

#include <openssl/x509v3.h>

/* OpenSSL derives the alert from the error that is set here. */
static int refuse_as(X509_STORE_CTX *ctx, int code)
{
    X509_STORE_CTX_set_error(ctx, code);
    return ERR_INVALID;
}

/* ---- the chain ----------------------------------------------------------- */

static int refuse_date(X509_STORE_CTX *ctx, const struct chain_result *result,
                       int64_t now_s, struct errmsg *msg)
{
    bool over = now_s > result->not_after_s;
    int64_t limit_s = over ? result->not_after_s : result->not_before_s;
    char now[UTC_TEXT_SIZE];
    char limit[UTC_TEXT_SIZE];

    (void)err_set(msg, ERR_INVALID,
                  "x509: certificate has expired or is not yet valid: current "
                  "time %s is %s %s",
                  utc_format(now, now_s), over ? "after" : "before",
                  utc_format(limit, limit_s));
    /* As in Go, a certificate that is not yet valid gets the same alert as an
     * expired one. */
    return refuse_as(ctx, X509_V_ERR_CERT_HAS_EXPIRED);
}

static int refuse_chain(X509_STORE_CTX *ctx, const struct chain_result *result,
                        int64_t now_s, struct errmsg *msg)
{
    switch (result->code) {
    case X509_V_ERR_INVALID_PURPOSE:
        (void)err_set(msg, ERR_INVALID,
                      "x509: certificate specifies an incompatible key usage");
        return refuse_as(ctx, X509_V_ERR_CERT_REJECTED);
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return refuse_date(ctx, result, now_s, msg);
    case X509_V_ERR_PERMITTED_VIOLATION:
    case X509_V_ERR_EXCLUDED_VIOLATION:
        (void)err_set(msg, ERR_INVALID,
                      "x509: a root or intermediate certificate is not "
                      "authorized to sign for this name: %s",
                      X509_verify_cert_error_string(result->code));
        return refuse_as(ctx, X509_V_ERR_CERT_REJECTED);
    case X509_V_ERR_OUT_OF_MEM:
        (void)err_set(msg, ERR_INVALID, "x509: out of memory");
        return refuse_as(ctx, X509_V_ERR_OUT_OF_MEM);
    default:
        break;
    }
    /* Every other failure is reported as an unknown authority, which is Go's
     * error when it finds no chain. */
    (void)err_set(msg, ERR_INVALID,
                  "x509: certificate signed by unknown authority");
    return refuse_as(ctx, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY);
}

/* On success the chain is stored in `ctx`. */
static int check_chain(X509_STORE_CTX *ctx, const struct tls_session *session,
                       const struct context *context, int64_t now_s,
                       struct errmsg *msg)
{
    struct chain_query query = {
        .store = X509_STORE_CTX_get0_store(ctx),
        .leaf = X509_STORE_CTX_get0_cert(ctx),
        .presented = X509_STORE_CTX_get0_untrusted(ctx),
        .use = session->host != NULL ? XKU_SSL_SERVER : XKU_SSL_CLIENT,
        .now_s = now_s,
    };
    struct chain_result result;

    chain_cache_find(context->chains, &query, &result);
    if (result.chain == NULL && context->system_cas != NULL &&
        system_cas_add_anchors(context->system_cas, &query))
        chain_find(&query, &result);
    if (result.chain == NULL)
        return refuse_chain(ctx, &result, now_s, msg);
    X509_STORE_CTX_set0_verified_chain(ctx, result.chain);
    return 0;
}

static int check_revoked(X509_STORE_CTX *ctx, const struct context *context,
                         struct errmsg *msg)
{
    if (crls_check_chain(context, X509_STORE_CTX_get0_chain(ctx), msg) == 0)
        return 0;
    return refuse_as(ctx, X509_V_ERR_CERT_REVOKED);
}

/* ---- in the handshake ---------------------------------------------------- */

/* A wrong date may be reported before the signature has been checked. The date is the only
 * fault if the chain is valid at the nearest time at which the certificate is. */
static enum tls_refusal classify_failed_chain(X509_STORE_CTX *ctx,
                                              struct tls_validity validity,
                                              int64_t now_s)
{
    bool is_early = now_s < validity.from_s;
    const struct chain_query query = {
        .store = X509_STORE_CTX_get0_store(ctx),
        .leaf = X509_STORE_CTX_get0_cert(ctx),
        .presented = X509_STORE_CTX_get0_untrusted(ctx),
        .use = XKU_SSL_CLIENT,
        .now_s = is_early ? validity.from_s : validity.until_s - 1,
    };
    struct chain_result result;

    if (X509_STORE_CTX_get_error(ctx) != X509_V_ERR_CERT_HAS_EXPIRED ||
        (!is_early && now_s < validity.until_s))
        return TLS_REFUSED_UNTRUSTED;
    chain_find(&query, &result);
    if (result.chain == NULL)
        return TLS_REFUSED_UNTRUSTED;
    sk_X509_pop_free(result.chain, X509_free);
    return is_early ? TLS_REFUSED_EARLY : TLS_REFUSED_EXPIRED;
}

enum tls_refusal tls_refusal(const struct tls_session *session,
                             const struct tls_identity **names)
{
    *names =
        session->unverified != NULL ? session->unverified : session->identity;
    return session->refusal;
}

/* Verifies the host name and the chain, and sets the session's identity. */
static int check_identity(X509_STORE_CTX *ctx, struct tls_session *session,
                          struct errmsg *msg)
{
    struct tls_identity *identity = identity_new(X509_STORE_CTX_get0_cert(ctx));
    int err = 0;

    if (identity == NULL) {
        (void)err_set(msg, ERR_INVALID,
                      "x509: certificate name contains a NUL byte");
        return refuse_as(ctx, X509_V_ERR_CERT_REJECTED);
    }
    if (session->host != NULL) {
        err = names_check_host(identity, session->host, msg);
        if (err < 0)
            err = refuse_as(ctx, X509_V_ERR_CERT_REJECTED);
    }
    if (err == 0)
        err = check_chain(ctx, session, session->context, session->now_s, msg);
    if (err < 0) {
        if (session->host == NULL)
            session->refusal =
                classify_failed_chain(ctx, identity->validity, session->now_s);
        identity_free(session->unverified);
        session->unverified = identity;
        return err_wrap(msg, err, "tls: failed to verify certificate");
    }
    /* Set the identity before the allowed names and the CRLs are checked, so
     * that the log can name a certificate that they reject. */
    identity_free(session->identity);
    session->identity = identity;
    return 0;
}

void tls_set_check(struct tls_session *session, tls_check_cb check, void *arg)
{
    session->check = check;
    session->check_arg = arg;
}

int verify_peer(X509_STORE_CTX *ctx, void *arg)
{
    const SSL *ssl =
        X509_STORE_CTX_get_ex_data(ctx, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_session *session = session_of(ssl);
    const struct context *context = session->context;
    struct errmsg msg = {""};
    int err;

    (void)arg;
    if (session->host != NULL && context->settings.skip_server_verify)
        return 1;
    err = check_identity(ctx, session, &msg);
    /* As in etcd, the allowed names also apply to a dialed server, so members
     * check each other in both directions. */
    if (err == 0 && !names_are_allowed(session->identity, &context->settings)) {
        (void)err_set(&msg, ERR_INVALID,
                      "client certificate authentication failed");
        err = refuse_as(ctx, X509_V_ERR_CERT_REJECTED);
        session->refusal = TLS_REFUSED_NAME;
    }
    if (err == 0 && check_revoked(ctx, context, &msg) < 0) {
        err = ERR_INVALID;
        session->refusal = TLS_REFUSED_BY_CRL;
    }
    if (err == 0 && session->check != NULL &&
        session->check(session->check_arg, session->identity, &msg) < 0) {
        err = refuse_as(ctx, X509_V_ERR_CERT_REVOKED);
        session->refusal = TLS_REFUSED_BY_CHECK;
    }
    if (err == 0)
        return 1;
    session_set_reason(session, msg.text);
    /* A Go client sends the alert "bad certificate" whenever the server's host
     * name or chain fails verification. */
    if (session->host != NULL)
        (void)refuse_as(ctx, X509_V_ERR_CERT_REJECTED);
    return 0;
}

/* ---- rechecking open sessions ---------------------------------------- */

uint64_t tls_recheck_ms(const struct tls_session *session)
{
    return session->identity != NULL ? session->context->settings.recheck_ms
                                     : 0;
}

static int check_again(const struct tls_session *session,
                       const struct context *context, X509 *leaf,
                       STACK_OF(X509) * presented, int64_t now_s,
                       struct errmsg *msg)
{
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    int err = ERR_NOMEM;

    if (ctx != NULL &&
        X509_STORE_CTX_init(ctx, context->store, leaf, presented) == 1) {
        err = check_chain(ctx, session, context, now_s, msg);
        if (err == 0)
            err = check_revoked(ctx, context, msg);
    }
    X509_STORE_CTX_free(ctx);
    return err;
}

bool verify_allows_resumption(const struct tls_session *session, X509 *leaf)
{
    const struct context *context = session->context;

    return context->settings.recheck_ms == 0 ||
           check_again(session, context, leaf, NULL, session->now_s, NULL) == 0;
}

int tls_recheck(const struct tls_session *session, struct tls *tls,
                int64_t now_s, struct errmsg *msg)
{
    struct context *context;
    int err;

    /* The session has no verified certificate: none was required, or
     * verification is disabled. */
    if (session->identity == NULL)
        return 0;
    context = tls_context(tls);
    err = check_again(session, context, SSL_get0_peer_certificate(session->ssl),
                      SSL_get_peer_cert_chain(session->ssl), now_s, msg);
    context_unref(context);
    return err;
}
