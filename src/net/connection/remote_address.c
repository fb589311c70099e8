/* Formats a connection's remote address. */
#include "internal.h"

#include "chorad/base/address.h"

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
