/* Compares two URLs by the addresses of their hosts, without blocking the loop. */
#include "internal.h"

#include "chorad/base/address.h"
#include "chorad/base/url_compare.h"

/* A host name is queried again once its result has this age. */
#define COMPARE_REFRESH_MS 30000

/* Sets `out` to the host's addresses, which it borrows from the resolver's
 * cache or from `host`. Returns false until the first query for a name has
 * finished. */
static bool find_host_addresses(struct net *net, char **host,
                                struct tls_list *out)
{
    struct resolver *resolver = &net->dialed_names;
    char text[ADDRESS_TEXT_MAX];
    const struct resolved *known;

    if (address_normal(*host, text, sizeof(text))) {
        *out = (struct tls_list){host, 1};
        return true;
    }
    known = resolver_cached(resolver, DNS_ADDRESSES, *host);
    if (known == NULL ||
        net_now_ms(net) - known->status_ms >= COMPARE_REFRESH_MS)
        resolver_refresh(resolver, DNS_ADDRESSES, *host);
    if (known != NULL)
        *out = known->records;
    return known != NULL;
}

static int compare_hosts(struct net *net, char *a, char *b, bool *same)
{
    struct tls_list left = {0};
    struct tls_list right = {0};
    bool has_left = find_host_addresses(net, &a, &left);
    bool has_right = find_host_addresses(net, &b, &right);

    for (size_t i = 0; i < left.n; i++)
        for (size_t j = 0; j < right.n; j++)
            *same |= url_same_host(left.items[i], right.items[j]);
    return has_left && has_right ? 0 : ERR_AGAIN;
}

int peers_compare_urls(struct peers *peers, const char *a, const char *b,
                       bool *same)
{
    struct url left = {0};
    struct url right = {0};
    int err = 0;

    *same = url_same(a, b);
    if (!*same && url_parse_loosely(&left, a) == 0 &&
        url_parse_loosely(&right, b) == 0 && !url_is_unix(&left) &&
        left.scheme == right.scheme && left.port == right.port)
        err = compare_hosts(&peers->net, left.host, right.host, same);
    url_close(&left);
    url_close(&right);
    return err;
}
