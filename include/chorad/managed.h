/* Sets up the hosts of a managed cluster, which is one that `chorad cluster init` has created.
 * docs/security.md has the threat model. Each host has a cluster directory:
 *
 *   host.json                  struct managed_host
 *   ca.pem, ca.key             the CA of clients and of the client ports
 *   peer-ca.pem, peer-ca.key   the CA of peers; chorad/managed_rotation.h describes how
 *                              both CAs are replaced
 *   server.*, peer.*, admin.*  this host's certificates and keys
 *   peers                      the other members, in the form of --initial-cluster
 *   revocations                the cluster's revocations of clients, one role's name per line
 *   records                    the same for its revoked peers and issued certificates
 *   pending                    exists until the member has finished its setup; on a joining
 *                              host it holds the claim
 *   init-unfinished            exists until `chorad cluster init` has succeeded
 *   invitations/NAME.json      struct managed_invitation
 *
 * A join takes two TLS connections to the inviting member, each with one line of JSON in
 * either direction. The first returns ca.pem, which the joiner checks against the token's
 * fingerprint. The second is verified with that CA, and exchanges the token's secret for the
 * CAs and the settings. The joiner also sends a random claim: the invitation then accepts only
 * that claim, so the same host can repeat the exchange and no other host can. Before the member
 * responds, it connects to the joiner's ports. Both sides ignore fields that they do not know.
 *
 * Functions that take a directory block on the disk or the network. The others are pure. */
#ifndef CHORAD_MANAGED_H
#define CHORAD_MANAGED_H

#include "chorad/base/env_file.h"
#include "chorad/credentials.h"
#include "chorad/host_identity.h"
#include "chorad/tls.h"

#define MANAGED_DEFAULT_DIR "/etc/chorad/cluster"
#define MANAGED_HOST "host.json"
#define MANAGED_PEERS "peers"
#define MANAGED_PENDING "pending"

/* Added to a host's client port. */
enum managed_port {
    MANAGED_CLIENT_PORT,
    MANAGED_PEER_PORT,
    MANAGED_METRICS_PORT,
    MANAGED_JOIN_PORT
};

/* Sizes include the NUL. */
#define MANAGED_ADDRESS_SIZE 254
#define MANAGED_HEX_SIZE 65 /* 256 bits */

/* ---- names ---- */

int managed_check_name(const char *name, struct errmsg *msg);
/* Accepts a DNS name, or an IP address without brackets. */
int managed_check_address(const char *address, struct errmsg *msg);
bool managed_port_is_valid(int64_t port);
/* Returns "https://address:port". The caller frees it. */
char *managed_url(const char *address, int port);
/* Returns the client URLs of the peers that the directory records, separated by commas. The
 * caller frees them. */
char *managed_peer_endpoints(const char *dir);

/* Writes the SHA-256 of `data`, as sha256sum prints it. */
void managed_digest(struct bytes data, char out[MANAGED_HEX_SIZE]);
/* Not pure: reads the kernel's random numbers. */
void managed_random(char out[MANAGED_HEX_SIZE]);

/* ---- tokens: "chorad1,NAME,ADDRESS,PORT,FINGERPRINT,SECRET" ---- */

struct managed_token {
    char name[MANAGED_NAME_SIZE];       /* of the invited member */
    char address[MANAGED_ADDRESS_SIZE]; /* of the inviting member */
    int port;                           /* its client port */
    char fingerprint[MANAGED_HEX_SIZE]; /* the digest of ca.pem */
    char secret[MANAGED_HEX_SIZE];
};

/* The caller frees the result. */
char *managed_token_format(const struct managed_token *token);
/* Ignores white space and a byte order mark. The message never quotes the secret. */
int managed_token_parse(struct bytes text, struct managed_token *out,
                        struct errmsg *msg);

/* ---- the host ---- */

#define MANAGED_LIFETIME_MIN_S 60
#define MANAGED_CA_LIFETIME_S ((int64_t)3650 * 24 * 3600)

struct managed_host {
    char name[MANAGED_NAME_SIZE];
    char address[MANAGED_ADDRESS_SIZE];
    int port;
    /* "member:NAME:ID": the common name of the server, peer and admin
     * certificates, and the user of the admin certificate. Empty until the
     * cluster has added the member. */
    char identity[MANAGED_IDENTITY_SIZE];
    bool is_founder;
    int64_t lifetime_s; /* of its certificates */
};

/* Matches 127.x.x.x, ::1 and localhost. Resolves no names. */
bool managed_is_loopback(const char *address);
/* Returns the address to listen on. Borrowed. */
const char *managed_listen_address(const struct managed_host *host);
int managed_host_decode(struct bytes text, struct managed_host *out,
                        struct errmsg *msg);
int managed_host_read(const char *dir, struct managed_host *out,
                      struct errmsg *msg);
int managed_host_write(const char *dir, const struct managed_host *host,
                       struct errmsg *msg);

/* Reads DIR/NAME, and appends a NUL that `len` does not count. */
int managed_file_read(const char *dir, const char *name, struct buf *out,
                      struct errmsg *msg);
int managed_file_write(const char *dir, const char *name, const char *text,
                       struct errmsg *msg);
bool managed_file_exists(const char *dir, const char *name);

/* ---- certificates ---- */

int managed_create_cas(const char *dir, struct errmsg *msg);
/* Issues those of the host's certificates that do not exist. `hosts` are its names and
 * addresses. */
int managed_issue(const char *dir, const struct managed_host *host,
                  const struct tls_list *hosts, struct errmsg *msg);
/* The member's --client-crl-file and --peer-crl-file, or "". */
struct managed_lists {
    const char *client;
    const char *peer;
};
/* Renews, and logs, each certificate that has passed half of its lifetime, is not yet valid,
 * has another CA's signature, or lacks one of `hosts`. No name is ever removed, because
 * clients may still use it. One that may be on a list also gets a new key. Tries all, and
 * returns the last error. */
int managed_renew(const char *dir, const struct managed_host *host,
                  const struct tls_list *hosts, struct managed_lists lists,
                  struct errmsg *msg);

/* ---- the copy of the cluster's records, which outlasts the data ---- */

/* Both files are lists as in credentials.h. Release 0.4.0 knows only the first. */
#define MANAGED_REVOCATIONS "revocations"
#define MANAGED_RECORDS "records"

/* Appends one of those files to `list`. A missing file is empty. */
int managed_read_records(const char *dir, const char *name, struct buf *list,
                         struct errmsg *msg);
/* The same for both files. */
int managed_read_revocations(const char *dir, struct buf *list,
                             struct errmsg *msg);
int managed_write_records(const char *dir, const char *name, struct bytes list,
                          struct errmsg *msg);

/* ---- invitations ---- */

struct managed_invitation {
    char secret_digest[MANAGED_HEX_SIZE];
    char claim_digest[MANAGED_HEX_SIZE]; /* empty: unused */
    int64_t expires_s;
};

int managed_invitation_decode(struct bytes text,
                              struct managed_invitation *out);

/* Creates an invitation, which replaces any other for that name. */
int managed_invite(const char *dir, const char *name, int64_t expires_s,
                   struct managed_token *out, struct errmsg *msg);
/* ERR_NOTFOUND: there is none. */
int managed_revoke_invitation(const char *dir, const char *name,
                              struct errmsg *msg);
/* Visits the invitations in name order. */
int managed_list_invitations(const char *dir,
                             void (*visit)(const char *name,
                                           const struct managed_invitation *),
                             struct errmsg *msg);

/* ---- the join ---- */

struct managed_request {
    char name[MANAGED_NAME_SIZE]; /* empty: a request for ca.pem */
    char secret[MANAGED_HEX_SIZE];
    char claim[MANAGED_HEX_SIZE];
    /* Where the joiner listens meanwhile. Port 0: nowhere. */
    char address[MANAGED_ADDRESS_SIZE];
    int port;
};

/* What the inviting member runs with. Decoded names consist of letters, digits, "-" and "_",
 * and decoded values are printable. */
struct managed_settings {
    bool is_known; /* older releases send none */
    struct env_list
        values; /* the cluster-wide flags that are set, without dashes */
    struct env_list
        omitted; /* its other flags and its AWS variables, with empty values */
    uint64_t
        history; /* the cluster's folder in the backup location; 0: unknown */
    bool
        awaits_first_base; /* it has a backup URL, but knows of no base there */
};

bool managed_setting_is_valid(const char *name, struct bytes value);
void managed_settings_close(struct managed_settings *settings);

struct managed_grant {
    struct tls_pair ca;
    struct tls_pair peer_ca;
    int64_t lifetime_s;
    struct managed_settings settings;
    int closed_port; /* the first of the joiner's that the member cannot reach, or 0 */
};

int managed_request_decode(struct bytes text, struct managed_request *out);
/* ERR_PERMISSION_DENIED: the member has refused the request, and the message is its reason.
 * Close the grant even after an error. */
int managed_grant_decode(struct bytes text, struct managed_grant *out,
                         struct errmsg *msg);
void managed_grant_close(struct managed_grant *grant);

/* Connects a non-blocking TCP socket within a few seconds. *out is -1 after an error. */
int managed_dial(const char *address, int port, int *out, struct errmsg *msg);

/* Serves one non-blocking connection to the join port within a few seconds, logs the
 * result, and closes `fd`. */
void managed_serve(const char *dir, const struct managed_settings *settings,
                   int fd);

/* Gets ca.pem from the inviting member, and checks its fingerprint. Sends no secret. Sets
 * `source` to the local address of the connection. */
int managed_fetch_ca(const struct managed_token *token, struct buf *ca,
                     char source[MANAGED_ADDRESS_SIZE], struct errmsg *msg);
/* Redeems the token at a server that `ca` verifies. Listen on the ports of `joiner` meanwhile.
 * Errors as for managed_grant_decode. */
int managed_fetch_grant(const struct managed_token *token, struct bytes ca,
                        const char *claim, const struct managed_host *joiner,
                        struct managed_grant *out, struct errmsg *msg);

#endif
