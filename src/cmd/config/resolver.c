/* Resolves host names with the system resolver. */
#include "chorad/config.h"

#include <netdb.h>
#include <sys/socket.h>

/* etcd gives name servers that come up with the cluster half a minute. */
#define ATTEMPTS 30

/* The first address. */
static int resolve_host(void *arg, const char *host, char *out, size_t size)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    int err;

    (void)arg;
    /* What it is that failed isn't told: the caller tries again, and etcd's
     * text has no place for it. */
    if (getaddrinfo(host, NULL, &hints, &found) != 0)
        return ERR_NOTFOUND;
    /* As a number, to be compared with others. */
    err = getnameinfo(found->ai_addr, found->ai_addrlen, out, (socklen_t)size,
                      NULL, 0, NI_NUMERICHOST);
    freeaddrinfo(found);
    return err == 0 ? 0 : ERR_NOTFOUND;
}

const struct config_resolver config_system_resolver = {resolve_host, NULL,
                                                       ATTEMPTS};
