/* Checks that a new host's ports are free, that its address leads to them, and
 * that it reaches the members' ports. */
#include "cmd/cluster/host.h"

#include "chorad/config.h"
#include "cmd/connection.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define ARRIVAL_TIMEOUT_MS 2000

static bool has_ipv6(void)
{
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

    return fd >= 0 && close(fd) == 0;
}

/* Listens as the member will. ERR_BUSY: the port is taken. Close *fd unless it is -1. */
static int listen_on_port(const char *address, int port, int *fd,
                          struct errmsg *msg)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    char service[16];
    const int on = 1;
    const int off = 0;
    int err = 0;

    if (strcmp(address, "0.0.0.0") == 0 && has_ipv6())
        address = "::";
    *fd = -1;
    (void)snprintf(service, sizeof(service), "%d", port);
    if (getaddrinfo(address, service, &hints, &found) != 0)
        return err_set(msg, ERR_INVALID, "cannot resolve %s", address);
    *fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    (void)setsockopt(*fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(*fd, found->ai_addr, found->ai_addrlen) != 0 ||
        listen(*fd, SOMAXCONN) != 0)
        err =
            errno != EADDRINUSE
                ? err_errno(msg, errno, "cannot listen on port %d", port)
                : err_set(msg, ERR_BUSY,
                          "port %d is in use, perhaps by etcd or chorad; stop "
                          "that program, or choose another --port",
                          port);
    freeaddrinfo(found);
    return err;
}

/* Checks that the host's address leads to `listener` by connecting to it. The
 * address need not be a local one, so the check can also pass behind NAT. */
static int check_reaches_self(const struct managed_host *host, int listener,
                              struct errmsg *msg)
{
    struct pollfd arrival = {.fd = listener, .events = POLLIN};
    int fd;
    int err = managed_dial(host->address, host->port, &fd, msg);

    if (err == 0 && poll(&arrival, 1, ARRIVAL_TIMEOUT_MS) != 1)
        err = err_set(msg, ERR_INVALID,
                      "another host has accepted the connection");
    if (fd >= 0)
        (void)close(fd);
    if (err < 0)
        return err_wrap(msg, err,
                        "%s does not lead to port %d of this host; correct "
                        "--host or the firewall",
                        host->address, host->port);
    return 0;
}

int host_ports_open(struct host_ports *ports, const struct managed_host *host,
                    struct errmsg *msg)
{
    int err = 0;

    for (int i = MANAGED_CLIENT_PORT; i <= MANAGED_JOIN_PORT; i++) {
        ports->fds[i] = -1;
        if (err == 0)
            err = listen_on_port(managed_listen_address(host), host->port + i,
                                 &ports->fds[i], msg);
    }
    return err < 0
               ? err
               : check_reaches_self(host, ports->fds[MANAGED_CLIENT_PORT], msg);
}

void host_ports_close(struct host_ports *ports)
{
    for (int i = MANAGED_CLIENT_PORT; i <= MANAGED_JOIN_PORT; i++)
        if (ports->fds[i] >= 0)
            (void)close(ports->fds[i]);
}

int new_host_check_ports(const struct managed_host *host, struct errmsg *msg)
{
    struct host_ports ports;
    int err = host_ports_open(&ports, host, msg);

    host_ports_close(&ports);
    return err;
}

static int check_listen_urls(const struct managed_host *host, const char *flag,
                             const struct url_list *urls, struct errmsg *msg)
{
    bool is_metrics = strcmp(flag, "listen-metrics-urls") == 0;

    for (size_t i = 0; i < urls->n; i++) {
        const struct url *url = &urls->items[i];
        int offset = url->port - host->port;
        int fd;
        int err;

        if (url_is_unix(url))
            continue;
        if (offset >= MANAGED_CLIENT_PORT && offset <= MANAGED_JOIN_PORT &&
            !(is_metrics && offset == MANAGED_METRICS_PORT))
            return err_set(
                msg, ERR_BUSY,
                "--%s: the member uses ports %d to %d itself; choose "
                "another",
                flag, host->port, host->port + MANAGED_JOIN_PORT);
        err = listen_on_port(url->host, url->port, &fd, msg);
        if (fd >= 0)
            (void)close(fd);
        if (err == ERR_BUSY)
            (void)err_set(msg, err, "port %d is in use", url->port);
        if (err < 0)
            return err_wrap(msg, err, "--%s", flag);
    }
    return 0;
}

int new_host_check_urls(const struct managed_host *host,
                        const struct config *config, struct errmsg *msg)
{
    int err = check_listen_urls(host, "listen-console-urls",
                                &config->listen_console_urls, msg);

    if (err == 0)
        err = check_listen_urls(host, "listen-metrics-urls",
                                &config->listen_metrics_urls, msg);
    if (err == 0)
        err = check_listen_urls(host, "listen-client-http-urls",
                                &config->listen_client_http_urls, msg);
    return err;
}

bool ports_member_is_running(const struct managed_host *host)
{
    return tool_port_is_open(host->address, host->port);
}

int ports_check_member(const char *kind, const char *address, int port,
                       struct errmsg *msg)
{
    int fd;
    int err = managed_dial(address, port, &fd, msg);

    if (err < 0)
        return err_wrap(msg, err,
                        "this host cannot reach the %s port %d of %s; check "
                        "that member and the firewall",
                        kind, port, address);
    (void)close(fd);
    return 0;
}

/* One URL that can be reached is enough. */
static int check_member_urls(const char *kind, char *const *urls, size_t count,
                             struct errmsg *msg)
{
    int err = 0;

    for (size_t i = 0; i < count && (i == 0 || err < 0); i++) {
        struct url url = {0};

        err = url_parse(&url, urls[i], NULL) == 0 && !url_is_unix(&url)
                  ? ports_check_member(kind, url.host, url.port, msg)
                  : 0;
        url_close(&url);
    }
    return err;
}

int ports_check_members(const Etcdserverpb__MemberListResponse *list,
                        const char *self, struct errmsg *msg)
{
    for (size_t i = 0; i < list->n_members; i++) {
        const Etcdserverpb__Member *m = list->members[i];
        int err;

        /* A member without a name has not started yet. */
        if (m->name[0] == '\0' || strcmp(m->name, self) == 0)
            continue;
        err = check_member_urls("peer", m->peerurls, m->n_peerurls, msg);
        if (list->header != NULL && m->id == list->header->member_id) {
            if (err < 0)
                return err;
        } else if (err < 0 || check_member_urls("client", m->clienturls,
                                                m->n_clienturls, msg) < 0) {
            (void)fprintf(stderr, "Warning: %s\n", msg->text);
        }
    }
    return 0;
}
