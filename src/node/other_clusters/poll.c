/* Sends this member's description to the named peers, in rounds, and acts on the responses. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"
#include "chorad/base/url_compare.h"

#include <stdlib.h>
#include <sys/param.h>

#define NAMED_PEERS_MAX 64
#define RESPONSE_MAX ((size_t)64 << 10)
/* The pause between two rounds doubles while the member has a leader and nothing is found. */
#define PAUSE_MIN_NS NS_PER_S
#define PAUSE_MAX_NS NS_PER_MIN

/* ---- the responses ---- */

/* Also frees a round that the shutdown has cut short. */
static void free_round(struct other_clusters *others)
{
    for (size_t i = 0; i < others->n_peers; i++) {
        free(others->peers[i].url);
        free(others->peers[i].request);
    }
    free(others->peers);
    others->peers = NULL;
    others->n_peers = 0;
}

static uint64_t choose_pause_ns(const struct other_clusters *others)
{
    if (others->wait_ends_ns != 0)
        return 0;
    if (!engine_has_leader(others->members->engine) ||
        metric_value(others->separate_peers) > 0)
        return PAUSE_MIN_NS;
    return MIN(MAX(2 * others->pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS);
}

static void end_poll_round(struct other_clusters *others)
{
    others_report_separate(others);
    others->pause_ns = choose_pause_ns(others);
    others->due_ns = clock_mono_ns() + others->pause_ns;
    free_round(others);
}

/* The restore of a managed cluster revokes the old members' certificates, so it never reads their
 * descriptions. */
static bool is_replaced_by(const struct named_peer *peer)
{
    const struct members *members = peer->others->members;

    return peer->status == 401 && peer->call.cluster_id != 0 &&
           peer->call.cluster_id != members->domain->cluster_id &&
           engine_has_leader(members->engine);
}

static void on_compared(struct peers_call *call, int err, unsigned status,
                        struct bytes body)
{
    struct named_peer *peer = container_of(call, struct named_peer, call);
    struct other_clusters *others = peer->others;

    others->n_calls--;
    if (engine_ends(others->members->engine))
        return;
    /* A proxy responds with 502 to 504 for a member that is down. */
    peer->status = err == 0 && status < 500 ? status : 0;
    if (is_replaced_by(peer))
        peer->status = COMPARE_SEPARATE;
    if (peer->status == COMPARE_RESTORED &&
        others->members->config->follows_restores)
        others_note_restored_peer(others, body);
    if (peer->status == COMPARE_CALLER_OUTDATED)
        others_abandon_restore(others, peer->url);
    if (peer->status == COMPARE_TOO_EARLY) {
        peer->status = 0;
        others_prolong_wait(others);
    }
    others_weigh_responses(others);
    if (others->n_calls == 0)
        end_poll_round(others);
}

/* ---- the requests ---- */

bool others_has_url(const char *const *urls, const char *url)
{
    for (; urls != NULL && *urls != NULL; urls++)
        if (url_same_but_for_tls(*urls, url))
            return true;
    return false;
}

static bool is_listed_url(const struct members *members, const char *url)
{
    size_t n;
    const struct cluster_member *listed =
        cluster_members(members->domain->cluster, &n);

    for (size_t i = 0; i < n; i++)
        if (others_has_url((const char *const *)listed[i].peer_urls, url))
            return true;
    return false;
}

static void add_named_peer(struct other_clusters *others, const char *url)
{
    if (others->n_peers < NAMED_PEERS_MAX &&
        !others_has_url(others->members->config->peer_urls, url))
        others->peers[others->n_peers++] =
            (struct named_peer){.others = others, .url = mem_strdup(url)};
}

/* A connected member belongs to this cluster. It is asked only whether the wait can end. */
static void choose_named_peers(struct other_clusters *others)
{
    const struct members *members = others->members;
    size_t n;
    const struct cluster_member *listed =
        cluster_members(members->domain->cluster, &n);

    others->peers = mem_zalloc(NAMED_PEERS_MAX * sizeof(others->peers[0]));
    for (size_t i = 0; i < n; i++)
        if (listed[i].id != members->domain->member_id &&
            listed[i].peer_urls[0] != NULL &&
            (others->wait_ends_ns != 0 ||
             peers_active_since(members->remote.peers, listed[i].id) == 0))
            add_named_peer(others, listed[i].peer_urls[0]);
    for (const char *const *url = members->config->initial_peer_urls;
         url != NULL && *url != NULL; url++)
        if (!is_listed_url(members, *url))
            add_named_peer(others, *url);
}

static void start_poll_round(struct other_clusters *others,
                             struct member_view own)
{
    const struct members *members = others->members;

    choose_named_peers(others);
    others->n_calls = others->n_peers;
    for (size_t i = 0; i < others->n_peers; i++) {
        struct named_peer *peer = &others->peers[i];

        own.lists_recipient = is_listed_url(members, peer->url);
        peer->request = member_view_format(&own, members->config->peer_urls);
        peer->call = (struct peers_call){.url = peer->url,
                                         .method = "GET",
                                         .path = COMPARE_PATH,
                                         .content_type = "application/json",
                                         .body = bytes_of_string(peer->request),
                                         .response_max = RESPONSE_MAX,
                                         .timeout_ms = COMPARE_TIMEOUT_MS,
                                         .done = on_compared};
        peers_call(members->remote.peers, &peer->call);
    }
    if (others->n_calls > 0)
        return;
    others_weigh_responses(others);
    end_poll_round(others);
}

/* ---- the module ---- */

void other_clusters_open(struct other_clusters *others)
{
    others->separate_peers = metric_gauge(
        "chorad_separate_peers",
        "The number of this member's peers that serve as a separate cluster.",
        NULL, 0);
    others->restore_abandoned = metric_gauge(
        "chorad_restore_abandoned",
        "1 if the other members have not followed this member's restore.", NULL,
        0);
    if (others->members->config->follows_restores)
        others_begin_wait(others);
}

void other_clusters_check(struct other_clusters *others, uint64_t now_ns)
{
    struct member_view own = other_clusters_own_view(others);

    if (engine_ends(others->members->engine))
        return;
    others_check_wait(others, now_ns);
    others_check_own_restore(others, now_ns);
    if (others->n_calls == 0 && now_ns >= others->due_ns)
        start_poll_round(others, own);
}

void other_clusters_close(struct other_clusters *others)
{
    free_round(others);
    cluster_list_close(&others->restored);
    free(others->unnamed_url);
}
