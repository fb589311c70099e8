/* Implements TLS with OpenSSL: loads and verifies certificates, and runs
 * sessions that convert between ciphertext and plaintext. It serves client
 * connections, peer connections in both directions, and the tools.
 *
 *    files --tls_open, tls_reload--> struct tls
 *                                        | tls_accept, tls_connect
 *                                        v
 *    socket --> tls_handshake, tls_read  session --> plaintext
 *    socket <-- tls_output's `put`       session <-- tls_write
 *
 * The server side of a connection:
 *
 *    session = tls_accept(tls, now_s);
 *    tls_output(session, put, connection);
 *    err = tls_handshake(session, &in);       repeat while ERR_AGAIN
 *    do err = tls_read(session, &in, to, room, &len); while (len > 0);
 *    tls_write(session, pieces, n);
 *    tls_finish(session);
 *    tls_session_close(session);
 *
 * The module has no sockets, threads or timers. The caller supplies bytes, the
 * time and DNS results, and enforces the handshake timeout.
 *
 * Threads. Any thread may use a struct tls, unless a function states otherwise.
 * A session is used by one thread at a time and may move to another. Run the
 * handshake, whose public-key work takes up to milliseconds, on a worker, and
 * the rest on the connection's thread.
 *
 * Error messages are etcd's, most of which come from Go's crypto/tls. */
#ifndef CHORAD_TLS_H
#define CHORAD_TLS_H

#include "chorad/base/err.h"
#include "chorad/base/mem.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

struct tls;
struct tls_session;

struct tls_list {
    char **items;
    size_t n;
};

/* ---- settings ---------------------------------------------------------- */

/* The TLS flags for one kind of connection, incoming and outgoing. Files and
 * versions may be NULL or "". Functions borrow the settings only during the
 * call. */
struct tls_settings {
    const char *cert_file; /* PEM: the leaf, then any intermediates */
    const char *key_file;
    const char *client_cert_file; /* for dialing; defaults to cert_file */
    const char *client_key_file;
    /* The CAs that verify the remote side's certificate. If set, clients
     * without a certificate are refused. */
    const char *trusted_ca_file;
    /* PEM with any number of CRLs, or DER. */
    const char *crl_file;
    /* Refuse clients without a certificate. Without trusted_ca_file, the
     * system's CAs verify it. */
    bool client_cert_auth;
    /* tls_check_address accepts every address. */
    bool skip_client_san_verify;
    /* When dialing, do not verify the server's certificate. Members with
     * self-signed certificates (--peer-auto-tls) cannot verify each other. */
    bool skip_server_verify;
    /* For dialing only, as tools do: the certificate may be missing. */
    bool client_only;
    /* The server's side selects HTTP/2 (ALPN "h2") when a client offers it. */
    bool http2;
    /* HTTP is served as well as gRPC, so `cipher_suites` must include an ECDHE
     * AES_128_GCM_SHA256 suite, which HTTP/2 requires. */
    bool serves_http;
    /* The remote certificate must have one of these as its common name, or as a
     * host name. Setting both lists is an error. */
    struct tls_list allowed_cns;
    struct tls_list allowed_hostnames;
    /* Go's names; empty selects the defaults. TLS 1.3 suites are always on. */
    struct tls_list cipher_suites;
    const char *min_version; /* "TLS1.2", "TLS1.3" */
    const char *max_version;
    /* How often an open session's certificate should be checked again; 0:
     * never. */
    uint64_t recheck_ms;
};

/* Validates the versions and cipher suites without reading a file. tls_open
 * also does this. */
int tls_check_settings(const struct tls_settings *settings, struct errmsg *msg);

enum tls_listener { TLS_CLIENTS, TLS_PEERS, TLS_METRICS };

/* ERR_INVALID if the TLS listener on `url` has neither a certificate nor a key
 * configured. For peers, `url` is host:port. */
int tls_check_listener(const struct tls_settings *settings,
                       enum tls_listener kind, const char *url,
                       struct errmsg *msg);

/* Returns "cert = C, key = K, client-cert=, ...", as etcd logs it. The caller
 * frees the result. */
char *tls_settings_text(const struct tls_settings *settings);

/* ---- certificates in use ----------------------------------------------- */

/* Copies the settings, and reads and validates their files. Here and below,
 * times are seconds since 1970. Blocks on disk I/O. An expired certificate is
 * not an error: see tls_expires_s. */
int tls_open(const struct tls_settings *settings, int64_t now_s,
             struct tls **out, struct errmsg *msg);
/* Frees `tls`. Its sessions remain valid. */
void tls_close(struct tls *tls);

/* Reads the files again. If their content has changed, including through a new
 * symbolic link target, new sessions use it and *changed is true. Open sessions
 * are not affected.
 *
 * If the new content is unusable, the old content stays in use. The error is
 * returned once, by the second call that sees the same content, because the
 * first may have run between the writes of two related files.
 *
 * Sessions from before a change of CAs or CRLs cannot be resumed. Call this
 * every few seconds, from one thread at a time. Blocks on disk I/O. */
int tls_reload(struct tls *tls, int64_t now_s, bool *changed,
               struct errmsg *msg);

enum tls_file {
    TLS_CERT,
    TLS_KEY,
    TLS_CLIENT_CERT,
    TLS_CLIENT_KEY,
    TLS_CA,
    TLS_CRL,
    TLS_FILES_N
};

/* Returns the earliest certificate expiry, or CRL next update, in the file. 0
 * if the file is not configured or nothing in it expires. */
int64_t tls_expires_s(struct tls *tls, enum tls_file file);
/* Returns the length of the validity period of that earliest certificate, or 0. */
int64_t tls_lifetime_s(struct tls *tls, enum tls_file file);

/* A CA's ID is the first 32 bits of its key identifier, and 0 stands for none. The CA that
 * replaces another has the same name, and starts later. */
struct tls_ca_ids {
    uint32_t signer;
    uint32_t next;     /* a trusted CA that replaces the signer */
    uint32_t previous; /* a trusted CA that the signer replaces */
};
/* Returns the CAs in use. The signer is that of the own certificate. */
struct tls_ca_ids tls_loaded_cas(struct tls *tls);

/* Writes the IDs of all CAs in the CA file, and returns their number. That is 0 if there is no
 * such file, or if it has more than `max`. */
size_t tls_trusted_ca_ids(struct tls *tls, uint32_t *ids, size_t max);

/* What a CA file trusts, or a CRL file revokes. Equal entries in any order give the same
 * digest, and no entries give 0. The digest detects mistakes, not attacks. */
struct tls_trust {
    uint32_t entries;
    uint32_t digest;
};
/* `file` is TLS_CA or TLS_CRL. */
struct tls_trust tls_trust_of(struct tls *tls, enum tls_file file);

/* ---- sessions ---------------------------------------------------------- */

/* True if `byte` begins a TLS handshake record, rather than plain HTTP. */
bool tls_is_first_byte(uint8_t byte);
/* True if `byte` can begin the records of a client's first or second hello. */
bool tls_may_begin_hello(uint8_t byte);

/* Creates a server session. Never NULL. */
struct tls_session *tls_accept(struct tls *tls, int64_t now_s);
/* Creates a client session. The server's certificate must match `host`, a name
 * or an address without brackets. */
struct tls_session *tls_connect(struct tls *tls, const char *host,
                                int64_t now_s);
void tls_session_close(struct tls_session *session);

/* Sets the receiver of ciphertext. The functions below call `put`, which must
 * consume all bytes before it returns. Set it before the handshake, and again
 * when the session moves to another thread. tls_read can also produce output,
 * such as alerts, even while the socket is blocked. */
void tls_output(struct tls_session *session,
                void (*put)(void *arg, struct bytes ciphertext), void *arg);

/* Returns the length of the complete records at the start of `in`. Hand a
 * handshake step to a worker only with at least one complete record, and pass
 * only complete records: tls_handshake would also consume a partial one, and
 * the caller would lose track of the record boundaries. */
size_t tls_whole_records(struct bytes in);
/* The length of the longest record. */
#define TLS_RECORD_MAX ((size_t)5 + (1 << 14) + 2048)

/* Continues the handshake, and advances `in` past the consumed bytes. 0: the
 * handshake is complete, and the rest of `in` is for tls_read. ERR_AGAIN: all
 * of `in` was consumed, and more is needed. ERR_INVALID: it failed, see
 * tls_reason; the output holds an alert that should still be sent. A client
 * starts with an empty `in`. */
int tls_handshake(struct tls_session *session, struct bytes *in);
/* True once a server has sent its whole response to the hello, which is the expensive step. A
 * HelloRetryRequest (RFC 8446, 4.1.4) does not count. */
bool tls_has_served_hello(const struct tls_session *session);

/* Decrypts up to `room` bytes into `to`, and advances `in`. Repeat until *len
 * is 0: then all of `in` is consumed, or the remote side has closed
 * (tls_is_ended). On ERR_INVALID, *len is 0; see tls_reason. */
int tls_read(struct tls_session *session, struct bytes *in, uint8_t *to,
             size_t room, size_t *len);

/* Encrypts all pieces into as few records as possible. ERR_INVALID: see
 * tls_reason. */
int tls_write(struct tls_session *session, const struct iovec *pieces,
              size_t n);

/* Sends close_notify. Call it after the last tls_write. */
void tls_finish(struct tls_session *session);
/* True if the remote side has sent close_notify. A connection that closes
 * without it was truncated. */
bool tls_is_ended(const struct tls_session *session);

/* Returns why the session failed, such as "remote error: tls: bad certificate",
 * or NULL if it has not. The session owns the string. */
const char *tls_reason(const struct tls_session *session);

/* ALPN has selected HTTP/2. */
bool tls_speaks_http2(const struct tls_session *session);
/* HTTP/2 prohibits the selected cipher suite (RFC 9113, 9.2.2): etcd ends such
 * a connection with INADEQUATE_SECURITY, unless it serves gRPC alone. */
bool tls_is_weak_for_http2(const struct tls_session *session);
/* Returns the server name that the client requested (SNI), or NULL. */
const char *tls_server_name(const struct tls_session *session);

/* ---- the other side's certificate -------------------------------------- */

/* Times are seconds since 1970. */
struct tls_validity {
    int64_t from_s;
    int64_t until_s;
};

struct tls_identity {
    char *common_name; /* "": none */
    struct tls_list organizations;
    struct tls_list units; /* the subject's organizational units */
    struct tls_validity validity;
    uint32_t ca_id; /* of its issuer, as in struct tls_ca_ids */
    struct tls_list dns_names;
    struct tls_list ip_addresses;
};

/* Returns the names in the remote certificate if a trusted CA signed it, else
 * NULL. The session owns them. For logging, they are also available after a
 * handshake that failed because of a disallowed name or a revocation. */
const struct tls_identity *tls_identity(const struct tls_session *session);

/* Why a server's handshake has refused a client's certificate. */
enum tls_refusal {
    TLS_NOT_REFUSED,
    TLS_REFUSED_UNTRUSTED, /* no valid CA has signed it, so its names prove nothing */
    TLS_REFUSED_EXPIRED,
    TLS_REFUSED_EARLY,
    TLS_REFUSED_NAME,
    TLS_REFUSED_BY_CRL,
    TLS_REFUSED_BY_CHECK,
};
/* Unless the result is TLS_NOT_REFUSED, sets *names, which the session owns. */
enum tls_refusal tls_refusal(const struct tls_session *session,
                             const struct tls_identity **names);

/* Makes the handshake refuse a certificate as revoked if `check` returns an error. A resumed
 * session is not checked. */
typedef int (*tls_check_cb)(void *arg, const struct tls_identity *identity,
                            struct errmsg *msg);
void tls_set_check(struct tls_session *session, tls_check_cb check, void *arg);

/* Returns the configured interval for tls_recheck; 0 if rechecks are off or the
 * session has no verified remote certificate. */
uint64_t tls_recheck_ms(const struct tls_session *session);
/* Verifies an open session's remote certificate again with the current files of
 * `tls`: CAs, expiry and revocation. ERR_INVALID with the reason. Costs as much
 * as the verification in a handshake. */
int tls_recheck(const struct tls_session *session, struct tls *tls,
                int64_t now_s, struct errmsg *msg);

/* DNS results for a client's address and certificate names. */
struct tls_lookups {
    struct tls_list names;     /* reverse lookup; may end with a dot */
    struct tls_list addresses; /* of all dns_names except wildcards */
    const char *error;         /* of the last failed lookup, or NULL */
};

/* Checks that the client's certificate matches its source address `ip`, as
 * peers require. Returns 0 if it matches or has no names, else ERR_INVALID with
 * the reason. If `lookups` is NULL, ERR_AGAIN means that the caller must
 * resolve the names and call again. */
int tls_check_address(const struct tls_session *session, const char *ip,
                      const struct tls_lookups *lookups, struct errmsg *msg);

/* ---- making certificates ----------------------------------------------- */

/* A certificate and its key, both in PEM; zeroed memory is empty. */
struct tls_pair {
    struct buf cert;
    struct buf key;
};
void tls_pair_close(struct tls_pair *pair);

enum tls_use {
    TLS_USE_SERVER = 1 << 0,
    TLS_USE_CLIENT = 1 << 1,
    TLS_USE_CA = 1 << 2, /* signs other certificates */
};

struct tls_request {
    const char *organization; /* NULL: none */
    const char *unit;         /* NULL: none */
    const char *common_name;  /* NULL: none */
    struct tls_list hosts;    /* names and addresses */
    unsigned uses;            /* of enum tls_use */
    int64_t from_s;
    int64_t until_s;
};

/* Makes a key (ECDSA on P-256, as PKCS #8) and a certificate, signed by `ca`, or
 * self-signed if that is NULL. */
int tls_issue(const struct tls_request *request, const struct tls_pair *ca,
              struct tls_pair *out, struct errmsg *msg);

struct tls_cert_facts {
    struct tls_validity validity;
    bool is_ca;
    bool signed_by_ca;
    /* The signer is a further certificate in the CA's file, with the CA's name. */
    bool signed_by_replaced_ca;
};

/* Describes the first certificate of the PEM text `cert`, and its relation to `ca`,
 * which may be NULL. */
int tls_inspect(struct bytes cert, const struct tls_pair *ca,
                struct tls_cert_facts *out, struct errmsg *msg);

/* Calls `visit` with the names of the first certificate in `cert`, if it is valid. */
void tls_visit_identity(struct bytes cert,
                        void (*visit)(void *arg,
                                      const struct tls_identity *identity),
                        void *arg);

/* Returns whether the first certificate in `cert` is valid for all of the hosts. */
bool tls_is_valid_for(struct bytes cert, const struct tls_list *hosts);

/* Visits the DNS names and addresses of the first certificate in `cert`, if it is valid. */
void tls_visit_hosts(struct bytes cert,
                     void (*visit)(void *arg, const char *host), void *arg);

/* Appends a copy of the first certificate in `cert`, signed by `ca` for a new period. It
 * keeps the public key, the names and the uses, and adds those of `hosts` that it lacks. */
int tls_renew(struct bytes cert, const struct tls_pair *ca,
              struct tls_validity validity, const struct tls_list *hosts,
              struct buf *out, struct errmsg *msg);

/* Appends to the PEM text `bundle` the certificates of `cas` that it lacks. Returns whether
 * the two had a certificate in common. */
bool tls_extend_bundle(struct buf *bundle, struct bytes cas);

/* Describes the PEM text `bundle`. The signer is its first certificate. */
int tls_bundle_cas(struct bytes bundle, struct tls_ca_ids *out,
                   struct errmsg *msg);
/* Appends the certificate of that signer alone. */
int tls_bundle_signer(struct bytes bundle, struct buf *out, struct errmsg *msg);

struct tls_ca_choice {
    uint32_t signer;
    uint32_t dropped; /* 0: none */
    bool is_alone;    /* all other CAs are dropped */
};
/* Copies a bundle of CAs and its keys, which can be in any order. The chosen signer and its key
 * come first. The only other key that stays is that of the CA that replaces it. ERR_NOTFOUND:
 * the signer or its key is missing. Close `out` even after an error. */
int tls_choose_cas(const struct tls_pair *cas, struct tls_ca_choice choice,
                   struct tls_pair *out, struct errmsg *msg);

/* Creates the self-signed certificate of --auto-tls, with etcd's properties, as
 * <dir>/cert.pem and <dir>/key.pem, unless both exist and are valid for 30 more
 * days. Also creates `dir`, and logs the new files. Call it at startup and once
 * a day, followed by tls_reload. */
int tls_make_auto(const char *dir, const struct tls_list *hosts, uint64_t years,
                  int64_t now_s, struct errmsg *msg);

#endif
