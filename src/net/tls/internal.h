/* Declares the internal interfaces of the TLS module.
 *
 * settings.c  versions, cipher suites, all checks that need no file
 * files.c     reads the files and computes their digests
 * pem_block.c splits PEM files into blocks
 * pem.c       parses certificates and revocation lists
 * key_pair.c  parses a certificate chain and its key
 * groups.c    chooses the key exchange groups
 * algorithms.c shortens OpenSSL's lists of algorithms for the server
 * context.c   builds OpenSSL's contexts
 * tls.c       holds and replaces the current context
 * session.c   handshake, reading, writing
 * hello.c     versions and protocols that a client offers
 * verify.c    verifies certificates
 * chain.c     finds a path to a trusted CA
 * chain_cache.c remembers the paths of client certificates
 * system_cas.c decides which files hold the system's CAs
 * ca_files.c  reads those files
 * ca_set.c    keeps their certificates
 * ca_ids.c    finds which CA replaces which
 * ca_bundle.c rearranges CAs and their keys for a rotation
 * crl.c       revocation lists
 * trust.c     summarizes the CAs and revocations
 * identity.c  extracts the names in a certificate
 * names.c     matches those names
 * reason.c    translates OpenSSL's errors to etcd's messages
 * issue.c     creates and renews certificates
 * auto.c      creates the certificates of --auto-tls */
#ifndef CHORAD_TLS_INTERNAL_H
#define CHORAD_TLS_INTERNAL_H

#include "chorad/ca_set.h"
#include "chorad/tls.h"

#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <pthread.h>
#include <stdatomic.h>

#define DIGEST_BYTES 32

/* ---- settings.c ---------------------------------------------------------- */

/* Copies into the arena; NULL becomes "". */
void settings_copy(struct tls_settings *to, const struct tls_settings *from,
                   struct arena *arena);
/* Rejects invalid combinations, such as a certificate without a key. */
int settings_check_files(const struct tls_settings *settings,
                         struct errmsg *msg);
/* Returns OpenSSL's constant for a validated version name; 0 for "". */
int settings_version(const char *text);
/* Returns the list for SSL_CTX_set_cipher_list, which the caller frees; "" if
 * only TLS 1.3 suites were chosen. */
char *settings_ciphers(const struct tls_settings *settings);
/* True if clients must present a certificate. */
bool settings_demand_cert(const struct tls_settings *settings);

/* ---- files.c ------------------------------------------------------------- */

struct files {
    struct buf data[TLS_FILES_N];
    uint8_t digest[DIGEST_BYTES];       /* of all files, readable or not */
    uint8_t trust_digest[DIGEST_BYTES]; /* of the CA and CRL files */
};

/* Reads all configured files. Even after an error, the digests are set and
 * files_close must be called. */
int files_read(struct files *files, const struct tls_settings *settings,
               struct errmsg *msg);
/* Wipes and frees the contents. */
void files_close(struct files *files);

/* ---- pem_block.c --------------------------------------------------------- */

#define PEM_TYPE_CERT "CERTIFICATE"

/* Start with `rest` set to the file's content and all else zero. */
struct pem_reader {
    struct bytes rest;
    size_t newlines_n;
    size_t blocks_n;
    /* The first line between blocks that has binary data or part of a BEGIN or
     * END marker; 0 if there is none. */
    size_t suspect_line;
    /* The current block. */
    size_t block_line;
    char type[64];
    struct buf der;
    bool encrypted;
};

/* Decodes the next block; `found` is false at the end of the file. ERR_INVALID:
 * the block is damaged. */
int pem_next(struct pem_reader *reader, bool *found, struct errmsg *msg);
/* Prefixes the message with the current block's position; returns `err`. */
int pem_wrap_error(const struct pem_reader *reader, int err,
                   struct errmsg *msg);
/* Wipes and frees the current block. */
void pem_close(struct pem_reader *reader);
/* For a file without blocks: " (its format; how to convert it)", or "". */
const char *pem_format_hint(struct bytes in);

/* ---- pem.c --------------------------------------------------------------- */

struct pem_file {
    const char *path; /* for errors */
    struct bytes data;
};

bool pem_is_key_type(const char *type);
/* Parses the current block and appends the certificate. */
int pem_add_cert(const struct pem_reader *reader, STACK_OF(X509) * out,
                 struct errmsg *msg);
/* Both fill the empty `out`. A file that has nothing to add is an error. */
int pem_read_authorities(struct pem_file file, STACK_OF(X509) * out,
                         struct errmsg *msg);
int pem_read_crls(struct pem_file file, STACK_OF(X509_CRL) * out,
                  struct errmsg *msg);
/* Seconds since 1970; 0 for NULL. */
int64_t time_from_asn1(const ASN1_TIME *time);

/* ---- key_pair.c ---------------------------------------------------------- */

/* A certificate, its intermediates and its key. */
struct pair {
    const char *path; /* of the certificate, as given to pair_parse */
    X509 *cert;
    STACK_OF(X509) * chain;
    EVP_PKEY *key;
};

/* Parses a certificate chain and its key. Call pair_close even after an
 * error. */
int pair_parse(struct pair *pair, struct pem_file cert, struct pem_file key,
               struct errmsg *msg);
void pair_close(struct pair *pair);

/* ---- groups.c ------------------------------------------------------------ */

void groups_set(SSL_CTX *ctx);

/* ---- ca_set.c ------------------------------------------------------------ */

/* Adds a copy of a certificate, unless the set has it or it has no subject. Returns false
 * if the set is full. */
bool ca_set_add(struct ca_set *set, struct bytes der, bool has_trust_settings);

/* ---- ca_files.c ---------------------------------------------------------- */

/* Adds the certificates in PEM text. Returns false if the set is full. */
bool ca_set_add_pem(struct ca_set *set, struct bytes text,
                    bool takes_openssl_types);
/* Adds the certificates of SSL_CERT_FILE if that is a pipe. The first call can wait 5
 * seconds for its writer. */
void ca_set_read_piped(struct ca_set *set);

/* ---- system_cas.c -------------------------------------------------------- */

/* The system's CAs, which are read on first use. */
struct system_cas {
    pthread_mutex_t lock;
    struct ca_set set;
    uint64_t stale_ns; /* from then on, a use reads the files again */
};

struct chain_query;

void system_cas_init(struct system_cas *cas);
void system_cas_close(struct system_cas *cas);
/* Calls ca_set_add_anchors for the query. Any thread; may block on disk I/O. */
bool system_cas_add_anchors(struct system_cas *cas,
                            const struct chain_query *query);

/* ---- context.c ----------------------------------------------------------- */

struct context {
    atomic_uint refs;
    struct arena arena; /* of the settings */
    struct tls_settings settings;
    SSL_CTX *server; /* NULL: outgoing connections only */
    SSL_CTX *client;
    X509_STORE *store;
    struct chain_cache *chains;
    /* NULL if there is a CA file. `store` receives those that verifications need. */
    struct system_cas *system_cas;
    STACK_OF(X509) * authorities;
    STACK_OF(X509_CRL) * crls;
    int64_t expires_s[TLS_FILES_N];
    int64_t lifetime_s[TLS_FILES_N];
    struct tls_ca_ids cas;
    struct tls_trust trusted;
    struct tls_trust revoked;
    uint8_t trust_digest[DIGEST_BYTES];
    int64_t tickets_since_s; /* when the session ticket key was created */
};

/* Builds a context. `before` is the one that it replaces, or NULL. */
int context_new(const struct tls_settings *settings, const struct files *files,
                int64_t now_s, const struct context *before,
                struct context **out, struct errmsg *msg);
/* True if the session ticket key is less than 24 hours old. */
bool context_keeps_tickets(const struct context *context, int64_t now_s);
struct context *context_ref(struct context *context);
void context_unref(struct context *context);

/* ---- trust.c ------------------------------------------------------------- */

/* Sets `trusted` and `revoked` from the context's CAs and CRLs. */
void trust_summarize(struct context *context);

/* ---- tls.c --------------------------------------------------------------- */

/* Returns the current context, with a reference that the caller releases. */
struct context *tls_context(struct tls *tls);

/* ---- session.c ----------------------------------------------------------- */

struct tls_session {
    SSL *ssl;
    struct context *context;
    struct bytes *in; /* the input, during tls_handshake and tls_read */
    void (*put)(void *arg, struct bytes ciphertext);
    void *put_arg;
    char *host; /* the dialed host; NULL on the server side */
    int64_t now_s;
    struct tls_identity *identity;
    struct tls_identity *unverified; /* of a client whose chain has failed */
    enum tls_refusal refusal;
    tls_check_cb check; /* may be NULL */
    void *check_arg;
    char *reason;
    unsigned non_advancing_n; /* handshake messages since the last data */
    bool begun;               /* the first byte has arrived */
    bool served_hello;        /* see tls_has_served_hello */
    bool done;                /* the handshake is complete */
    bool ended;
};

/* Returns the session that owns `ssl`. */
struct tls_session *session_of(const SSL *ssl);
/* For SSL_CTX_set_msg_callback: follows the handshake messages. */
void session_note_message(int is_output, int version, int type,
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
/* False if a session resumed with the client certificate `leaf` would fail its
 * recheck. A ticket holds no intermediates, so the CA file must have them. */
bool verify_allows_resumption(const struct tls_session *session, X509 *leaf);

/* ---- chain.c ------------------------------------------------------------- */

struct chain_query {
    X509_STORE *store; /* the trusted CAs */
    X509 *leaf;
    STACK_OF(X509) * presented; /* by the remote side; may be NULL */
    uint32_t use;               /* XKU_SSL_CLIENT or XKU_SSL_SERVER */
    int64_t now_s;
};

struct chain_result {
    /* Leaf first; the caller frees it and its certificates. NULL if there is no
     * valid path: the other fields then describe the last path tried. */
    STACK_OF(X509) * chain;
    int code;             /* X509_V_ERR_... */
    int64_t not_before_s; /* of the certificate that failed */
    int64_t not_after_s;
};

void chain_find(const struct chain_query *query, struct chain_result *result);

/* ---- chain_cache.c ---- */

struct chain_cache *chain_cache_new(void);
void chain_cache_free(struct chain_cache *cache);
/* As chain_find. All queries of one cache must have the same store. Any thread. */
void chain_cache_find(struct chain_cache *cache,
                      const struct chain_query *query,
                      struct chain_result *result);

/* ---- ca_ids.c ------------------------------------------------------------ */

/* struct tls_ca_ids describes the IDs. */
uint32_t bundle_ca_id(X509 *ca);
uint32_t bundle_issuer_id(X509 *cert);
/* Returns NULL if there is no such CA. */
X509 *bundle_find_by_id(STACK_OF(X509) * bundle, uint32_t id);
/* Finds the CAs of `bundle` that precede and follow the one with the ID `signer`. */
struct tls_ca_ids bundle_find_cas(STACK_OF(X509) * bundle, uint32_t signer);

/* ---- issue.c ------------------------------------------------------------- */

/* These append PEM text. */
void issue_append_cert(X509 *cert, struct buf *out);
void issue_append_key(EVP_PKEY *key, struct buf *out);

/* ---- crl.c --------------------------------------------------------------- */

/* Logs a warning for each CRL that none of `authorities` has signed. */
void crls_warn_of_signers(STACK_OF(X509_CRL) * crls,
                          STACK_OF(X509) * authorities, const char *file);
/* ERR_INVALID: a certificate of the chain, which begins with the leaf, is
 * revoked. */
int crls_check_chain(const struct context *context, STACK_OF(X509) * chain,
                     struct errmsg *msg);

/* ---- identity.c ---------------------------------------------------------- */

/* Extracts the certificate's names. Returns NULL if one contains a NUL byte,
 * which would make it look like a shorter name. */
struct tls_identity *identity_new(X509 *cert);
void identity_free(struct tls_identity *identity);
/* Appends a copy. */
void list_add(struct tls_list *list, const char *text, size_t len);
void list_close(struct tls_list *list);
/* Returns `["a" "b"]`. The caller frees the result. */
char *list_quote(const struct tls_list *list);

/* ---- names.c ------------------------------------------------------------- */

/* Matches `host` by Go's rules (source: crypto/x509, VerifyHostname).
 * ERR_INVALID with Go's message. */
int names_check_host(const struct tls_identity *identity, const char *host,
                     struct errmsg *msg);
/* True if the identity matches allowed_cns or allowed_hostnames, or both are
 * empty. */
bool names_are_allowed(const struct tls_identity *identity,
                       const struct tls_settings *settings);

/* ---- reason.c ------------------------------------------------------------ */

/* Sets the session's reason from OpenSSL's last error. */
void reason_take(struct tls_session *session);
/* Sets `msg` from `what` and OpenSSL's last error; returns ERR_INVALID. */
int reason_set(struct errmsg *msg, const char *what);

/* ---- issue.c ------------------------------------------------------------- */

/* tls_issue with a key on that curve. */
int issue_on_curve(const struct tls_request *request, const struct tls_pair *ca,
                   const char *curve, struct tls_pair *out, struct errmsg *msg);

/* ---- algorithms.c ---- */

/* Returns the library context for incoming sessions, which lasts as long as the process.
 * NULL stands for OpenSSL's default context. Any thread. */
OSSL_LIB_CTX *algorithms_for_server(void);

#endif
