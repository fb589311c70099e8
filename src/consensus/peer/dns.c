/* Queries the system's resolver for the addresses and names of peers. */
#include "dns.h"

#include "chorad/base/mem.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdlib.h>

#define HOST_BUFFER 8192

void dns_records_add(struct tls_list *records, const char *text)
{
    records->items =
        mem_realloc(records->items, (records->n + 1) * sizeof(char *));
    records->items[records->n++] = mem_strdup(text);
}

void dns_records_free(struct tls_list *records)
{
    for (size_t i = 0; i < records->n; i++)
        free(records->items[i]);
    free(records->items);
    *records = (struct tls_list){0};
}

static enum dns_status find_addresses(const char *name, struct tls_list *out)
{
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *info = NULL;
    int code = getaddrinfo(name, NULL, &hints, &info);

    if (code != 0)
        return code == EAI_NONAME || code == EAI_NODATA ? DNS_NOT_FOUND
                                                        : DNS_FAILED;
    for (const struct addrinfo *at = info; at != NULL; at = at->ai_next) {
        char text[NI_MAXHOST];

        if (getnameinfo(at->ai_addr, at->ai_addrlen, text, sizeof(text), NULL,
                        0, NI_NUMERICHOST) == 0)
            dns_records_add(out, text);
    }
    freeaddrinfo(info);
    return DNS_FOUND;
}

static enum dns_status find_names(const char *ip, struct tls_list *out)
{
    uint8_t address[sizeof(struct in6_addr)];
    bool v4 = inet_pton(AF_INET, ip, address) == 1;
    char buffer[HOST_BUFFER];
    struct hostent host;
    struct hostent *found = NULL;
    int code = 0;

    if (!v4 && inet_pton(AF_INET6, ip, address) != 1)
        return DNS_NOT_FOUND;
    (void)gethostbyaddr_r(address, v4 ? 4 : 16, v4 ? AF_INET : AF_INET6, &host,
                          buffer, sizeof(buffer), &found, &code);
    if (found == NULL)
        return code == HOST_NOT_FOUND || code == NO_DATA ? DNS_NOT_FOUND
                                                         : DNS_FAILED;
    dns_records_add(out, found->h_name);
    for (char **alias = found->h_aliases; *alias != NULL; alias++)
        dns_records_add(out, *alias);
    return DNS_FOUND;
}

enum dns_status dns_query(enum dns_kind kind, const char *subject,
                          struct tls_list *out)
{
    return kind == DNS_ADDRESSES ? find_addresses(subject, out)
                                 : find_names(subject, out);
}
