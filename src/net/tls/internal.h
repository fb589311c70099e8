/* Private to src/net/tls.
 *
 * settings.c  versions, cipher suites, all checks that need no file
 * files.c     the content of the files, and its digests
 * pem.c       parses certificates, keys and revocation lists
 * context.c   OpenSSL's contexts made of those
 * tls.c       the context in use, and its replacement
 * session.c   handshake, reading, writing
 * hello.c     versions and protocols that a client offers
 * verify.c    verifies certificates
 * crl.c       revocation lists
 * identity.c  the names in a certificate
 * names.c     whether they match
 * reason.c    OpenSSL's errors in etcd's words
 * issue.c     makes certificates
 * auto.c      those of --auto-tls */
#ifndef CHORAD_TLS_INTERNAL_H
#define CHORAD_TLS_INTERNAL_H

#include "chorad/tls.h"

#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <stdatomic.h>

#define DIGEST_BYTES 32

/* ---- settings.c ---------------------------------------------------------- */

/* Copies into the arena; NULL becomes "". */
void settings_copy(struct tls_settings *to, const struct tls_settings *from,
                   struct arena *arena);
/* Files that have to be given together, or can't be. */
int settings_check_files(const struct tls_settings *settings,
                         struct errmsg *msg);
/* OpenSSL's number; 0 for "". The settings have been checked. */
int settings_version(const char *text);
/* For SSL_CTX_set_cipher_list, in fresh memory; "" if only suites of TLS 1.3
 * were chosen. */
char *settings_ciphers(const struct tls_settings *settings);
/* Clients have to present a certificate. */
bool settings_demand_cert(const struct tls_settings *settings);

/* ---- files.c ------------------------------------------------------------- */

struct files {
    struct buf data[TLS_FILES_N];
    uint8_t digest[DIGEST_BYTES];       /* of all, readable or not */
    uint8_t trust_digest[DIGEST_BYTES]; /* of authorities and lists */
};

/* Reads all files that are named. After an error the digests are set as well,
 * and files_close has to be called. */
int files_read(struct files *files, const struct tls_settings *settings,
               struct errmsg *msg);
/* Wipes the keys. */
void files_close(struct files *files);

/* ---- pem.c --------------------------------------------------------------- */

/* A certificate, its intermediates and its key. */
struct pair {
    X509 *cert;
    STACK_OF(X509) * chain;
    EVP_PKEY *key;
};

/* To be closed after an error as well. */
int pair_parse(struct pair *pair, struct bytes cert, struct bytes key,
               struct errmsg *msg);
void pair_close(struct pair *pair);

/* Appends the certificates in `pem`; finding none is no error. */
int pem_read_authorities(struct bytes pem, STACK_OF(X509) * out,
                         struct errmsg *msg);
int pem_read_crls(struct bytes in, STACK_OF(X509_CRL) * out,
                  struct errmsg *msg);
/* Seconds since 1970; 0 for NULL. */
int64_t time_from_asn1(const ASN1_TIME *time);

/* ---- context.c ----------------------------------------------------------- */

struct context {
    atomic_uint refs;
    struct arena arena; /* of the settings */
    struct tls_settings settings;
    SSL_CTX *server; /* NULL: only calls */
    SSL_CTX *client;
    X509_STORE *store;
    STACK_OF(X509) * authorities;
    STACK_OF(X509_CRL) * crls;
    int64_t expires_s[TLS_FILES_N];
    uint8_t trust_digest[DIGEST_BYTES];
    int64_t tickets_since_s; /* when the key of the tickets was made */
};

/* `before` is the one to be replaced, or NULL. */
int context_new(const struct tls_settings *settings, const struct files *files,
                int64_t now_s, const struct context *before,
                struct context **out, struct errmsg *msg);
/* The key of its tickets isn't too old yet. */
bool context_keeps_tickets(const struct context *context, int64_t now_s);
struct context *context_ref(struct context *context);
void context_unref(struct context *context);

/* ---- tls.c --------------------------------------------------------------- */

/* The one in use; with a reference for the caller. */
struct context *tls_context(struct tls *tls);

/* ---- session.c ----------------------------------------------------------- */

struct tls_session {
    SSL *ssl;
    struct context *context;
    struct bytes *in; /* set while a function runs that reads */
    void (*put)(void *arg, struct bytes ciphertext);
    void *put_arg;
    char *host; /* that was dialed; NULL: this is the server's side */
    int64_t now_s;
    struct tls_identity *identity;
    char *reason;
    unsigned non_advancing_n; /* handshake messages since the last data */
    bool begun;               /* the first byte has come */
    bool done;                /* the handshake */
    bool ended;
};

/* Of OpenSSL's handle. */
struct tls_session *session_of(const SSL *ssl);
/* For SSL_CTX_set_msg_callback: counts handshake messages. */
void session_count_message(int is_output, int version, int type,
                           const void *data, size_t len, SSL *ssl, void *arg);
/* For SSL_CTX_set_info_callback: ends a session that renegotiates. */
void session_note_alert(const SSL *ssl, int where, int value);
/* Sets the reason, unless there is one already. */
void session_set_reason(struct tls_session *session, const char *text);

/* ---- hello.c ------------------------------------------------------------- */

/* For SSL_CTX_set_client_hello_cb: the versions. */
int hello_check(SSL *ssl, int *alert, void *arg);
/* For SSL_CTX_set_alpn_select_cb: the protocol. */
int hello_choose(SSL *ssl, const uint8_t **out, uint8_t *out_len,
                 const uint8_t *in, unsigned in_len, void *arg);

/* ---- verify.c ------------------------------------------------------------ */

/* For SSL_CTX_set_cert_verify_callback. */
int verify_peer(X509_STORE_CTX *store_ctx, void *arg);

/* ---- crl.c --------------------------------------------------------------- */

/* Whether the lists are signed by the authorities that they name. */
int crls_check(STACK_OF(X509_CRL) * crls, STACK_OF(X509) * authorities,
               const char *file, struct errmsg *msg);
/* ERR_INVALID: a certificate of the chain, which begins with the leaf, is
 * revoked. */
int crls_ask(STACK_OF(X509_CRL) * crls, STACK_OF(X509) * chain,
             struct errmsg *msg);

/* ---- identity.c ---------------------------------------------------------- */

/* NULL: a name contains a zero byte, and would be taken for a shorter one. */
struct tls_identity *identity_new(X509 *cert);
void identity_free(struct tls_identity *identity);
/* Appends a copy. */
void list_add(struct tls_list *list, const char *text, size_t len);
void list_close(struct tls_list *list);
/* `["a" "b"]` in fresh memory. */
char *list_quote(const struct tls_list *list);

/* ---- names.c ------------------------------------------------------------- */

/* The address as Go prints it; false: it isn't one. */
bool address_normal(const char *text, char *out, size_t size);
/* By Go's rules (source: crypto/x509, VerifyHostname). ERR_INVALID with its
 * text. */
int names_check_host(const struct tls_identity *identity, const char *host,
                     struct errmsg *msg);
/* The allowed names, or common names, of the settings. */
bool names_are_allowed(const struct tls_identity *identity,
                       const struct tls_settings *settings);

/* ---- reason.c ------------------------------------------------------------ */

/* Sets the reason by OpenSSL's last error. */
void reason_take(struct tls_session *session);
/* The same as an error message; returns ERR_INVALID. */
int reason_set(struct errmsg *msg, const char *what);

/* ---- issue.c ------------------------------------------------------------- */

/* tls_issue with a key on that curve. */
int issue_on_curve(const struct tls_request *request, const struct tls_pair *ca,
                   const char *curve, struct tls_pair *out, struct errmsg *msg);

#endif
