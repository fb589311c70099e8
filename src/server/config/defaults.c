/* Derives the defaults that depend on other settings, and replaces values that
 * stand for a default. */
#include "internal.h"

#include "chorad/base/defaults.h"
#include "chorad/base/mem.h"
#include "chorad/base/units.h"
#include "chorad/base/url.h"
#include "chorad/config.h"

#include <stdlib.h>
#include <string.h>

#define QUOTA_RECOMMENDED ((int64_t)8 << 30)
#define REQUEST_RECOMMENDED ((uint64_t)10 << 20)
#define RAFT_TIMEOUT_MIN (DEFAULT_PEER_TIMEOUT_MS * (int64_t)NS_PER_MS)

/* Advertises `host` instead of localhost if the member listens on 0.0.0.0 and
 * the advertised URL is the default. Returns whether it did. */
static bool advertise_host(struct url_list *advertised,
                           const struct url_list *listen,
                           const struct url_list *fallback, const char *host)
{
    struct url *url = advertised->items;
    char *text;

    if (host == NULL || advertised->n != 1 || listen->n == 0 ||
        strcmp(url->text, fallback->items[0].text) != 0 ||
        strcmp(listen->items[0].host, "0.0.0.0") != 0)
        return false;
    text = mem_printf(strchr(host, ':') == NULL ? "http://%s:%d"
                                                : "http://[%s]:%d",
                      host, listen->items[0].port);
    /* The URL was just built from valid parts, so the result is not checked. */
    (void)urls_parse(advertised, text, NULL);
    free(text);
    return true;
}

/* Sets --initial-cluster to "name=url,name=url2", with only this member. */
static void cluster_of_self(struct config *config, const char *default_name)
{
    const char *name = config->name[0] == '\0' ? default_name : config->name;
    char *prefix = mem_printf("%s=", name);

    free(config->initial_cluster);
    config->initial_cluster =
        urls_join(&config->initial_advertise_peer_urls, prefix);
    free(prefix);
}

static void settle_cluster(struct config *config, const struct config *defaults,
                           const char *default_host)
{
    bool used = advertise_host(
        &config->initial_advertise_peer_urls, &config->listen_peer_urls,
        &defaults->initial_advertise_peer_urls, default_host);

    /* The default --initial-cluster lists one member named "default". A member
     * with another name would not find itself in it. */
    if (strcmp(config->name, defaults->name) != 0 &&
        strcmp(config->initial_cluster, defaults->initial_cluster) == 0)
        cluster_of_self(config, defaults->name);
    used |= advertise_host(&config->advertise_client_urls,
                           &config->listen_client_urls,
                           &defaults->advertise_client_urls, default_host);
    if (used)
        config_note(config, LOG_INFO, "detected default host for advertise",
                    "host", default_host);
    /* A parse error is ignored here, so that it does not stop a member that
     * does not need this setting. config_check_bootstrap reports it. */
    (void)config_initial_parse(config->initial_cluster, &config->members,
                               &config->n_members, NULL);
}

/* By default, advertises the console's listen URLs, except for Unix sockets and
 * wildcard addresses, which a browser cannot open. */
static void settle_console(struct config *config)
{
    const struct url_list *listen = &config->listen_console_urls;

    if (config->advertise_console_urls.n > 0)
        return;
    for (size_t i = 0; i < listen->n; i++) {
        const struct url *url = &listen->items[i];

        if (!url_is_unix(url) && strcmp(url->host, "0.0.0.0") != 0 &&
            strcmp(url->host, "::") != 0)
            urls_add(&config->advertise_console_urls, url);
    }
}

/* Splits a --discovery-user of the form "name:password", unless
 * --discovery-password is set. */
static void settle_discovery(struct config *config)
{
    struct config_discovery *discovery = &config->discovery;
    char *colon = strchr(discovery->user, ':');

    if (colon != NULL && discovery->password[0] == '\0') {
        value_str(&discovery->password, colon + 1);
        *colon = '\0';
    }
    if (discovery->user[0] != '\0' && discovery->password[0] == '\0')
        config_note(config, LOG_WARN,
                    "--discovery-user has no password, so discovery will not "
                    "authenticate; set --discovery-password",
                    "discovery-user", discovery->user);
}

static void or_default(int64_t *field, int64_t value)
{
    if (*field <= 0)
        *field = value;
}

/* Replaces 0 with the default, as etcd does. or_default also replaces a
 * negative value. */
static void settle_numbers(struct config *config, const struct config *defaults)
{
    if (config->flags.snapshot_count == 0)
        config->flags.snapshot_count = defaults->flags.snapshot_count;
    if (config->flags.catchup_entries == 0)
        config->flags.catchup_entries = defaults->flags.catchup_entries;
    if (config->quota_backend_bytes == 0)
        config->quota_backend_bytes = DEFAULT_QUOTA_BYTES;
    or_default(&config->flags.flush_interval_ns, 0); /* the store chooses */
    or_default(&config->backend_batch_limit, DEFAULT_FLUSH_OPS);
    or_default(&config->compaction_batch_limit, DEFAULT_COMPACT_BATCH);
    or_default(&config->flags.compact_pause_ns, DEFAULT_COMPACT_PAUSE_NS);
    or_default(&config->flags.watch_progress_ns, 10 * (int64_t)NS_PER_MIN);
    or_default(&config->flags.warn_unary_ns, defaults->flags.warn_unary_ns);
    /* etcd's peer transport has the same minimum. */
    if (config->raft_read_timeout_ns < RAFT_TIMEOUT_MIN)
        config->raft_read_timeout_ns = RAFT_TIMEOUT_MIN;
    if (config->raft_write_timeout_ns < RAFT_TIMEOUT_MIN)
        config->raft_write_timeout_ns = RAFT_TIMEOUT_MIN;
}

static void note_number(struct config *config, const char *msg,
                        const char *flag, unsigned long long n)
{
    char *text = mem_printf("%llu", n);

    config_note(config, LOG_WARN, msg, flag, text);
    free(text);
}

/* Warns about values above the recommended limits, but does not change them. */
static void note_excess(struct config *config)
{
    if (config->quota_backend_bytes > QUOTA_RECOMMENDED)
        note_number(config, "quota exceeds the maximum value",
                    "quota-backend-bytes",
                    (unsigned long long)config->quota_backend_bytes);
    if (config->max_request_bytes > REQUEST_RECOMMENDED)
        note_number(config, "exceeded recommended request limit",
                    "max-request-bytes", config->max_request_bytes);
}

void config_settle(struct config *config, const char *default_host)
{
    struct config defaults;

    config_default(&defaults);
    settle_cluster(config, &defaults, default_host);
    settle_console(config);
    settle_discovery(config);
    settle_numbers(config, &defaults);
    config_close(&defaults);
    note_excess(config);
    if (config->data_dir[0] == '\0') {
        free(config->data_dir);
        config->data_dir = mem_printf("%s.etcd", config->name);
        config_note(config, LOG_WARN, "'data-dir' was empty; using default",
                    "data-dir", config->data_dir);
    }
}
