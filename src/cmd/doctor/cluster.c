/* Collects the facts of "chorad doctor" from a running cluster. No request
 * changes data. Only the login, AuthStatus and the requests for users and space need a
 * quorum. */
#include "probe.h"

#include <math.h>
#include <stdlib.h>

/* Scrapes the member's metrics. The Status response supplies the database
 * sizes, and the leader and quota facts if the metrics lack them. */
static void read_facts(struct collector *c, const struct probe *probe)
{
    const Etcdserverpb__StatusResponse *status = probe->status;
    double *facts = probe->member->facts;

    doctor_scrape(c->connection, c->metrics_urls, probe->member);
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
}

/* Examines the endpoints by their metrics alone, after none has returned the
 * member list. A login needs a leader, but the metrics still show that a member
 * has no leader, or is repairing or rejoining. */
static int examine_without_login(struct collector *c, struct errmsg *msg)
{
    struct doctor_cluster *cluster = c->cluster;
    const struct probe *failed = &c->probes[0];

    for (size_t i = 0; i < c->probe_count && i < DOCTOR_MEMBERS_MAX; i++) {
        const struct probe *probe = &c->probes[i];
        struct doctor_member *member =
            doctor_add_member(cluster, 0, probe->url);

        member->endpoint = member->name;
        doctor_scrape(c->connection, NULL, member);
        member->reachable = member->facts[DOCTOR_HAS_LEADER] == 0;
        if (member->facts[DOCTOR_HAS_LEADER] > 0)
            return err_set(
                msg, ERR_IO, "cannot examine %s: %s%s", probe->url,
                probe->msg.text,
                probe->err == ERR_LEARNER ||
                        (probe->status != NULL && probe->status->islearner)
                    ? "; add a voter to --endpoints"
                    : "");
        if (!member->reachable && !(member->facts[DOCTOR_REPAIRING] > 0) &&
            !(member->facts[DOCTOR_REJOINING] > 0))
            cluster->member_count--;
    }
    cluster->members_unknown = true;
    cluster->no_hashes = doctor_text_of("the members do not serve requests");
    if (cluster->member_count > 0)
        return 0;
    return err_set(msg, ERR_IO,
                   "cannot examine %s: %s; check --endpoints and the TLS flags",
                   failed->url, failed->msg.text);
}

/* Adds the scheme that the client would assume. */
static const char *full_url(struct collector *c, const char *endpoint)
{
    const struct client_config *config = &c->connection->config;
    bool tls = config->skip_verify || config->ca_file != NULL ||
               config->cert_file != NULL;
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

static int collect_from_endpoints(struct collector *c, struct errmsg *msg)
{
    const struct client_config *config = &c->connection->config;
    struct probe *first = NULL;
    size_t endpoint_count;

    for (size_t i = 0; i < config->n_endpoints; i++)
        (void)probe_url(c, full_url(c, config->endpoints[i]));
    endpoint_count = c->probe_count;
    for (size_t i = 0; i < c->probe_count; i++) {
        struct probe *probe = &c->probes[i];

        if (probe->status == NULL)
            continue;
        if (first == NULL && probe_first_list(c, probe) == 0)
            first = probe;
        if (first != NULL && i < endpoint_count &&
            !probe_reaches(c, probe, probe->status->header->member_id))
            return err_set(msg, ERR_CLUSTER_ID_MISMATCH,
                           "%s and %s belong to different clusters", first->url,
                           probe->url);
    }
    if (first == NULL)
        return examine_without_login(c, msg);
    for (size_t i = 0; i < endpoint_count; i++)
        if (c->probes[i].status == NULL)
            c->cluster->dead_endpoint = probe_failure(&c->probes[i]);
    if (first->status->leader != 0)
        probe_auth(c, first);
    probe_own_lists(c);
    examine_members(c);
    doctor_adopt_right_list(c->cluster);
    if (doctor_is_managed(c->cluster))
        probe_users(c, first);
    return 0;
}

int doctor_collect_cluster(struct tool_connection *connection,
                           const char *metrics_urls,
                           struct doctor_cluster *cluster, struct errmsg *msg)
{
    struct collector *c = mem_zalloc(sizeof(*c));
    int err;

    c->connection = connection;
    c->metrics_urls = metrics_urls;
    c->cluster = cluster;
    c->lists = &connection->arena;
    cluster->compares_lists = true;
    err = collect_from_endpoints(c, msg);
    for (size_t i = 0; i < c->probe_count; i++)
        client_close(c->probes[i].client);
    arena_close(&c->arena);
    free(c);
    return err;
}
