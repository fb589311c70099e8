/* Builds the value of --initial-cluster from DNS SRV records (source: etcd's
 * GetCluster). */
#include "discover_dns.h"

#include "chorad/base/mem.h"
#include "chorad/base/url.h"

#include <netdb.h>
#include <stdlib.h>
#include <string.h>

static const struct discover_dns system_dns = {srv_lookup,
                                               &config_system_resolver};

/* The state of the lookup of one SRV service. */
struct search {
    const struct config *config;
    const struct discover_dns *dns;
    const char *scheme;
    const char *service;
    char (*own)[NI_MAXHOST]; /* addresses of the advertised peer URLs */
    size_t found;
    unsigned unnamed;
    struct buf *cluster;
};

static int resolve_name(const struct search *search, const char *host,
                        char out[NI_MAXHOST])
{
    const struct config_resolver *resolver = search->dns->resolver;

    return resolver->resolve(resolver->arg, host, out, NI_MAXHOST);
}

static int resolve_own(struct search *search, struct errmsg *msg)
{
    const struct url_list *urls = &search->config->initial_advertise_peer_urls;

    /* Targets are compared by address, because the SRV records and the settings
     * may use different host names for this member. */
    search->own = mem_zalloc((urls->n + 1) * sizeof(*search->own));
    for (size_t i = 0; i < urls->n; i++)
        if (resolve_name(search, urls->items[i].host, search->own[i]) < 0)
            return err_set(msg, ERR_NOTFOUND, "failed to resolve \"%s\"",
                           urls->items[i].text);
    return 0;
}

/* Returns the advertised peer URL with this address and port, or NULL. */
static const struct url *own_url(const struct search *search,
                                 const char *address, uint16_t port)
{
    const struct url_list *urls = &search->config->initial_advertise_peer_urls;

    for (size_t i = 0; i < urls->n; i++)
        if (urls->items[i].port == port && strcmp(search->own[i], address) == 0)
            return &urls->items[i];
    return NULL;
}

static const char *scheme_text(const struct url *url)
{
    return url->scheme == URL_HTTPS ? "https" : "http";
}

static int take_target(struct search *search, const struct srv_target *target,
                       struct errmsg *msg)
{
    char address[NI_MAXHOST];
    const struct url *own;

    if (resolve_name(search, target->host, address) < 0)
        return err_set(msg, ERR_NOTFOUND, "lookup %s: no such host",
                       target->host);
    own = own_url(search, address, target->port);
    if (own != NULL && strcmp(scheme_text(own), search->scheme) != 0)
        return err_set(msg, ERR_INVALID,
                       "bootstrap at %s://%s:%u from DNS for %s has scheme "
                       "mismatch with expected peer %s",
                       search->scheme, target->host, target->port,
                       search->service, own->text);
    if (search->cluster->len > 0)
        buf_printf(search->cluster, ",");
    if (own != NULL)
        buf_printf(search->cluster, "%s", search->config->name);
    else
        /* SRV records have no member names, so the other members are numbered
         * until they publish their names. */
        buf_printf(search->cluster, "%u", search->unnamed++);
    buf_printf(search->cluster, "=%s://%s:%u", search->scheme, target->host,
               target->port);
    search->found++;
    return 0;
}

/* Adds the service's targets to the cluster. An unusable target is skipped, and
 * is an error only if no target is usable. */
static int query_service(struct search *search, struct errmsg *msg)
{
    struct srv_targets targets = {0};
    char *name = mem_printf("_%s._tcp.%s", search->service,
                            search->config->discovery.srv);
    int err = resolve_own(search, msg);
    int last = ERR_NOTFOUND;

    if (err == 0)
        err = search->dns->targets(name, &targets, msg);
    if (err == 0 && targets.n == 0)
        err = err_set(msg, ERR_NOTFOUND, "lookup %s: no such host", name);
    for (size_t i = 0; i < targets.n && err == 0; i++) {
        int taken = take_target(search, &targets.items[i], msg);

        last = taken == 0 ? last : taken;
    }
    if (err == 0 && search->found == 0)
        err = last;
    srv_close(&targets);
    free(search->own);
    free(name);
    if (err < 0)
        err_wrap(msg, err, "error querying DNS SRV records for _%s",
                 search->service);
    return err;
}

static int ask_service(const struct config *config,
                       const struct discover_dns *dns, const char *scheme,
                       const char *base, struct buf *cluster,
                       struct errmsg *msg)
{
    const char *suffix = config->discovery.srv_name;
    char *service =
        mem_printf("%s%s%s", base, suffix[0] == '\0' ? "" : "-", suffix);
    struct search search = {.config = config,
                            .dns = dns,
                            .scheme = scheme,
                            .service = service,
                            .cluster = cluster};
    int err = query_service(&search, msg);

    if (err < 0)
        log_warn("failed to resolve during SRV discovery",
                 LOG_STR("error", msg->text));
    free(service);
    return err;
}

static int check_self(const struct config *config, const char *cluster,
                      struct errmsg *msg)
{
    struct config_member *members;
    size_t n;
    int err = config_initial_parse(cluster, &members, &n, msg);

    if (err == 0 && config_initial_find(members, n, config->name) == NULL)
        err =
            err_set(msg, ERR_INVALID,
                    "error setting up initial cluster: cannot find local etcd "
                    "member \"%s\" in SRV records",
                    config->name);
    config_initial_free(members, n);
    return err;
}

int discover_cluster(const struct config *config,
                     const struct discover_dns *dns, char **cluster,
                     struct errmsg *msg)
{
    struct buf text = {0};
    struct errmsg secure = {0};
    struct errmsg plain = {0};
    int err;

    *cluster = NULL;
    dns = dns == NULL ? &system_dns : dns;
    /* As in etcd, both services are looked up, whichever scheme this member
     * uses. */
    (void)ask_service(config, dns, "https", "etcd-server-ssl", &text, &secure);
    err = ask_service(config, dns, "http", "etcd-server", &text, &plain);
    if (text.len == 0)
        return err_set(msg, err, "error setting up initial cluster: %s\n%s",
                       secure.text, plain.text);
    buf_append(&text, "", 1);
    err = check_self(config, (char *)text.data, msg);
    if (err < 0) {
        buf_close(&text);
        return err;
    }
    log_info("got bootstrap from DNS for etcd-server",
             LOG_STR("initial-cluster", (char *)text.data));
    *cluster = (char *)text.data;
    return 0;
}
