/* Reads the membership and each member's metrics, with this host's credentials. */
#include "cmd/cluster/survey.h"

#include "chorad/base/units.h"
#include "chorad/base/url.h"
#include "chorad/http_get.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define SURVEY_CALL_NS ((int64_t)(5 * NS_PER_S))
#define SURVEY_PAGE_BYTES_MAX ((size_t)32 << 20)
#define SURVEY_HTTP_OK 200
#define SURVEY_HTTP_ONLY_GRPC 415

int survey_open(struct survey *survey, const struct site *site,
                struct errmsg *msg)
{
    *survey = (struct survey){.site = site};
    return managed_host_read(site->dir, &survey->host, msg);
}

void survey_close(struct survey *survey)
{
    for (size_t i = 0; i < survey->count; i++) {
        free(survey->members[i].name);
        free(survey->members[i].url);
        free(survey->members[i].metrics);
    }
    free(survey->members);
    admin_close(survey->admin);
    survey->members = NULL;
    survey->admin = NULL;
    survey->count = 0;
}

static char *fetch_metrics(const struct survey *survey, const char *base,
                           struct errmsg *msg)
{
    const char *dir = survey->site->dir;
    char *url = mem_printf("%s/metrics", base);
    char *ca = mem_printf("%s/ca.pem", dir);
    char *cert = mem_printf("%s/admin.pem", dir);
    char *key = mem_printf("%s/admin.key", dir);
    const struct http_get request = {.url = url,
                                     .ca_file = ca,
                                     .cert_file = cert,
                                     .key_file = key,
                                     .timeout_ms = SURVEY_CALL_NS / NS_PER_MS,
                                     .max_bytes = SURVEY_PAGE_BYTES_MAX};
    struct http_get_result result;
    int err = http_get(&request, &result, msg);

    if (err == 0 && result.status != SURVEY_HTTP_OK)
        err = err_set(msg, ERR_IO, "HTTP status %ld%s", result.status,
                      result.status == SURVEY_HTTP_ONLY_GRPC
                          ? ", because the member has --listen-client-http-urls"
                          : "");
    buf_append(&result.body, "", 1);
    if (err < 0) {
        (void)err_wrap(msg, err, "%s", url);
        buf_close(&result.body);
    }
    free(url);
    free(ca);
    free(cert);
    free(key);
    return err < 0 ? NULL : (char *)result.body.data;
}

char *survey_own_metrics(const struct survey *survey, struct errmsg *msg)
{
    char *url = managed_url(survey->host.address, survey->host.port);
    char *page = fetch_metrics(survey, url, msg);

    free(url);
    return page;
}

double survey_number(const char *page, const char *series)
{
    char *start = mem_printf("\n%s ", series);
    const char *line = strstr(page, start);
    double value = line != NULL ? strtod(line + strlen(start), NULL) : 0;

    free(start);
    return value;
}

uint32_t survey_metric(const char *page, const char *series)
{
    double value = survey_number(page, series);

    return value >= 0 && value <= UINT32_MAX ? (uint32_t)value : 0;
}

static int check_port_is_open(const char *address, int port, struct errmsg *msg)
{
    int fd;
    int err = managed_dial(address, port, &fd, msg);

    if (err == 0)
        (void)close(fd);
    return err;
}

bool survey_self_is_running(const struct survey *survey)
{
    return ports_member_is_running(&survey->host);
}

int survey_connect_self(const struct survey *survey, struct admin **admin,
                        struct errmsg *msg)
{
    char *own = managed_url(survey->host.address, survey->host.port);
    const struct managed_admin_config config = {.dir = survey->site->dir,
                                                .endpoints = own,
                                                .timeout_ns = SURVEY_CALL_NS};
    int err = managed_admin_open(&config, admin, msg);

    free(own);
    return err;
}

/* Close *admin even after an error. The port is tried first, because the client would retry a
 * closed one until its timeout. */
static int list_members_at(const struct survey *survey, const char *url,
                           struct admin **admin,
                           const Etcdserverpb__MemberListResponse **list,
                           struct errmsg *msg)
{
    const struct managed_admin_config config = {.dir = survey->site->dir,
                                                .endpoints = url,
                                                .timeout_ns = SURVEY_CALL_NS};
    struct url parsed;
    int err = url_parse(&parsed, url, msg);

    *admin = NULL;
    if (err < 0)
        return err;
    err = check_port_is_open(parsed.host, parsed.port, msg);
    url_close(&parsed);
    if (err == 0)
        err = managed_admin_open(&config, admin, msg);
    return err < 0 ? err : admin_members(*admin, list, msg);
}

int survey_probe(const struct survey *survey, const char *url,
                 struct errmsg *msg)
{
    char *own = managed_url(survey->host.address, survey->host.port);
    const Etcdserverpb__MemberListResponse *list;
    struct admin *admin;
    int err =
        list_members_at(survey, url != NULL ? url : own, &admin, &list, msg);

    admin_close(admin);
    free(own);
    return err;
}

/* Asks this host's member, and then the recorded peers. The error is that of the first. */
static int list_members_anywhere(struct survey *survey,
                                 const Etcdserverpb__MemberListResponse **list,
                                 struct errmsg *msg)
{
    char *own = managed_url(survey->host.address, survey->host.port);
    char *peers = managed_peer_endpoints(survey->site->dir);
    int err = list_members_at(survey, own, &survey->admin, list, msg);

    for (char *rest = peers; err < 0 && rest != NULL && rest[0] != '\0';) {
        admin_close(survey->admin);
        err = list_members_at(survey, strsep(&rest, ","), &survey->admin, list,
                              &(struct errmsg){""});
    }
    free(peers);
    free(own);
    return err;
}

/* The client port follows from the peer URL, because an advertised client URL may be a load
 * balancer's, and a member that has not started has none. */
static void add_surveyed(struct survey *survey,
                         const Etcdserverpb__Member *from)
{
    struct surveyed_member *member = &survey->members[survey->count++];
    struct url peer;

    member->name = from->name[0] != '\0' ? mem_strdup(from->name)
                                         : mem_printf("%" PRIx64, from->id);
    member->is_self = strcmp(from->name, survey->host.name) == 0;
    member->is_voter = !from->islearner;
    if (url_parse(&peer, from->n_peerurls > 0 ? from->peerurls[0] : "",
                  &member->failure) < 0)
        return;
    member->url = managed_url(peer.host, peer.port - MANAGED_PEER_PORT);
    member->metrics = fetch_metrics(survey, member->url, &member->failure);
    url_close(&peer);
}

static int compare_surveyed(const void *a, const void *b)
{
    return strcmp(((const struct surveyed_member *)a)->name,
                  ((const struct surveyed_member *)b)->name);
}

int survey_run(struct survey *survey, struct errmsg *msg)
{
    const Etcdserverpb__MemberListResponse *list = NULL;
    int err;

    survey_close(survey);
    err = list_members_anywhere(survey, &list, msg);
    if (err < 0 || list == NULL)
        return err_wrap(msg, ERR_UNHEALTHY,
                        "no member with a quorum responds; this host's");
    survey->members =
        mem_zalloc((list->n_members + 1) * sizeof(*survey->members));
    for (size_t i = 0; i < list->n_members; i++)
        add_surveyed(survey, list->members[i]);
    qsort(survey->members, survey->count, sizeof(*survey->members),
          compare_surveyed);
    return 0;
}
