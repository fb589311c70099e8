/* Formats the addresses of a connection. */
#include "internal.h"

#include "chorad/base/address.h"

#include <string.h>
#include <sys/socket.h>

const char *connection_peer(struct connection *c)
{
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof(address);
    char text[ADDRESS_TEXT_MAX] = "unknown";

    if (c->peer != NULL)
        return c->peer;
    if (getpeername(c->fd, (struct sockaddr *)&address, &len) == 0)
        (void)address_text(&address, text, sizeof(text));
    c->peer = mem_strdup(text);
    return c->peer;
}

struct bytes peer_without_port(const char *peer)
{
    const char *port = strrchr(peer, ':');

    return bytes_of(peer, port != NULL ? (size_t)(port - peer) : strlen(peer));
}

void connection_local_address(const struct connection *c, char *out,
                              size_t size)
{
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof(address);

    out[0] = '\0';
    if (getsockname(c->fd, (struct sockaddr *)&address, &len) == 0)
        (void)address_text(&address, out, size);
}
