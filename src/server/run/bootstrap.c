/* Reads the initial cluster, and joins a running one (source: etcd's
 * bootstrapExistingClusterNoWAL). */
#include "bootstrap.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/json.h"
#include "chorad/managed.h"
#include "chorad/peer.h"
#include "discover_service.h"
#include "server/discovery/discover_dns.h"
#include "server/former_peers.h"
#include "server/host.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define JOIN_TIMEOUT_MS 10000
/* A cluster that needs this member for its quorum cannot respond to
 * /downgrade/enabled until this member has started. A long timeout would
 * therefore prolong that cluster's outage. */
#define DOWNGRADE_TIMEOUT_MS 1000
/* The other members may need a moment to apply this member's addition, so the
 * join is retried. */
#define JOIN_TRIES 20
#define JOIN_PAUSE_NS (100 * NS_PER_MS)
#define RESPONSE_MAX ((size_t)4 << 20)

/* ---- requests to the other members ---- */

struct question {
    struct tls *tls;
    const char *url;
    const char *path;
    uint64_t timeout_ms;
};

static int fetch_response(const struct question *question, struct buf *body,
                          uint64_t *cluster_id, struct errmsg *msg)
{
    struct peer_fetch f = {.url = question->url,
                           .tls = question->tls,
                           .path = question->path,
                           .timeout_ms = question->timeout_ms,
                           .response_max = RESPONSE_MAX};
    int err = peer_fetch(&f, msg);

    if (err == 0 && f.status != 200)
        err = err_set(msg, ERR_IO, "%s%s: status %u", f.url, f.path, f.status);
    /* The body of a failed request is discarded, so that no caller parses
     * it. */
    if (err < 0)
        buf_close(&f.body);
    *cluster_id = f.cluster_id;
    *body = f.body;
    return err;
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Returns the other members' peer URLs, sorted and NULL-terminated. The caller
 * frees the array; the strings are borrowed. */
static const char **other_urls(const struct cluster_start *start)
{
    const char **urls = NULL;
    size_t n = 0;

    for (size_t i = 0; i < start->list.n; i++) {
        const struct cluster_member *m = &start->list.members[i];
        for (char **url = m->peer_urls; m->id != start->self && *url != NULL;
             url++) {
            urls = mem_realloc(urls, (n + 2) * sizeof(*urls));
            urls[n++] = *url;
        }
    }
    if (n > 1)
        qsort(urls, n, sizeof(*urls), compare_texts);
    if (n == 0)
        urls = mem_alloc(sizeof(*urls));
    urls[n] = NULL;
    return urls;
}

/* Fetches the member list from one peer. A response without a cluster ID or
 * without members is an error. */
static int ask_member(struct tls *tls, const char *url,
                      struct cluster_list *list, uint64_t *cluster_id)
{
    const struct question question = {tls, url, "/members", JOIN_TIMEOUT_MS};
    struct buf body = {0};
    struct errmsg why = {"the response is not a valid member list"};
    int err = fetch_response(&question, &body, cluster_id, &why);

    if (err == 0)
        err = cluster_list_read(bytes_of(body.data, body.len), list);
    if (err == 0 && (*cluster_id == 0 || list->n == 0)) {
        cluster_list_close(list);
        err = ERR_INVALID;
    }
    if (err < 0)
        log_warn("failed to get cluster response", LOG_STR("address", url),
                 LOG_STR("error", why.text));
    buf_close(&body);
    return err;
}

/* ---- version compatibility ---- */

static char *ask_cluster_version(struct tls *tls,
                                 const struct cluster_member *member)
{
    struct buf body = {0};
    uint64_t id;
    char *version = NULL;
    json_object *obj = NULL;
    json_object *field;

    for (char **url = member->peer_urls; *url != NULL && obj == NULL; url++) {
        const struct question question = {tls, *url, "/version",
                                          JOIN_TIMEOUT_MS};

        if (fetch_response(&question, &body, &id, NULL) < 0)
            continue;
        obj = json_read(bytes_of(body.data, body.len), json_type_object);
        buf_close(&body);
    }
    field = json_member(obj, "etcdcluster", json_type_string);
    if (field != NULL)
        version = mem_strdup(json_object_get_string(field));
    json_object_put(obj);
    return version;
}

static bool downgrade_enabled(struct tls *tls,
                              const struct cluster_start *start)
{
    const char **urls = other_urls(start);
    bool enabled = false;
    int err = ERR_NOTFOUND;

    for (const char **url = urls; *url != NULL && err < 0; url++) {
        const struct question question = {tls, *url, "/downgrade/enabled",
                                          DOWNGRADE_TIMEOUT_MS};
        struct buf body = {0};
        uint64_t id;

        err = fetch_response(&question, &body, &id, NULL);
        enabled =
            err == 0 && body.len == 4 && memcmp(body.data, "true", 4) == 0;
        buf_close(&body);
    }
    free(urls);
    return enabled;
}

/* Returns whether this server may join a cluster with this cluster version.
 * During a downgrade, as in etcd, the cluster version must be one minor version
 * above this server's version. */
static bool version_fits(const char *version, bool downgrading)
{
    struct cluster_semver lowest;
    struct cluster_semver highest;
    struct cluster_semver v;

    (void)cluster_semver_read(CLUSTER_MIN_VERSION, &lowest);
    (void)cluster_semver_read(CLUSTER_STORAGE_VERSION, &highest);
    if (downgrading) {
        highest.minor++;
        lowest = highest;
    }
    return cluster_semver_read(version, &v) == 0 &&
           cluster_semver_compare(lowest, v) <= 0 &&
           cluster_semver_compare(v, highest) <= 0;
}

/* Returns true if at least one member reports a supported cluster version and
 * none reports an unsupported one. Members that do not respond are skipped. */
static bool is_compatible(struct tls *tls, const struct cluster_start *start)
{
    bool downgrading = downgrade_enabled(tls, start);
    struct cluster_semver parsed;
    bool any = false;

    for (size_t i = 0; i < start->list.n; i++) {
        const struct cluster_member *m = &start->list.members[i];
        char *version =
            m->id == start->self ? NULL : ask_cluster_version(tls, m);
        bool known =
            version != NULL && cluster_semver_read(version, &parsed) == 0;
        bool fitting = known && version_fits(version, downgrading);

        if (known && !fitting)
            log_warn("cluster version of remote member is not compatible",
                     LOG_HEX("remote-member-id", m->id),
                     LOG_STR("remote-member-cluster-version", version));
        free(version);
        if (known && !fitting)
            return false;
        any = any || fitting;
    }
    return any;
}

/* ---- joining ---- */

static bool mean_same_urls(void *arg, char *const *a, char *const *b,
                           struct errmsg *why)
{
    (void)arg;
    return config_same_urls((const char *const *)(uintptr_t)a,
                            (const char *const *)(uintptr_t)b, NULL, why);
}

static int check_learners_fit(const struct config *config,
                              const struct cluster_list *list,
                              struct errmsg *msg)
{
    int64_t learners = 0;

    for (size_t i = 0; i < list->n; i++)
        learners += list->members[i].is_learner;
    return learners <= config->max_learners
               ? 0
               : err_set(msg, ERR_TOO_MANY_LEARNERS,
                         "membership: too many learner members in cluster; "
                         "set --max-learners as on the other members, or "
                         "promote a learner");
}

static int take_running(const struct config *config,
                        struct cluster_start *start,
                        const struct cluster_list *running, uint64_t cluster_id,
                        struct errmsg *msg)
{
    int err = cluster_start_join(start, running, cluster_id, mean_same_urls,
                                 NULL, msg);

    return err < 0 ? err : check_learners_fit(config, running, msg);
}

/* Queries the other members in turn until one returns a member list that
 * matches the settings. ERR_NOTFOUND: no member returned a list. */
static int ask_members(const struct config *config, struct tls *tls,
                       struct cluster_start *start, struct errmsg *msg)
{
    const char **urls = other_urls(start);
    int err = err_set(
        msg, ERR_NOTFOUND,
        "could not retrieve cluster information from the given URLs; check "
        "that --initial-cluster lists a running member, and the peer TLS "
        "settings");

    for (const char **url = urls; *url != NULL && err < 0; url++) {
        struct cluster_list list = {0};
        uint64_t cluster_id;

        if (ask_member(tls, *url, &list, &cluster_id) < 0)
            continue;
        err = take_running(config, start, &list, cluster_id, msg);
        cluster_list_close(&list);
    }
    free(urls);
    return err;
}

int server_join_cluster(const struct config *config, struct tls *tls,
                        struct cluster_start *start, struct errmsg *msg)
{
    const struct timespec pause = {.tv_nsec = JOIN_PAUSE_NS};
    int err = ask_members(config, tls, start, msg);

    /* The member that responded may not have applied this member's addition
     * yet. */
    for (int i = 1; i < JOIN_TRIES && err == ERR_INVALID; i++) {
        (void)nanosleep(&pause, NULL);
        err = ask_members(config, tls, start, msg);
    }
    if (err < 0 && config->cluster_dir[0] != '\0')
        log_warn("this host cannot join its recorded peers",
                 LOG_STR("remedy", HOST_RESTORE_ADVICE));
    if (err == ERR_NOTFOUND)
        return err_wrap(msg, err, "cannot fetch cluster info from peer urls");
    if (err == 0 && !is_compatible(tls, start))
        err = err_set(
            msg, ERR_UNSUPPORTED,
            "incompatible with current running cluster; no member reported a "
            "cluster version that this release supports");
    return err;
}

/* ---- the settings ---- */

static int add_initial_member(const struct config *config,
                              const struct config_member *member,
                              struct cluster_start *start, struct errmsg *msg)
{
    const struct url_list *urls = &member->peer_urls;
    const char **texts = mem_zalloc((urls->n + 1) * sizeof(*texts));
    int err;

    for (size_t i = 0; i < urls->n; i++)
        texts[i] = urls->items[i].text;
    err = cluster_start_add(start, member->name, texts,
                            config->initial_cluster_token, msg);
    free(texts);
    return err;
}

static int add_members(const struct config *config, struct cluster_start *start,
                       struct errmsg *msg)
{
    struct config_member *members;
    size_t n;
    int err = config_initial_parse(config->initial_cluster, &members, &n, msg);

    for (size_t i = 0; i < n && err == 0; i++)
        err = add_initial_member(config, &members[i], start, msg);
    if (err == 0 && cluster_start_finish(start, config->name) < 0)
        err = err_set(msg, ERR_INVALID,
                      "couldn't find local name \"%s\" in the initial cluster "
                      "configuration",
                      config->name);
    config_initial_free(members, n);
    return err;
}

static int read_initial(const struct config *config,
                        struct cluster_start *start, struct errmsg *msg)
{
    int err = config_check_bootstrap(config, NULL, msg);

    start->join = strcmp(config->initial_cluster_state, "existing") == 0;
    return err < 0 ? err : add_members(config, start, msg);
}

/* A restore empties the peers file before it moves the data, also with --join. */
static int refuse_without_peers(const struct config *config, struct errmsg *msg)
{
    if (managed_file_exists(config->cluster_dir, FORMER_PEERS_FILE) ||
        managed_file_exists(config->cluster_dir, FORMER_PEERS_CHECK))
        return err_set(msg, ERR_INVALID,
                       "%s holds no data after \"chorad cluster restore\". If "
                       "that command was interrupted, run it again; otherwise "
                       "mount the volume",
                       config->data_dir);
    return err_set(msg, ERR_INVALID,
                   "this host ran the cluster's only member, but %s holds no "
                   "data. Mount the volume, or run \"chorad cluster "
                   "restore\". To start an empty cluster instead, set it up "
                   "again with \"chorad cluster init\"",
                   config->data_dir);
}

/* The settings describe the cluster as it was when this host was set up. Once
 * the cluster directory has a peers file, that file replaces them, and the
 * member never founds a cluster. */
static int read_managed(const struct config *config,
                        struct cluster_start *start, struct errmsg *msg)
{
    static char existing[] = "existing";
    struct config current = *config; /* a shallow copy */
    struct buf peers = {0};
    int err =
        managed_file_read(config->cluster_dir, MANAGED_PEERS, &peers, msg);

    if (err == ERR_NOTFOUND) {
        err = read_initial(config, start, msg);
    } else if (err == 0 && peers.len == 0) {
        err = refuse_without_peers(config, msg);
    } else if (err == 0) {
        char *prefix = mem_printf("%s=", config->name);
        char *own = urls_join(&config->initial_advertise_peer_urls, prefix);

        current.initial_cluster = mem_printf("%s,%s", own, (char *)peers.data);
        current.initial_cluster_state = existing;
        err = read_initial(&current, start, msg);
        free(current.initial_cluster);
        free(own);
        free(prefix);
    }
    buf_close(&peers);
    return err;
}

int server_initial_cluster(const struct config *config,
                           struct cluster_start *start, struct errmsg *msg)
{
    const struct config_discovery *discovery = &config->discovery;
    /* This is a shallow copy. Only its initial_cluster is allocated and freed
     * here. */
    struct config discovered = *config;
    int err;

    if (config->cluster_dir[0] != '\0')
        return read_managed(config, start, msg);
    if (discovery->srv[0] == '\0' && discovery->endpoints.n == 0)
        return read_initial(config, start, msg);
    if (discovery->endpoints.n > 0) {
        discovered.initial_cluster_token = discovery->token;
        err = discover_by_service(config, &discovered.initial_cluster, msg);
    } else {
        err = discover_cluster(config, NULL, &discovered.initial_cluster, msg);
    }
    if (err == 0)
        err = read_initial(&discovered, start, msg);
    free(discovered.initial_cluster);
    return err;
}
