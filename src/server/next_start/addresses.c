/* Tries the addresses that a member would listen on. */
#include "server/next_start.h"

#include <arpa/inet.h>
#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

/* Returns the errno of a bind, or 0. A host name is not tried. With SO_REUSEADDR, only a
 * listener conflicts, and this socket does not get in the way of one. */
static int try_bind(const struct url *url)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)url->port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6,
                              .sin6_port = v4.sin_port};
    bool is_v4 = inet_pton(AF_INET, url->host, &v4.sin_addr) == 1;
    const int on = 1;
    int errnum = 0;
    int fd;

    if (!is_v4 && inet_pton(AF_INET6, url->host, &v6.sin6_addr) != 1)
        return 0;
    fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return 0;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if ((is_v4 ? bind(fd, (struct sockaddr *)&v4, sizeof(v4))
               : bind(fd, (struct sockaddr *)&v6, sizeof(v6))) != 0)
        errnum = errno;
    (void)close(fd);
    return errnum;
}

const struct url *next_start_find_bind_error(const struct config *config,
                                             int errnum)
{
    const struct url_list *lists[] = {
        &config->listen_client_urls,  &config->listen_peer_urls,
        &config->listen_metrics_urls, &config->listen_client_http_urls,
        &config->listen_console_urls, &config->listen_join_urls};

    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        for (size_t j = 0; j < lists[i]->n; j++)
            if (try_bind(&lists[i]->items[j]) == errnum)
                return &lists[i]->items[j];
    return NULL;
}
