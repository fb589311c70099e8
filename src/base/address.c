/* Converts IP and socket addresses to and from text. */
#include "chorad/base/address.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The offset of the IPv4 address in a mapped address such as
 * ::ffff:10.0.0.1. */
#define MAPPED_AT 12

const char *address_text(const struct sockaddr_storage *address, char *out,
                         size_t size)
{
    const struct sockaddr_in *in = (const void *)address;
    const struct sockaddr_in6 *in6 = (const void *)address;
    char host[INET6_ADDRSTRLEN] = "";

    if (address->ss_family == AF_INET) {
        (void)inet_ntop(AF_INET, &in->sin_addr, host, sizeof(host));
        (void)snprintf(out, size, "%s:%u", host, ntohs(in->sin_port));
    } else if (address->ss_family == AF_INET6 &&
               IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) {
        /* A dual-stack socket reports IPv4 peers as IPv4-mapped IPv6 addresses.
         * Print the IPv4 form, which an operator would search the log for. */
        (void)inet_ntop(AF_INET, &in6->sin6_addr.s6_addr[MAPPED_AT], host,
                        sizeof(host));
        (void)snprintf(out, size, "%s:%u", host, ntohs(in6->sin6_port));
    } else if (address->ss_family == AF_INET6) {
        (void)inet_ntop(AF_INET6, &in6->sin6_addr, host, sizeof(host));
        (void)snprintf(out, size, "[%s]:%u", host, ntohs(in6->sin6_port));
    } else {
        /* Go prints "@" for the unnamed peer of a unix socket. */
        (void)snprintf(out, size, "@");
    }
    return out;
}

bool address_normal(const char *text, char *out, size_t size)
{
    char bare[INET6_ADDRSTRLEN];
    size_t len = strcspn(text, "%");
    struct in_addr v4;
    struct in6_addr v6;

    if (inet_pton(AF_INET, text, &v4) == 1)
        return inet_ntop(AF_INET, &v4, out, (socklen_t)size) != NULL;
    if (len >= sizeof(bare))
        return false;
    memcpy(bare, text, len);
    bare[len] = '\0';
    if (inet_pton(AF_INET6, bare, &v6) != 1)
        return false;
    if (IN6_IS_ADDR_V4MAPPED(&v6))
        return inet_ntop(AF_INET, &v6.s6_addr[MAPPED_AT], out,
                         (socklen_t)size) != NULL;
    return inet_ntop(AF_INET6, &v6, out, (socklen_t)size) != NULL;
}

/* As in Go, an interface's name takes precedence over an index. */
uint32_t address_scope(const char *text)
{
    const char *zone = strchr(text, '%');
    unsigned long index;
    char *end;

    if (zone == NULL)
        return 0;
    index = if_nametoindex(++zone);
    if (index != 0)
        return (uint32_t)index;
    index = strtoul(zone, &end, 10);
    return *end == '\0' && index <= UINT32_MAX ? (uint32_t)index : 0;
}
