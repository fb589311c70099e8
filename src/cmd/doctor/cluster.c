/* Collects the facts of "chorad doctor" from a running cluster. No request
 * changes data. Only the login, AuthStatus and the requests for users and space need a
 * quorum. */
#include "probe.h"

#include <math.h>
#include <stdlib.h>

/* If the member's endpoint is a load balancer, a URL that reaches the member replaces it. */
static void scrape_member(struct collector *c, struct doctor_member *member)
{
    const Etcdserverpb__Member *listed =
        c->listed[member - c->cluster->members];

    if (doctor_scrape(c->connection, c->metrics_urls, member) !=
        ERR_MEMBER_NOT_FOUND)
        return;
    for (size_t i = 0; listed != NULL && i < listed->n_clienturls; i++)
        (void)probe_client_url(c, listed->clienturls[i]);
    for (struct probe *p = c->probes; p < c->probes + c->probe_count; p++) {
        if (p->member == member || !probe_reaches(c, p, member->id))
            continue;
        member->endpoint = doctor_text_of(p->url);
        member->error = doctor_text_of("");
        if (doctor_scrape(c->connection, NULL, member) == 0)
            return;
    }
}

/* Scrapes the member's metrics. The Status response supplies the database
 * sizes, and the leader and quota facts if the metrics lack them. */
static void read_facts(struct collector *c, const struct probe *probe)
{
    const Etcdserverpb__StatusResponse *status = probe->status;
    double *facts = probe->member->facts;

    scrape_member(c, probe->member);
    probe->member->runs_etcd = probe_is_certainly_etcd(probe);
    if (isnan(facts[DOCTOR_HAS_LEADER]))
        facts[DOCTOR_HAS_LEADER] = status->leader != 0;
    facts[DOCTOR_DB_SIZE] = (double)status->dbsize;
    facts[DOCTOR_DB_IN_USE] = (double)status->dbsizeinuse;
    if (isnan(facts[DOCTOR_QUOTA]) && status->dbsizequota != 0)
        facts[DOCTOR_QUOTA] = (double)status->dbsizequota;
}

/* Only the metrics distinguish chorad from etcd. Unless every reachable
 * member's metrics were read, the API versions are compared instead. */
static void name_version(struct probe *probe, bool all_scraped)
{
    struct doctor_member *member = probe->member;
    const char *release = member->version.text;
    char *name;

    if (!all_scraped)
        name = mem_printf("API version %s", probe->status->version);
    else if (isnan(member->facts[DOCTOR_CONNECTIONS]))
        name = mem_printf("etcd %s", probe->status->version);
    else
        name = mem_printf("chorad %s", release[0] != '\0' ? release : "0.1.0");
    member->version = doctor_text_of(name);
    free(name);
}

static void examine_members(struct collector *c)
{
    bool all_scraped = true;

    for (size_t i = 0; i < c->probe_count; i++) {
        if (c->probes[i].member == NULL)
            continue;
        read_facts(c, &c->probes[i]);
        all_scraped &= c->probes[i].member->error.text[0] == '\0';
    }
    for (size_t i = 0; i < c->probe_count; i++) {
        struct doctor_member *member = c->probes[i].member;

        if (member == NULL)
            continue;
        name_version(&c->probes[i], all_scraped);

        if (c->cluster->auth == DOCTOR_AUTH_OFF &&
            member->public_url.text[0] != '\0' &&
            isnan(member->facts[DOCTOR_CLIENT_CAS]))
            doctor_probe_client_auth(c->connection, member);
    }
    if (c->cluster->member_count > 1 || c->cluster->corrupt_alarm)
        probe_hashes(c);
    probe_sample(c);
    probe_space(c);
    probe_top_clients(c);
}

static int refuse_endpoint(const struct probe *probe, const char *advice,
                           struct errmsg *msg)
{
    if (probe->proxied != NULL)
        advice = "; add a member to --endpoints";
    else if (probe->err == ERR_LEARNER ||
             (probe->status != NULL && probe->status->islearner))
        advice = "; add a voter to --endpoints";
    return err_set(msg, ERR_IO, "cannot examine %s: %s%s", probe->url,
                   probe->msg.text, advice);
}

/* Adds the endpoint as a member if its metrics show why it serves no requests. Returns whether
 * they report a leader. */
static bool add_by_metrics(struct collector *c, const struct probe *probe)
{
    struct doctor_member *member = doctor_add_member(c->cluster, 0, probe->url);
    bool has_leader;

    if (member == NULL)
        return false;
    member->endpoint = member->name;
    (void)doctor_scrape(c->connection, NULL, member);
    member->reachable = member->facts[DOCTOR_HAS_LEADER] == 0;
    has_leader = member->facts[DOCTOR_HAS_LEADER] > 0;
    if (!member->reachable && !(member->facts[DOCTOR_REPAIRING] > 0) &&
        !(member->facts[DOCTOR_REJOINING] > 0))
        c->cluster->member_count--;
    return has_leader;
}

/* Examines the endpoints by their metrics alone, after none has returned the
 * member list. A login needs a leader, but the metrics still show that a member
 * has no leader, or is repairing or rejoining. */
static int examine_without_login(struct collector *c, struct errmsg *msg)
{
    struct doctor_cluster *cluster = c->cluster;
    const struct probe *end = c->probes + c->probe_count;

    cluster->members_unknown = true;
    cluster->no_hashes = doctor_text_of("the members do not serve requests");
    for (const struct probe *p = c->probes; p < end; p++)
        if (p->proxied == NULL && add_by_metrics(c, p))
            return refuse_endpoint(p, "", msg);
    /* A gRPC proxy passes on the status of any member, so it is the last resort. */
    for (const struct probe *p = c->probes;
         p < end && cluster->member_count == 0; p++) {
        if (p->proxied != NULL && p->proxied->leader == 0) {
            struct doctor_member *member =
                doctor_add_member(cluster, 0, p->url);

            member->reachable = true;
            member->facts[DOCTOR_HAS_LEADER] = 0;
        }
    }
    if (cluster->member_count > 0)
        return 0;
    return refuse_endpoint(&c->probes[0],
                           "; check --endpoints and the TLS flags", msg);
}

/* Adds the scheme that the client would assume. */
static const char *full_url(struct collector *c, const char *endpoint)
{
    const struct client_config *config = &c->connection->config;
    bool tls = client_config_has_tls(config);
    char *url;
    const char *copy;

    if (strstr(endpoint, "://") != NULL || strncmp(endpoint, "unix:", 5) == 0 ||
        strncmp(endpoint, "unixs:", 6) == 0)
        return endpoint;
    url = mem_printf("%s://%s", tls ? "https" : "http", endpoint);
    copy = arena_strdup(&c->arena, url);
    free(url);
    return copy;
}

static struct probe *find_first_list(struct collector *c, size_t from)
{
    for (size_t i = from; i < c->probe_count; i++)
        if (c->probes[i].status != NULL &&
            probe_first_list(c, &c->probes[i]) == 0)
            return &c->probes[i];
    return NULL;
}

/* Stops at the first host that serves the member list, which names the others. */
static struct probe *ask_other_hosts(struct collector *c, const char *urls)
{
    struct probe *first = NULL;
    char *rest;

    for (const char *url = strtok_r(arena_strdup(&c->arena, urls), ",", &rest);
         url != NULL && first == NULL; url = strtok_r(NULL, ",", &rest)) {
        size_t known = c->probe_count;
        const struct probe *probe = probe_url(c, url);

        first = find_first_list(c, known);
        if (first == NULL && probe != NULL)
            c->cluster->dead_endpoint = probe_failure(probe);
    }
    return first;
}

static int collect_from_endpoints(struct collector *c, const char *other_hosts,
                                  struct errmsg *msg)
{
    const struct client_config *config = &c->connection->config;
    struct probe *first;
    size_t endpoint_count;
    int err;

    for (size_t i = 0; i < config->n_endpoints; i++)
        (void)probe_url(c, full_url(c, config->endpoints[i]));
    endpoint_count = c->probe_count;
    err = probe_one_cluster(c, endpoint_count, msg);
    if (err < 0)
        return err;
    first = find_first_list(c, 0);
    if (first == NULL)
        first = ask_other_hosts(c, other_hosts);
    if (first == NULL)
        return examine_without_login(c, msg);
    if (first->status->leader != 0)
        probe_auth(c, first);
    c->cluster->dead_endpoint = doctor_text_of("");
    for (size_t i = 0; i < endpoint_count; i++)
        if (c->probes[i].status == NULL && c->probes[i].proxied == NULL)
            c->cluster->dead_endpoint = probe_failure(&c->probes[i]);
    probe_own_lists(c);
    examine_members(c);
    doctor_adopt_right_list(c->cluster);
    if (doctor_is_managed(c->cluster))
        probe_users(c, first);
    return 0;
}

int doctor_collect_cluster(struct tool_connection *connection,
                           const char *metrics_urls, const char *other_hosts,
                           struct doctor_cluster *cluster, struct errmsg *msg)
{
    struct collector *c = mem_zalloc(sizeof(*c));
    int err;

    c->connection = connection;
    c->metrics_urls = metrics_urls;
    c->cluster = cluster;
    c->lists = &connection->arena;
    cluster->compares_lists = true;
    err = collect_from_endpoints(c, other_hosts, msg);
    for (size_t i = 0; i < c->probe_count; i++)
        client_close(c->probes[i].client);
    arena_close(&c->arena);
    free(c);
    return err;
}
