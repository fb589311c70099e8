/* Warns if this member advertises other peer URLs than the registered ones.
 *
 * The result only goes to the server log, the status and a metric, so it may rest on DNS.
 * The rules that fence a copy (node/standing.h) do not use it. */
#include "internal.h"

#include "chorad/base/log.h"

/* Adds to `*found` the number of `urls` that equal one of `others`, and to `*missing`
 * the number of the rest. ERR_AGAIN while a host name is being resolved. */
static int count_equal_urls(struct peers *peers, char *const *urls,
                            char *const *others, size_t *found, size_t *missing)
{
    for (; *urls != NULL; urls++) {
        bool same = false;
        bool pending = false;

        for (char *const *other = others; *other != NULL && !same; other++)
            pending |= peers_compare_urls(peers, *urls, *other, &same) < 0;
        if (pending && !same)
            return ERR_AGAIN;
        ++*(same ? found : missing);
    }
    return 0;
}

static void warn_unregistered(const struct members *members,
                              const struct cluster_member *self,
                              const struct cluster_member *holder)
{
    log_warn("this member's peer URL differs from the registered one",
             LOG_STR("advertised-peer-url", members->config->peer_urls[0]),
             LOG_STR("registered-peer-url",
                     self->peer_urls[0] != NULL ? self->peer_urls[0] : ""),
             LOG_HEX("member-registered-there",
                     holder != NULL && holder != self ? holder->id : 0),
             LOG_STR("remedy",
                     "check that the data directory belongs to this host; "
                     "correct --initial-advertise-peer-urls, or run "
                     "`etcdctl member update`"));
}

void members_check_advertised(struct members *members)
{
    const struct cluster *cluster = members->domain->cluster;
    const struct cluster_member *self =
        cluster_find(cluster, members->domain->member_id);
    char *const *own = (char *const *)(uintptr_t)members->config->peer_urls;
    struct peers *peers = members->remote.peers;
    const struct cluster_member *holder;
    size_t found = 0;
    size_t missing = 0;
    bool differs;

    if (members->config->peer_urls_unset || self == NULL || peers == NULL ||
        count_equal_urls(peers, own, self->peer_urls, &found, &missing) < 0 ||
        count_equal_urls(peers, self->peer_urls, own, &found, &missing) < 0)
        return;
    holder = cluster_find_at(cluster, own);
    differs = found == 0 || (holder != NULL && holder != self);
    if (differs && !members->url_unregistered &&
        !members_tls_url_is_pending(members))
        warn_unregistered(members, self, holder);
    members->url_unregistered = differs;
    metric_set(members->metrics.urls_match, !differs && missing == 0);
}
