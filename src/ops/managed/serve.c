/* Serves one connection to the join port. */
#include "internal.h"

#include "chorad/base/address.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/pki.h"

#include <stdlib.h>
#include <unistd.h>

#define SERVE_TIMEOUT_NS (3 * NS_PER_S)
#define REQUEST_MAX_BYTES 1024

static int accept_joiner(const char *dir, struct line_conn *conn,
                         struct errmsg *msg)
{
    char *cert = mem_printf("%s/server.pem", dir);
    char *key = mem_printf("%s/server.key", dir);
    const struct tls_settings settings = {
        .cert_file = cert, .key_file = key, .min_version = "TLS1.3"};
    struct tls *tls;
    int err = tls_open(&settings, clock_wall_s(), &tls, msg);

    if (err == 0) {
        conn->session = tls_accept(tls, clock_wall_s());
        tls_close(tls);
        conn->deadline_ns = clock_mono_ns() + SERVE_TIMEOUT_NS;
        err = line_handshake(conn, msg);
    }
    free(cert);
    free(key);
    return err;
}

static int make_grant(const char *dir, const struct managed_request *request,
                      struct managed_grant *grant, struct errmsg *msg)
{
    struct managed_host host;
    int err = managed_host_read(dir, &host, msg);

    if (err < 0)
        return err;
    grant->lifetime_s = host.lifetime_s;
    if (request->name[0] == '\0')
        return managed_file_read(dir, "ca.pem", &grant->ca.cert, msg);
    err = managed_redeem(dir, request, msg);
    if (err == 0)
        err = pki_read(dir, "ca", &grant->ca, msg);
    return err < 0 ? err : pki_read(dir, "peer-ca", &grant->peer_ca, msg);
}

/* Stops at the first closed port, so that the joiner does not wait for each
 * port to time out. The peer port comes first, because the join cannot finish
 * without it. */
static int find_closed_port(const struct managed_request *request)
{
    static const int offsets[] = {MANAGED_PEER_PORT, MANAGED_CLIENT_PORT,
                                  MANAGED_JOIN_PORT};

    for (size_t i = 0;
         request->port != 0 && i < sizeof(offsets) / sizeof(offsets[0]); i++) {
        int port = request->port + offsets[i];
        int fd;

        if (managed_dial(request->address, port, &fd, NULL) < 0)
            return port;
        (void)close(fd);
    }
    return 0;
}

static int respond_to_joiner(const char *dir,
                             const struct managed_settings *settings,
                             struct line_conn *conn,
                             const struct managed_request *request,
                             struct errmsg *msg)
{
    struct managed_grant grant = {0};
    struct buf line = {0};
    int err = make_grant(dir, request, &grant, msg);
    int sent;

    /* Only the holder of a token gets the settings, or makes the member dial. */
    if (err == 0 && request->name[0] != '\0') {
        grant.settings = *settings;
        grant.closed_port = find_closed_port(request);
        conn->deadline_ns = clock_mono_ns() + SERVE_TIMEOUT_NS;
    }
    /* The client may be unauthenticated, so it gets only a grant or a refusal.
     * Local errors go only to the server log. */
    if (err == 0 || err == ERR_PERMISSION_DENIED) {
        managed_grant_encode(&grant, err < 0 ? msg->text : NULL, &line);
        sent = line_send(conn, &line, err < 0 ? NULL : msg);
        err = err < 0 ? err : sent;
    }
    grant.settings = (struct managed_settings){0}; /* the caller owns them */
    managed_grant_close(&grant);
    buf_close(&line);
    return err;
}

void managed_serve(const char *dir, const struct managed_settings *settings,
                   int fd)
{
    struct line_conn conn = {.fd = fd};
    struct managed_request request = {0};
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof(address);
    char remote[ADDRESS_TEXT_MAX];
    struct errmsg msg = {""};
    struct buf line = {0};
    int err;

    (void)getpeername(fd, (struct sockaddr *)&address, &len);
    (void)address_text(&address, remote, sizeof(remote));
    err = accept_joiner(dir, &conn, &msg);
    if (err == 0)
        err = line_receive(&conn, REQUEST_MAX_BYTES, &line, &msg);
    if (err == 0 &&
        managed_request_decode(bytes_of(line.data, line.len), &request) < 0)
        err = err_set(&msg, ERR_MALFORMED, "the request is malformed");
    if (err == 0)
        err = respond_to_joiner(dir, settings, &conn, &request, &msg);
    if (err < 0)
        log_warn("rejected a join request", LOG_STR("remote-addr", remote),
                 LOG_STR("error", msg.text));
    else if (request.name[0] != '\0')
        log_info("sent the CAs to an invited host",
                 LOG_STR("remote-addr", remote), LOG_STR("name", request.name));
    if (err == 0 && request.name[0] != '\0' && request.port == 0)
        log_warn(
            "the invited host runs an older chorad, which copies no settings; "
            "add the backup and other cluster-wide settings there",
            LOG_STR("name", request.name));
    line_close(&conn);
    buf_close(&line);
}
