/* Opens listening sockets. */
#include "internal.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/stat.h>
#include <unistd.h>

#define BACKLOG 4096

/* The idle time before the first TCP keepalive probe, and the interval between
 * probes. The probes detect clients that have vanished without closing. */
#define KEEPALIVE_S 30

static int set_on(int fd, int level, int option)
{
    int on = 1;

    return setsockopt(fd, level, option, &on, sizeof(on));
}

/* Sets options that accepted sockets inherit on Linux, which saves a few system
 * calls per connection. */
static void set_inherited(int fd)
{
    int seconds = KEEPALIVE_S;

    (void)set_on(fd, IPPROTO_TCP, TCP_NODELAY);
    (void)set_on(fd, SOL_SOCKET, SO_KEEPALIVE);
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof(seconds));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &seconds, sizeof(seconds));
}

/* Sets the options of a TCP socket. IPV6_V6ONLY is cleared, so that "::" also
 * accepts IPv4 regardless of the system's default. */
static int set_options(int fd, const struct listener_address *address,
                       bool reuse_port, bool reuse_address)
{
    int off = 0;

    if (address->u.any.sa_family == AF_UNIX)
        return 0;
    if (address->u.any.sa_family == AF_INET6 &&
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) != 0)
        return -1;
    set_inherited(fd);
    if (reuse_port && set_on(fd, SOL_SOCKET, SO_REUSEPORT) != 0)
        return -1;
    /* SO_REUSEADDR is always set. On Linux, it lets a restarted member bind its
     * port while old connections linger, but does not let two members share a
     * port. */
    (void)reuse_address;
    return set_on(fd, SOL_SOCKET, SO_REUSEADDR);
}

/* Removes a socket file, such as one left by a killed member. Other kinds of
 * files are kept. */
static void remove_old_socket(const char *path)
{
    struct stat st;

    if (lstat(path, &st) == 0 && S_ISSOCK(st.st_mode))
        (void)unlink(path);
}

/* Returns the listening socket. On failure, returns -1 with errno set, and
 * *step names the system call that failed. */
static int open_listener(const struct listener_address *address,
                         bool reuse_port, bool reuse_address, const char **step)
{
    int err;
    int fd;

    *step = "socket";
    fd = socket(address->u.any.sa_family,
                SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    *step = "setsockopt";
    if (set_options(fd, address, reuse_port, reuse_address) != 0)
        goto err_after_socket;
    *step = "bind";
    if (bind(fd, &address->u.any, address->len) != 0)
        goto err_after_socket;
    *step = "listen";
    if (listen(fd, BACKLOG) != 0)
        goto err_after_socket;
    return fd;

err_after_socket:
    /* close may change errno, which the caller reports for the failed step. */
    err = errno;
    (void)close(fd);
    errno = err;
    return -1;
}

/* Returns 0.0.0.0 with the port of the IPv6 `address`. */
static struct listener_address all_of_ipv4(
    const struct listener_address *address)
{
    struct listener_address all = {.len = sizeof(struct sockaddr_in)};

    all.u.in.sin_family = AF_INET;
    all.u.in.sin_port = address->u.in6.sin6_port;
    all.u.in.sin_addr.s_addr = htonl(INADDR_ANY);
    return all;
}

int listener_bind(const struct listener_address *address, bool reuse_port,
                  bool reuse_address, int *fd, struct errmsg *msg)
{
    bool is_unix = address->u.any.sa_family == AF_UNIX;
    const char *net = is_unix ? "unix" : "tcp";
    const char *step;

    /* bind fails if the path already exists. */
    if (is_unix)
        remove_old_socket(address->u.un.sun_path);
    *fd = open_listener(address, reuse_port, reuse_address, &step);
    /* Fall back to IPv4 if the kernel lacks IPv6 or dual-stack sockets. */
    if (*fd < 0 && address->either && errno != EADDRINUSE && errno != EACCES) {
        const struct listener_address ipv4 = all_of_ipv4(address);

        *fd = open_listener(&ipv4, reuse_port, reuse_address, &step);
    }
    if (*fd >= 0)
        return 0;
    if (errno == EADDRINUSE)
        return err_set(msg, ERR_BUSY,
                       "listen %s %s: %s: address already in use", net,
                       address->text, step);
    return err_errno(msg, errno, "listen %s %s: %s", net, address->text, step);
}
