/* Collects the facts of "chorad doctor" from a running cluster. No request
 * changes data. Only the login, AuthStatus and the requests for users need a
 * quorum. */
#include "probe.h"

#include <math.h>
#include <stdlib.h>

static void take_status(struct collector *c, struct probe *probe,
                        struct doctor_member *member)
{
    const Etcdserverpb__StatusResponse *status = probe->status;
    struct doctor_cluster *cluster = c->cluster;

    probe->member = member;
    member->reachable = true;
    member->endpoint = doctor_text_of(probe->url);
    member->error = doctor_text_of("");
    if (status->raftindex > cluster->commit_index)
        cluster->commit_index = status->raftindex;
    /* Alarms are taken from the status, because the Alarm RPC needs a
     * quorum. */
    for (size_t i = 0; i < status->n_errors; i++) {
        cluster->nospace_alarm |= strstr(status->errors[i], "NOSPACE") != NULL;
        cluster->corrupt_alarm |= strstr(status->errors[i], "CORRUPT") != NULL;
    }
}

/* Scrapes the member's metrics. The Status response supplies the database
 * sizes, and the leader and quota facts if the metrics lack them. */
static void read_facts(struct collector *c, const struct probe *probe)
{
    const Etcdserverpb__StatusResponse *status = probe->status;
    double *facts = probe->member->facts;

    doctor_scrape(c->connection, c->metrics_urls, probe->member);
    if (isnan(facts[DOCTOR_HAS_LEADER]))
        facts[DOCTOR_HAS_LEADER] = status->leader != 0;
    facts[DOCTOR_DB_SIZE] = (double)status->dbsize;
    facts[DOCTOR_DB_IN_USE] = (double)status->dbsizeinuse;
    if (isnan(facts[DOCTOR_QUOTA]) && status->dbsizequota != 0)
        facts[DOCTOR_QUOTA] = (double)status->dbsizequota;
}

/* A member that repairs its store or waits to rejoin refuses requests, but
 * serves its metrics. Only the facts in `wanted` are taken, because another
 * server may be responding at that URL. */
static void read_standby_facts(struct collector *c, const char *url,
                               struct doctor_member *member)
{
    static const enum doctor_fact wanted[] = {
        DOCTOR_REPAIRING, DOCTOR_REJOINING, DOCTOR_STORE_DAMAGE};
    struct doctor_member found = {.endpoint = doctor_text_of(url)};

    doctor_scrape(c->connection, NULL, &found);
    for (size_t i = 0; i < sizeof(wanted) / sizeof(wanted[0]); i++)
        if (found.facts[wanted[i]] > 0)
            member->facts[wanted[i]] = found.facts[wanted[i]];
}

static bool is_plain_url(const char *url)
{
    return strncmp(url, "http://", strlen("http://")) == 0;
}

static bool is_member(const struct probe *probe, const struct probe *first,
                      uint64_t id)
{
    return probe->status != NULL && probe->status->header->member_id == id &&
           probe->status->header->cluster_id ==
               first->status->header->cluster_id;
}

static struct doctor_text describe_failure(const struct probe *probe)
{
    struct errmsg why;

    (void)err_set(&why, ERR_IO, "%s: %s", probe->url,
                  probe->err < 0
                      ? probe->msg.text
                      : "another member responds there; after a restore, see "
                        "the server log for what to do");
    return doctor_text_of(why.text);
}

/* Finds a probe that reaches the member, and tries its client URLs if there is
 * none. If a user logs in, http URLs are skipped to protect the password,
 * unless `first` uses http too. */
static void reach_member(struct collector *c, const struct probe *first,
                         const Etcdserverpb__Member *listed,
                         struct doctor_member *member)
{
    bool needs_tls =
        c->connection->config.user != NULL && !is_plain_url(first->url);

    member->error = doctor_text_of("it has no usable client URL");
    for (size_t i = 0; i < c->probe_count && !member->reachable; i++)
        if (is_member(&c->probes[i], first, member->id))
            take_status(c, &c->probes[i], member);
    for (size_t i = 0; i < listed->n_clienturls && !member->reachable; i++) {
        const char *url = listed->clienturls[i];
        struct probe *probe =
            needs_tls && is_plain_url(url) ? NULL : probe_url(c, url);

        if (probe == NULL)
            continue;
        if (is_member(probe, first, member->id)) {
            take_status(c, probe, member);
            continue;
        }
        if (probe->err < 0 && probe->err != ERR_DEADLINE)
            read_standby_facts(c, url, member);
        member->error = describe_failure(probe);
    }
}

/* Records if another member responds at this member's only client URL. Only
 * URLs that have been probed count, because the others may not be reachable
 * from here. Members may share a URL if each also has its own. */
static void find_foreign_url(const struct collector *c,
                             const Etcdserverpb__Member *listed,
                             struct doctor_member *member)
{
    for (size_t i = 0; i < c->probe_count && listed->n_clienturls == 1; i++) {
        const struct probe *probe = &c->probes[i];

        if (probe->status != NULL &&
            probe->status->header->member_id != member->id &&
            strcmp(probe->url, listed->clienturls[0]) == 0)
            member->foreign_url = doctor_text_of(probe->url);
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp((*(Etcdserverpb__Member *const *)a)->name,
                  (*(Etcdserverpb__Member *const *)b)->name);
}

static int read_members(struct collector *c, struct probe *first)
{
    const Etcdserverpb__MemberListResponse *list;
    int err = probe_members(c, first, &list);

    if (err < 0)
        return err;
    if (list->n_members > 0)
        qsort(list->members, list->n_members, sizeof(Etcdserverpb__Member *),
              compare_names);
    for (size_t i = 0; i < list->n_members && i < DOCTOR_MEMBERS_MAX; i++) {
        const Etcdserverpb__Member *listed = list->members[i];
        struct doctor_member *member =
            doctor_add_member(c->cluster, listed->id, listed->name);

        member->learner = listed->islearner;
        for (size_t j = 0; j < listed->n_clienturls; j++)
            doctor_add_url(member, listed->clienturls[j], false);
        for (size_t j = 0; j < listed->n_peerurls; j++)
            doctor_add_url(member, listed->peerurls[j], true);
        reach_member(c, first, listed, member);
    }
    for (size_t i = 0; i < c->cluster->member_count; i++)
        find_foreign_url(c, list->members[i], &c->cluster->members[i]);
    return 0;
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
            return err_set(msg, ERR_IO, "cannot examine %s: %s", probe->url,
                           probe->msg.text);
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
        if (first == NULL && read_members(c, probe) == 0)
            first = probe;
        if (first != NULL && i < endpoint_count &&
            !is_member(probe, first, probe->status->header->member_id))
            return err_set(msg, ERR_CLUSTER_ID_MISMATCH,
                           "%s and %s belong to different clusters", first->url,
                           probe->url);
    }
    if (first == NULL)
        return examine_without_login(c, msg);
    for (size_t i = 0; i < endpoint_count; i++)
        if (c->probes[i].status == NULL)
            c->cluster->dead_endpoint = describe_failure(&c->probes[i]);
    if (first->status->leader != 0)
        probe_auth(c, first);
    examine_members(c);
    if (doctor_is_managed(c->cluster))
        probe_users(c, first);
    return 0;
}

int doctor_collect_cluster(const struct tool_connection *connection,
                           const char *metrics_urls,
                           struct doctor_cluster *cluster, struct errmsg *msg)
{
    struct collector *c = mem_zalloc(sizeof(*c));
    int err;

    c->connection = connection;
    c->metrics_urls = metrics_urls;
    c->cluster = cluster;
    err = collect_from_endpoints(c, msg);
    for (size_t i = 0; i < c->probe_count; i++)
        client_close(c->probes[i].client);
    arena_close(&c->arena);
    free(c);
    return err;
}
