/* Derives a managed host's names and its address from the advertised URLs. */
#include "internal.h"

#include "chorad/base/log.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void collect_url_hosts(const struct url_list *urls, struct tls_list *out)
{
    for (size_t i = 0; i < urls->n; i++) {
        const struct url *url = &urls->items[i];

        /* No certificate is valid for an empty name, or for "." */
        if (url->scheme == URL_UNIX || url->scheme == URL_UNIXS ||
            url->host[strspn(url->host, ".")] == '\0')
            continue;
        out->items =
            mem_realloc(out->items, (out->n + 1) * sizeof(*out->items));
        out->items[out->n++] = url->host;
    }
}

struct tls_list host_names_collect(const struct config *config)
{
    struct tls_list names = {0};

    collect_url_hosts(&config->advertise_client_urls, &names);
    collect_url_hosts(&config->initial_advertise_peer_urls, &names);
    collect_url_hosts(&config->advertise_console_urls, &names);
    return names;
}

static bool has_url_host(const struct url_list *urls, const char *host)
{
    for (size_t i = 0; i < urls->n; i++)
        if (strcmp(urls->items[i].host, host) == 0)
            return true;
    return false;
}

/* Ranks the name as a candidate for the host's address. Higher is better, and 0
 * means unusable. A name that only the advertised client URLs have ranks low,
 * because it may be a load balancer's. */
static int rank_address(const struct config *config, const char *name)
{
    int rank =
        (has_url_host(&config->initial_advertise_peer_urls, name) ? 2 : 0) +
        (has_url_host(&config->advertise_client_urls, name) ? 1 : 0);

    if (rank == 0 || managed_check_address(name, NULL) < 0)
        return 0;
    return has_url_host(&config->listen_client_urls, name) ? rank + 3 : rank;
}

void host_names_follow(const struct config *config, struct managed_host *host)
{
    struct errmsg msg = {""};
    struct tls_list names;
    const char *best = host->address;

    if (rank_address(config, best) > 0)
        return;
    names = host_names_collect(config);
    for (size_t i = 0; i < names.n; i++)
        if (rank_address(config, names.items[i]) > rank_address(config, best))
            best = names.items[i];
    free(names.items);
    if (best == host->address)
        return;
    log_info("the host's address has changed",
             LOG_STR("old-address", host->address),
             LOG_STR("new-address", best));
    (void)snprintf(host->address, sizeof(host->address), "%s", best);
    if (managed_host_write(config->cluster_dir, host, &msg) < 0)
        log_warn("failed to record the host's new address; restart the member "
                 "to try again",
                 LOG_STR("error", msg.text));
}
