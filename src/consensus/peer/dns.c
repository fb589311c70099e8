/* Queries the system's resolver for the addresses and names of peers. */
#include "dns.h"

#include "chorad/base/mem.h"

#include <netdb.h>
#include <stdlib.h>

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

enum dns_status dns_query(enum dns_kind kind, const char *subject,
                          struct tls_list *out)
{
    return kind == DNS_ADDRESSES ? find_addresses(subject, out)
                                 : dns_find_names(subject, out);
}
