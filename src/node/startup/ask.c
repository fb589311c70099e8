/* Asks the peers about this member at startup, before the transport is open. */
#include "internal.h"

#include "chorad/base/url_compare.h"

#include <stdlib.h>
#include <string.h>

#define RESPONSE_MAX ((size_t)4 << 20)
#define URLS_MAX 256
/* chorad, and etcd from 3.5 on, complete a linearizable read before they
 * respond to this path. This member is not in Raft yet, so status 200 proves a
 * quorum without it. */
#define QUORUM_PATH "/downgrade/enabled"
/* Members that have just started need this many election timeouts to elect a
 * leader. */
#define QUORUM_ELECTIONS 3

struct peer_urls {
    const char *items[URLS_MAX];
    size_t n;
};

static bool has_url(const char *const *urls, size_t n, const char *url)
{
    for (size_t i = 0; i < n && urls[i] != NULL; i++)
        if (url_same(urls[i], url) || url_gains_tls(url, urls[i]))
            return true;
    return false;
}

static void add_peer_urls(struct peer_urls *urls, const char *const *own,
                          const struct cluster_member *members, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (char **url = members[i].peer_urls; *url != NULL; url++)
            if (urls->n < URLS_MAX && !has_url(own, SIZE_MAX, *url) &&
                !has_url(urls->items, urls->n, *url))
                urls->items[urls->n++] = *url;
}

/* The status is 0 if there was no response. The caller closes the body. */
static struct peer_fetch fetch_path(const struct boot *boot, const char *url,
                                    const char *path, const char *request)
{
    const struct node_config *config = boot->startup->config;
    struct peer_fetch f = {.url = url,
                           .path = path,
                           .request = bytes_of_string(request),
                           .timeout_ms = STARTUP_ASK_TIMEOUT_MS,
                           .response_max = RESPONSE_MAX};

    if (strcmp(path, QUORUM_PATH) == 0)
        f.timeout_ms += QUORUM_ELECTIONS * config->flags.election_ms;
    if (remote_fetch(config, &f, NULL) < 0)
        f.status = 0;
    return f;
}

static bool take_members(struct peer_fetch *f, struct cluster_list *list)
{
    bool taken =
        f->status != 0 && f->cluster_id != 0 &&
        cluster_list_read(bytes_of(f->body.data, f->body.len), list) == 0;

    buf_close(&f->body);
    return taken;
}

/* Returns the `own_id` for report_classify. The first case keeps a member with
 * keys of an unknown history from rejoining a cluster that lists its URL for a
 * member that has never run. Keys that an unfinished rejoin has fetched need no
 * such protection. The cluster id is compared because another cluster can list
 * the same member id. */
static uint64_t usable_id(const struct boot *boot, uint64_t cluster_id)
{
    if (boot_has_data(boot) && !boot->store_has_no_keys &&
        !boot->startup->rejoin->active && boot->identity.history == 0 &&
        boot->identity.n < 2)
        return REPORT_ANY_ID;
    if (!startup_is(&boot->facts, WAL_NONE) ||
        startup_is(&boot->facts, REJOIN_PENDING))
        return REPORT_NO_ID;
    if (boot->start->join)
        return REPORT_ANY_ID;
    return cluster_id == boot->start->cluster_id ? boot->start->self
                                                 : REPORT_NO_ID;
}

/* Returns whether this member founds a new cluster although another cluster
 * lists its peer URL. etcd does so too: it looks up only the member id that the
 * settings give. Operators use that to replace a cluster in place, with a new
 * --initial-cluster-token. */
static bool founds_other_cluster(const struct boot *boot,
                                 const struct peer_report *response)
{
    return startup_is(&boot->facts, WAL_NONE) &&
           startup_is(&boot->facts, REJOIN_NONE) &&
           startup_is(&boot->facts, AUTO_OFF) &&
           startup_is(&boot->facts, INITIAL_NEW) &&
           startup_is(&boot->facts, RESIZE_OFF) &&
           response->peers > PEERS_EXPECTING &&
           response->cluster_id != boot->start->cluster_id &&
           report_listed_as(&response->members, boot->start->self) == NULL;
}

static struct peer_report ask_for_offer(const struct boot *boot,
                                        const char *url)
{
    const struct node_config *config = boot->startup->config;
    char *request = rejoin_offer_request(
        config, 0, boot_has_data(boot) ? &boot->identity : NULL);
    struct peer_fetch offer =
        fetch_path(boot, url, CLUSTER_OFFER_PATH, request);
    struct peer_report response = {.cluster_id = offer.cluster_id};

    if (!take_members(&offer, &response.members) && offer.status != 0) {
        struct peer_fetch list = fetch_path(boot, url, "/members", "");

        (void)take_members(&list, &response.members);
        response.cluster_id = list.cluster_id;
    }
    response.peers =
        report_classify(offer.status, &response.members, config->peer_urls,
                        usable_id(boot, response.cluster_id));
    if (founds_other_cluster(boot, &response))
        response.peers = PEERS_OTHER_CLUSTER;
    /* --force-new-cluster and a recovery are decided as on a member that cannot
     * be resized. */
    if (config->resizable && startup_is(&boot->facts, INSTRUCTION_NONE))
        response.peers = report_classify_resized(
            &response, offer.status, config->peer_urls,
            startup_is(&boot->facts, WAL_NONE) ? 0
                                               : boot->log.metadata.node_id);
    free(request);
    return response;
}

static bool serves_with_quorum(const struct boot *boot, const char *url,
                               uint64_t cluster_id)
{
    uint64_t own = boot->log.metadata.cluster_id;
    struct peer_fetch f;

    /* Another cluster at the same address is no reason to stop
     * --force-new-cluster or a recovery. */
    if (!startup_is(&boot->facts, INSTRUCTION_NONE) && own != 0 &&
        own != cluster_id)
        return false;
    f = fetch_path(boot, url, QUORUM_PATH, "");
    buf_close(&f.body);
    return f.status == 200;
}

/* The request for a quorum takes seconds if there is none, so it is sent only
 * if the table's decision may depend on it. */
static bool quorum_matters(const struct boot *boot, enum startup_fact peers)
{
    struct startup_facts facts = boot->facts;

    if (peers == PEERS_SILENT)
        return false;
    if (startup_is(&facts, RESIZE_ON) &&
        (peers == PEERS_UNLISTED || peers == PEERS_ADDED))
        return true;
    /* A lagging peer may still list the predecessor of a joining member. */
    if (!boot_has_data(boot))
        return boot->start->join && peers == PEERS_REFUSING;
    startup_set(&facts, peers);
    startup_set(&facts, QUORUM_YES);
    return startup_decide(&facts)->action != ACTION_RUN;
}

/* Returns whether the peer asks this member to join its restored cluster, whose members
 * `response` lists. */
static bool asks_to_follow(const struct boot *boot, const char *url,
                           const struct peer_report *response)
{
    const struct node_config *config = boot->startup->config;
    struct peer_fetch f;
    char *request;

    if (!config->follows_restores ||
        !startup_is(&boot->facts, INSTRUCTION_NONE) ||
        report_listed_at(&response->members, config->peer_urls) == NULL)
        return false;
    request = boot_describe_member(boot);
    f = fetch_path(boot, url, COMPARE_PATH, request);
    buf_close(&f.body);
    free(request);
    return f.status == COMPARE_RESTORED;
}

static struct peer_report ask_peer_at(const struct boot *boot, const char *url)
{
    struct peer_report response = ask_for_offer(boot, url);

    if (asks_to_follow(boot, url, &response)) {
        response.peers = PEERS_RESTORED;
        return response;
    }
    if (!quorum_matters(boot, response.peers) ||
        !serves_with_quorum(boot, url, response.cluster_id))
        return response;
    /* After the linearizable read, the peer's membership is current. */
    cluster_list_close(&response.members);
    response = ask_for_offer(boot, url);
    response.quorum = true;
    return response;
}

/* Returns whether --force-new-cluster is used on a copy of a running member,
 * which is a way to clone a cluster. This member does not serve its peer URL
 * yet, so a response there comes from the original. */
static bool is_forced_copy(const struct boot *boot)
{
    struct peer_fetch f;

    if (!startup_is(&boot->facts, INSTRUCTION_FORCE) || !boot->report.quorum)
        return false;
    f = fetch_path(boot, boot->startup->config->peer_urls[0], "/members", "");
    buf_close(&f.body);
    return f.status == 200;
}

void boot_ask_peers(struct boot *boot)
{
    const struct startup *startup = boot->startup;
    const char *const *own = startup->config->peer_urls;
    const struct cluster_list *initial = &boot->start->list;
    struct cluster_list sources = repair_read_peers(startup->config);
    struct peer_report *report = &boot->report;
    struct peer_urls urls = {.n = 0};

    if (startup->domain->cluster != NULL) {
        size_t n;
        const struct cluster_member *stored =
            cluster_members(startup->domain->cluster, &n);

        add_peer_urls(&urls, own, stored, n);
    }
    add_peer_urls(&urls, own, sources.members, sources.n);
    add_peer_urls(&urls, own, boot->saved.list.members, boot->saved.list.n);
    add_peer_urls(&urls, own, initial->members, initial->n);

    cluster_list_close(&report->members);
    *report = (struct peer_report){.peers = PEERS_SILENT};
    for (size_t i = 0; i < urls.n; i++) {
        struct peer_report response = ask_peer_at(boot, urls.items[i]);

        if (response.peers == PEERS_RESTORED) {
            cluster_list_close(&report->members);
            *report = response;
            break;
        }
        report_merge(report, &response);
        /* A restored peer may be among the remaining ones. */
        if (report->peers == PEERS_OFFERING &&
            (report->quorum || (!startup->config->follows_restores &&
                                !quorum_matters(boot, report->peers))))
            break;
    }
    if (is_forced_copy(boot))
        report->peers = PEERS_UNLISTED;
    report_to_facts(report, &boot->facts);
    startup_set(&boot->facts, urls.n == 0 ? SIZE_ONE : SIZE_SEVERAL);
    cluster_list_close(&sources);
}
