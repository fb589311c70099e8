/* Gets the CAs from the join port of the inviting member. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <netdb.h>
#include <stdio.h>
#include <time.h>

#define EXCHANGE_TIMEOUT_NS (10 * NS_PER_S)
#define RESPONSE_MAX_BYTES ((size_t)256 << 10)
/* The joiner retries for this long, because the inviting member closes
 * connections that exceed its rate limit. */
#define RETRY_FOR_NS (10 * NS_PER_S)
#define RETRY_PAUSE_NS (250 * NS_PER_MS)

struct join_exchange {
    const struct managed_token *token;
    const char *ca_file; /* NULL: the server is not verified */
    struct managed_request request;
    char source[MANAGED_ADDRESS_SIZE];
    struct buf response;
};

static void note_source(int fd, char out[MANAGED_ADDRESS_SIZE])
{
    struct sockaddr_storage address;
    socklen_t len = sizeof(address);

    if (getsockname(fd, (struct sockaddr *)&address, &len) == 0)
        (void)getnameinfo((struct sockaddr *)&address, len, out,
                          MANAGED_ADDRESS_SIZE, NULL, 0, NI_NUMERICHOST);
}

static int exchange_once(struct join_exchange *x, struct tls *tls,
                         struct errmsg *msg)
{
    const struct managed_token *token = x->token;
    struct line_conn conn = {0};
    struct buf line = {0};
    int err = managed_dial(token->address, token->port + MANAGED_JOIN_PORT,
                           &conn.fd, msg);

    if (err < 0)
        return err;
    note_source(conn.fd, x->source);
    conn.deadline_ns = clock_mono_ns() + EXCHANGE_TIMEOUT_NS;
    conn.session = tls_connect(tls, token->address, clock_wall_s());
    managed_request_encode(&x->request, &line);
    x->response.len = 0;
    err = line_handshake(&conn, msg);
    if (err == 0)
        err = line_send(&conn, &line, msg);
    if (err == 0)
        err = line_receive(&conn, RESPONSE_MAX_BYTES, &x->response, msg);
    line_close(&conn);
    buf_close(&line);
    return err;
}

static int exchange_lines(struct join_exchange *x, struct errmsg *msg)
{
    const struct tls_settings settings = {.trusted_ca_file = x->ca_file,
                                          .skip_server_verify =
                                              x->ca_file == NULL,
                                          .client_only = true,
                                          .min_version = "TLS1.3"};
    uint64_t deadline_ns = clock_mono_ns() + RETRY_FOR_NS;
    struct tls *tls;
    int err = tls_open(&settings, clock_wall_s(), &tls, msg);

    if (err < 0)
        return err;
    while ((err = exchange_once(x, tls, msg)) == ERR_IO &&
           clock_mono_ns() < deadline_ns)
        (void)nanosleep(&(struct timespec){.tv_nsec = RETRY_PAUSE_NS}, NULL);
    tls_close(tls);
    if (err == 0)
        return 0;
    return err_wrap(msg, err,
                    "cannot use the join port %d of %s; check that member and "
                    "its server log, the firewall, and both clocks",
                    x->token->port + MANAGED_JOIN_PORT, x->token->address);
}

static bool has_fingerprint(const struct buf *ca,
                            const struct managed_token *token)
{
    char digest[MANAGED_HEX_SIZE];

    managed_digest(bytes_of(ca->data, ca->len), digest);
    return strcmp(digest, token->fingerprint) == 0;
}

int managed_fetch_ca(const struct managed_token *token, struct buf *ca,
                     char source[MANAGED_ADDRESS_SIZE], struct errmsg *msg)
{
    struct join_exchange x = {.token = token};
    struct managed_grant grant = {0};
    int err = exchange_lines(&x, msg);

    /* The server is not verified yet, so its own error text is not shown. */
    if (err == 0 &&
        (managed_grant_decode(bytes_of(x.response.data, x.response.len), &grant,
                              NULL) < 0 ||
         !has_fingerprint(&grant.ca.cert, token)))
        err =
            err_set(msg, ERR_INVALID,
                    "the server at %s does not have the CA that the token "
                    "names, so the secret was not sent. It belongs to another "
                    "cluster, or its ca.pem has changed; get a new token",
                    token->address);
    if (err == 0)
        buf_append(ca, grant.ca.cert.data, grant.ca.cert.len);
    memcpy(source, x.source, MANAGED_ADDRESS_SIZE);
    managed_grant_close(&grant);
    buf_close(&x.response);
    return err;
}

/* A host that has switched to a new CA is verified with that alone. Otherwise the holder of the
 * old key could pose as the host, take the token's secret, and redeem it for the new keys. */
static int open_join_trust(struct bytes ca, struct memory_file *file,
                           struct errmsg *msg)
{
    struct buf signer = {0};
    struct tls_ca_ids ids;
    int err = tls_bundle_cas(ca, &ids, msg);

    if (err == 0 && ids.previous != 0) {
        err = tls_bundle_signer(ca, &signer, msg);
        ca = bytes_of(signer.data, signer.len);
    }
    if (err == 0)
        err = memory_file_open(file, ca, msg);
    buf_close(&signer);
    return err;
}

int managed_fetch_grant(const struct managed_token *token, struct bytes ca,
                        const char *claim, const struct managed_host *joiner,
                        struct managed_grant *out, struct errmsg *msg)
{
    struct memory_file ca_file = {.fd = -1};
    struct join_exchange x = {.token = token, .ca_file = ca_file.path};
    int err = open_join_trust(ca, &ca_file, msg);

    memcpy(x.request.name, token->name, sizeof(x.request.name));
    memcpy(x.request.secret, token->secret, sizeof(x.request.secret));
    (void)snprintf(x.request.claim, sizeof(x.request.claim), "%s", claim);
    memcpy(x.request.address, joiner->address, sizeof(x.request.address));
    x.request.port = joiner->port;
    if (err == 0)
        err = exchange_lines(&x, msg);
    if (err == 0)
        err = managed_grant_decode(bytes_of(x.response.data, x.response.len),
                                   out, msg);
    memory_file_close(&ca_file);
    buf_close(&x.response);
    return err;
}
