/* Resolves host names with the system resolver. */
#include "chorad/config.h"

#include <netdb.h>
#include <sys/socket.h>

/* The attempts are one second apart. etcd also waits 30 seconds, because DNS
 * may start together with the cluster. */
#define ATTEMPTS 30

/* Writes the host's first address to `out`. */
static int resolve_host(void *arg, const char *host, char *out, size_t size)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found;
    int err;

    (void)arg;
    if (getaddrinfo(host, NULL, &hints, &found) != 0)
        return ERR_NOTFOUND;
    /* The address is formatted numerically, so that it can be compared. */
    err = getnameinfo(found->ai_addr, found->ai_addrlen, out, (socklen_t)size,
                      NULL, 0, NI_NUMERICHOST);
    freeaddrinfo(found);
    return err == 0 ? 0 : ERR_NOTFOUND;
}

const struct config_resolver config_system_resolver = {resolve_host, NULL,
                                                       ATTEMPTS};
