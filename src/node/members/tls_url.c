/* Registers this member's https peer URL after its settings have turned TLS on.
 *
 * A member whose peer listeners and advertised URLs all use TLS tries https first at each
 * http URL of the membership (chorad/peer.h), so such members find a quorum. Each then replaces
 * its own http URL with the advertised https URL of the same host and port.
 *
 * The member first connects to that https URL itself. This shows that its certificate works,
 * and that no plain-text proxy listens there. No peer can then be using the http URL, so the
 * update cuts none off.
 *
 * A process does this only at its start, so an operator can register the http URLs again before
 * turning TLS off. Nothing replaces https with http automatically. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/base/url_compare.h"

#include <stdlib.h>
#include <string.h>

#define PROBE_RESPONSE_MAX 4096
#define PROBE_AGAIN_ELECTIONS 5
#define DELAY_LOG_EVERY_NS (10 * NS_PER_MIN)

static const struct cluster_member *own_record(const struct members *members)
{
    return cluster_find(members->domain->cluster, members->domain->member_id);
}

/* Returns an advertised URL that is to replace a registered one, or NULL. */
static const char *pending_url(const struct members *members)
{
    const struct cluster_member *self = own_record(members);
    const struct node_config *config = members->config;

    if (members->tls_url.is_settled || !config->peer_prefers_tls ||
        self == NULL)
        return NULL;
    for (const char *const *to = config->peer_urls; *to != NULL; to++)
        for (char **from = self->peer_urls; *from != NULL; from++)
            if (url_gains_tls(*from, *to))
                return *to;
    return NULL;
}

bool members_tls_url_is_pending(const struct members *members)
{
    return pending_url(members) != NULL;
}

static void log_tls_url_delay(struct tls_url_update *update, const char *reason,
                              const char *remedy)
{
    if (log_rate_is_due(&update->log_ns, clock_mono_ns(), DELAY_LOG_EVERY_NS))
        log_warn("the https peer URL is not registered yet",
                 LOG_STR("peer-url", update->probe.url),
                 LOG_STR("reason", reason), LOG_STR("remedy", remedy));
}

static void on_tls_url_applied(struct node_change *change)
{
    struct tls_url_update *update =
        container_of(change, struct tls_url_update, change);

    update->is_busy = false;
    cluster_list_close(&change->members);
    if (change->err == 0)
        log_info("registered the https peer URL",
                 LOG_STR("peer-url", update->probe.url));
    else if (change->err != ERR_STOPPED)
        log_tls_url_delay(update, err_text(change->err),
                          "this member tries again; if `etcdctl member list` "
                          "keeps its http URL, use `etcdctl member update`");
}

/* Keeps the member's other registered URLs. */
static void propose_tls_url(struct members *members, const char *url)
{
    struct node_change *change = &members->tls_url.change;
    const struct cluster_member *self = own_record(members);
    struct cluster_member update = *self;
    size_t n = 0;

    while (self->peer_urls[n] != NULL)
        n++;
    update.peer_urls = mem_zalloc((n + 2) * sizeof(*update.peer_urls));
    update.peer_urls[0] = (char *)(uintptr_t)url;
    n = 1;
    for (char **old = self->peer_urls; *old != NULL; old++)
        if (!url_gains_tls(*old, url) && !url_same(*old, url))
            update.peer_urls[n++] = *old;
    *change = (struct node_change){
        .id = self->id, .owner = members, .done = on_tls_url_applied};
    members->tls_url.is_busy = true;
    members_propose_change(members, change, CLUSTER_UPDATE,
                           cluster_member_json(&update));
    free(update.peer_urls);
}

static void on_tls_url_probed(struct peers_call *call, int err, unsigned status,
                              struct bytes body)
{
    struct members *members = container_of(call, struct members, tls_url.probe);
    struct tls_url_update *update = &members->tls_url;

    (void)body;
    update->is_busy = false;
    if (engine_ends(members->engine) || pending_url(members) != call->url)
        return;
    if (err == 0 && status == 200) {
        propose_tls_url(members, call->url);
        return;
    }
    update->wait_from_ns +=
        PROBE_AGAIN_ELECTIONS * engine_election_ns(members->engine);
    log_tls_url_delay(
        update, "this member cannot connect to that URL",
        "check this server log for TLS errors. If a proxy listens there "
        "without TLS, advertise the http URL; if only this host cannot reach "
        "the URL, register it with `etcdctl member update`");
}

/* Raft drops a configuration change while another one is pending, and its proposer waits for a
 * timeout. Each member therefore lets those with lower ids go first. */
static uint64_t tls_url_delay_ns(const struct members *members)
{
    size_t n;
    const struct cluster_member *m =
        cluster_members(members->domain->cluster, &n);
    uint64_t earlier = 0;

    for (size_t i = 0; i < n; i++)
        earlier += m[i].id < members->domain->member_id &&
                   m[i].peer_urls[0] != NULL &&
                   strncmp(m[i].peer_urls[0], "http:", 5) == 0;
    return (earlier + 1) * engine_election_ns(members->engine);
}

void members_check_tls_url(struct members *members, uint64_t now_ns)
{
    struct tls_url_update *update = &members->tls_url;
    const struct cluster_member *self = own_record(members);
    const char *url = pending_url(members);

    if (self == NULL || members->remote.peers == NULL ||
        engine_ends(members->engine))
        return;
    update->is_settled = url == NULL;
    if (url == NULL)
        return;
    /* The leader finds the vacancy of a rejoining learner by its registered URL. */
    if (update->wait_from_ns == 0 || update->is_busy ||
        !engine_has_leader(members->engine) ||
        cluster_rejoin_step(members->domain->cluster, self, 0).step ==
            CLUSTER_REJOIN_PROMOTE)
        update->wait_from_ns = now_ns;
    if (now_ns < update->wait_from_ns + tls_url_delay_ns(members))
        return;
    update->is_busy = true;
    update->wait_from_ns = now_ns;
    update->probe = (struct peers_call){
        .url = url,
        .method = "GET",
        .path = "/version",
        .response_max = PROBE_RESPONSE_MAX,
        .timeout_ms = engine_timeout_ns(members->engine) / NS_PER_MS,
        .done = on_tls_url_probed};
    peers_call(members->remote.peers, &update->probe);
}
