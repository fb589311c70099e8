/* Validates the settings without I/O. */
#include "internal.h"

#include "chorad/base/address.h"
#include "chorad/base/duration.h"
#include "chorad/base/mem.h"
#include "chorad/base/units.h"
#include "chorad/base/url.h"
#include "chorad/config.h"
#include "chorad/tls.h"
#include "rotation.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#define MAX_ELECTION_MS 50000
#define MIN_AUDIT_LOG_BYTES ((uint64_t)1000000)
#define MAX_PORT 65535
#define MAX_LEADER_PRIORITY 1000000
#define MAX_SAMPLING_PER_MILLION 1000000

static bool is_ip(const char *host)
{
    char text[ADDRESS_TEXT_MAX];

    return address_normal(host, text, sizeof(text));
}

/* Checks the host and port of each URL to listen on. */
static int check_bind_urls(const struct url_list *urls, struct errmsg *msg)
{
    for (size_t i = 0; i < urls->n; i++) {
        const struct url *url = &urls->items[i];

        if (url_is_unix(url))
            continue;
        /* The only host name allowed is localhost (source: etcd's
         * checkBindURLs). */
        if (strcmp(url->host, "localhost") != 0 && !is_ip(url->host))
            return err_set(msg, ERR_INVALID,
                           "expected IP in URL for binding (%s)", url->text);
        if (url->port > MAX_PORT)
            return err_set(msg, ERR_INVALID, "invalid port (%s)", url->text);
    }
    return 0;
}

/* An advertised URL needs a host, because a client that dials an empty host
 * reaches its own machine. */
static int check_host_urls(const struct url_list *urls, const char *flag,
                           const char *form, struct errmsg *msg)
{
    for (size_t i = 0; i < urls->n; i++) {
        const struct url *url = &urls->items[i];

        if (!url_is_unix(url) && url->host[0] == '\0') {
            char *all = urls_join(urls, "");

            err_set(msg, ERR_INVALID,
                    "%s \"%s\" must be %s (unexpected empty host (%s))", flag,
                    all, form, url->text);
            free(all);
            return ERR_INVALID;
        }
    }
    return 0;
}

/* Checks that --log-outputs suits log rotation, and parses the rotation
 * settings. */
static int check_rotation(struct config *config, struct errmsg *msg)
{
    size_t files = 0;
    bool has_journal = false;

    for (size_t i = 0; i < config->log_outputs.n; i++) {
        const char *output = config->log_outputs.items[i];

        if (strcmp(output, "systemd/journal") == 0)
            has_journal = true;
        else if (strcmp(output, "default") != 0 &&
                 strcmp(output, "stderr") != 0 && strcmp(output, "stdout") != 0)
            files++;
    }
    /* At most one output may be a file, because the rotation settings apply to
     * one file. A sole output must be a file or, as in etcd, the journal. */
    if (files > 1 || (files == 0 && config->log_outputs.n == 1 && !has_journal))
        return err_set(msg, ERR_INVALID,
                       "--log-outputs requires a single file path when "
                       "--log-rotate-config-json is defined");
    return rotation_parse(config, msg);
}

/* Checks the logging settings, and replaces empty ones with their defaults. */
static int check_logging(struct config *config, struct errmsg *msg)
{
    if (strcmp(config->logger, "zap") != 0)
        return err_set(msg, ERR_INVALID, "unknown logger option \"%s\"",
                       config->logger);
    if (config->log_outputs.n == 0)
        strs_add(&config->log_outputs, "default", strlen("default"));
    if (config->log_outputs.n > 1 && strs_has(&config->log_outputs, "default"))
        return err_set(msg, ERR_INVALID,
                       "multi logoutput for \"default\" is not supported yet");
    if (config->enable_log_rotation && check_rotation(config, msg) < 0)
        return ERR_INVALID;
    if (config->log_level[0] == '\0')
        value_str(&config->log_level, "info");
    /* As in etcd, the level is case-insensitive. */
    for (char *at = config->log_level; *at != '\0'; at++)
        *at = (char)tolower((unsigned char)*at);
    if (log_level_parse(config->log_level) < 0)
        return err_set(msg, ERR_INVALID, "unrecognized level: \"%s\"",
                       config->log_level);
    if (config->log_format[0] == '\0')
        value_str(&config->log_format, "json");
    if (strcmp(config->log_format, "json") != 0 &&
        strcmp(config->log_format, "console") != 0)
        return err_set(msg, ERR_INVALID,
                       "unknown log format: %s, supported values json, console",
                       config->log_format);
    return 0;
}

static int check_join_urls(const struct config *config, struct errmsg *msg)
{
    const struct url_list *urls = &config->listen_join_urls;

    for (size_t i = 0; i < urls->n; i++)
        if (urls->items[i].scheme != URL_HTTPS ||
            config->cluster_dir[0] == '\0')
            return err_set(msg, ERR_INVALID,
                           "--listen-join-urls requires https URLs and a "
                           "--cluster-dir");
    return check_bind_urls(urls, msg);
}

static int check_urls(const struct config *config, struct errmsg *msg)
{
    if (check_bind_urls(&config->listen_peer_urls, msg) < 0 ||
        check_bind_urls(&config->listen_client_urls, msg) < 0 ||
        check_bind_urls(&config->listen_client_http_urls, msg) < 0 ||
        check_bind_urls(&config->listen_metrics_urls, msg) < 0 ||
        check_bind_urls(&config->listen_console_urls, msg) < 0 ||
        check_join_urls(config, msg) < 0 ||
        check_host_urls(&config->initial_advertise_peer_urls,
                        "--initial-advertise-peer-urls", "\"host:port\"",
                        msg) < 0 ||
        check_host_urls(&config->advertise_client_urls,
                        "--advertise-client-urls",
                        "in the format \"host:port\", \"unix:/path/to/socket\" "
                        "or \"unixs:/path/to/socket\"",
                        msg) < 0 ||
        check_host_urls(&config->advertise_console_urls,
                        "--advertise-console-urls", "\"host:port\"", msg) < 0)
        return ERR_INVALID;
    return 0;
}

/* Checks the initial cluster state and the discovery settings, and that at most
 * one bootstrap method is configured (source: etcd's Config.Validate). */
static int check_cluster(const struct config *config, struct errmsg *msg)
{
    const struct config_discovery *discovery = &config->discovery;
    /* The default of --initial-cluster does not count as a second method,
     * because it has been cleared if discovery is configured. */
    int ways = (config->initial_cluster[0] != '\0') +
               (discovery->srv[0] != '\0') + (discovery->endpoints.n > 0);

    if (strcmp(config->initial_cluster_state, "new") != 0 &&
        strcmp(config->initial_cluster_state, "existing") != 0)
        return err_set(msg, ERR_INVALID, "unexpected clusterState \"%s\"",
                       config->initial_cluster_state);
    if (ways > 1)
        return err_set(msg, ERR_INVALID,
                       "multiple discovery or bootstrap flags are set. Choose "
                       "one of \"initial-cluster\", \"discovery-endpoints\" or "
                       "\"discovery-srv\"");
    if ((discovery->token[0] != '\0') != (discovery->endpoints.n > 0))
        return err_set(
            msg, ERR_INVALID,
            "both --discovery-token and --discovery-endpoints must be set");
    for (size_t i = 0; i < discovery->endpoints.n; i++) {
        const char *endpoint = discovery->endpoints.items[i];

        if (endpoint[strspn(endpoint, " \t\r\n\v\f")] == '\0')
            return err_set(
                msg, ERR_INVALID,
                "--discovery-endpoints must not contain empty endpoints");
    }
    return 0;
}

/* The election timeout must span at least five heartbeats, so that an
 * occasional lost heartbeat does not cause an election. */
static int check_timing(const struct config *config, struct errmsg *msg)
{
    unsigned long long tick = config->flags.heartbeat_ms;
    unsigned long long election = config->flags.election_ms;

    if (tick == 0)
        return err_set(msg, ERR_INVALID,
                       "--heartbeat-interval must be >0 (set to 0ms)");
    if (election == 0)
        return err_set(msg, ERR_INVALID,
                       "--election-timeout must be >0 (set to 0ms)");
    /* This divides, because tick * 5 could overflow. */
    if (tick > election / 5)
        return err_set(msg, ERR_INVALID,
                       "--election-timeout[%llums] should be at least as 5 "
                       "times as --heartbeat-interval[%llums]",
                       election, tick);
    if (election > MAX_ELECTION_MS)
        return err_set(msg, ERR_INVALID,
                       "--election-timeout[%llums] is too long, and should be "
                       "set less than %dms",
                       election, MAX_ELECTION_MS);
    return 0;
}

/* Reports an invalid retention, with wording taken from Go's
 * time.ParseDuration. */
static int retention_error(const char *text, struct errmsg *msg)
{
    size_t digits = text[0] == '-' || text[0] == '+';
    bool bare;

    digits += strspn(text + digits, "0123456789.");
    bare = text[digits] == '\0' && strpbrk(text, "0123456789") != NULL;
    return err_set(
        msg, ERR_INVALID,
        "error parsing CompactionRetention: time: %s \"%s\"\n"
        "--auto-compaction-retention takes a whole number of hours or "
        "revisions, or a duration such as " VALUE_DURATION_EXAMPLES ".",
        bare ? "missing unit in duration" : "invalid duration", text);
}

/* Parses the retention, which is a number of hours or revisions, or a duration.
 * Sets compaction_mode and compaction_retention. */
static int check_compaction(struct config *config, struct errmsg *msg)
{
    const char *mode = config->auto_compaction_mode_text;
    const char *text = config->auto_compaction_retention_text;
    bool periodic = strcmp(mode, "periodic") == 0;
    int64_t n = 0;
    char *end;

    if (mode[0] == '\0')
        return err_set(msg, ERR_INVALID, "undefined auto-compaction-mode");
    if (!periodic && strcmp(mode, "revision") != 0)
        return err_set(msg, ERR_INVALID, "unknown auto-compaction-mode \"%s\"",
                       mode);
    n = strtoll(text, &end, 10);
    /* A number without a unit counts hours or revisions. strtoll skips leading
     * spaces, which Go refuses. */
    if (*end == '\0' && n >= 0 && text[0] != ' ') {
        if (periodic && n > INT64_MAX / (int64_t)NS_PER_HOUR)
            return retention_error(text, msg);
        n = periodic ? n * (int64_t)NS_PER_HOUR : n;
    } else if (duration_parse(text, &n) < 0) {
        return retention_error(text, msg);
    } else if (n < 0) {
        return err_set(msg, ERR_INVALID,
                       "--auto-compaction-retention must not be negative "
                       "(set to %s)",
                       text);
    } else if (!periodic) {
        config_note(
            config, LOG_WARN,
            "--auto-compaction-retention is a duration, but the mode is "
            "revision, so its nanoseconds are used as a revision count; set a "
            "number or use --auto-compaction-mode=periodic",
            "auto-compaction-retention", text);
    }
    config->compaction_retention = n;
    if (n == 0)
        config->compaction_mode = CONFIG_COMPACT_OFF;
    else
        config->compaction_mode =
            periodic ? CONFIG_COMPACT_PERIODIC : CONFIG_COMPACT_REVISION;
    return 0;
}

/* Checks the tracing settings, the leader priority and the feature gates. */
static int check_features(struct config *config, struct errmsg *msg)
{
    bool checkpoint = config_gate(config, CONFIG_GATE_LeaseCheckpoint);
    bool persist = config_gate(config, CONFIG_GATE_LeaseCheckpointPersist);
    int64_t rate = config->distributed_tracing_sampling_rate;
    char ns[DURATION_TEXT_SIZE];

    if (config->enable_distributed_tracing &&
        (rate < 0 || rate > MAX_SAMPLING_PER_MILLION))
        return err_set(msg, ERR_INVALID,
                       "distributed tracing configurition is not valid: "
                       "(tracing sampling rate must be %s)",
                       rate < 0 ? "positive" : "less than 1000000");
    if (config->flags.leader_priority > MAX_LEADER_PRIORITY)
        return err_set(
            msg, ERR_INVALID,
            "--leader-priority is too large: use a number from 0 to %d",
            MAX_LEADER_PRIORITY);
    if (persist && !checkpoint)
        return err_set(msg, ERR_INVALID,
                       "enabling feature gate LeaseCheckpointPersist requires "
                       "enabling feature gate LeaseCheckpoint");
    if (checkpoint && !persist)
        config_note(config, LOG_WARN,
                    "Detected that checkpointing is enabled without "
                    "persistence. Consider enabling feature gate "
                    "LeaseCheckpointPersist",
                    NULL, NULL);
    /* This is checked even if the CompactHashCheck gate is off. */
    if (config->compact_hash_check_time_ns <= 0) {
        (void)duration_format(ns, config->compact_hash_check_time_ns);
        return err_set(msg, ERR_INVALID,
                       "--compact-hash-check-time must be >0 (set to %s)", ns);
    }
    return 0;
}

static int check_tls(const struct config *config, struct errmsg *msg)
{
    struct tls_settings settings = {
        .cipher_suites = {config->cipher_suites.items, config->cipher_suites.n},
        .min_version = config->tls_min_version,
        .max_version = config->tls_max_version,
    };

    return tls_check_settings(&settings, msg);
}

static bool has_plain_url(const struct url_list *urls)
{
    for (size_t i = 0; i < urls->n; i++)
        if (!url_has_tls(&urls->items[i]))
            return true;
    return false;
}

/* A listener compares the allowed names only with a certificate that it has asked for. etcd starts
 * with such settings, so they are no error. */
static void check_allowed_names(struct config *config, bool is_peer)
{
    const struct config_tls *tls =
        is_peer ? &config->peer_tls : &config->client_tls;
    const char *side = is_peer ? "peer-" : "";
    bool is_plain = is_peer
                        ? has_plain_url(&config->listen_peer_urls)
                        : has_plain_url(&config->listen_client_urls) ||
                              has_plain_url(&config->listen_client_http_urls);
    bool asks = tls->client_cert_auth || tls->trusted_ca_file[0] != '\0';
    char *flag = mem_printf("%s-cert-allowed-%s", is_peer ? "peer" : "client",
                            tls->allowed_cns.n > 0 ? "cn" : "hostname");
    bool is_set = tls->allowed_cns.n > 0 || tls->allowed_hostnames.n > 0;

    if (is_set && !asks)
        config_warn(config,
                    "the allowed names restrict no incoming connection, "
                    "because no certificate is required",
                    "flag", flag,
                    "Set --%sclient-cert-auth and --%strusted-ca-file, and "
                    "listen only on https URLs.",
                    side, side);
    else if (is_set && is_plain)
        config_warn(config,
                    "the allowed names do not restrict the URLs without TLS",
                    "flag", flag, "Listen only on https URLs.");
    free(flag);
}

static int check_backup(struct config *config, struct errmsg *msg)
{
    const struct config_backup *backup = &config->backup;

    if (backup->segment_interval_ns <= 0)
        return err_set(msg, ERR_INVALID,
                       "--backup-segment-interval must be greater than 0");
    if (backup->base_interval_ns <= 0)
        return err_set(msg, ERR_INVALID,
                       "--backup-base-interval must be greater than 0");
    if (backup->retention_ns < 0)
        return err_set(msg, ERR_INVALID,
                       "--backup-retention must not be negative");
    if (backup->url[0] == '\0' &&
        (backup->s3_endpoint[0] != '\0' || backup->encrypt_to.n > 0))
        config_note(config, LOG_WARN,
                    "backup flags are set, but no backups are taken without "
                    "--backup-url",
                    NULL, NULL);
    return 0;
}

int config_check(struct config *config, struct errmsg *msg)
{
    /* The order decides which of several errors is reported. The errors that
     * etcd's Config.Validate also reports keep its order. */
    if (check_logging(config, msg) < 0 || check_urls(config, msg) < 0 ||
        check_cluster(config, msg) < 0 || check_timing(config, msg) < 0)
        return ERR_INVALID;
    /* adjust_defaults clears the default advertised URL if only
     * --listen-client-urls is given. */
    if (config->listen_client_urls.n > 0 &&
        config->advertise_client_urls.n == 0)
        return err_set(msg, ERR_INVALID,
                       "--advertise-client-urls is required when "
                       "--listen-client-urls is set explicitly");
    if (check_compaction(config, msg) < 0 || check_features(config, msg) < 0 ||
        check_tls(config, msg) < 0 || check_backup(config, msg) < 0)
        return ERR_INVALID;
    check_allowed_names(config, false);
    check_allowed_names(config, true);
    if (config->flags.audit_bytes < MIN_AUDIT_LOG_BYTES)
        return err_set(msg, ERR_INVALID,
                       "--audit-log-size must be at least 1MB; to keep no "
                       "audit log, leave --audit-log empty");
    if (strcmp(config->metrics, "basic") != 0 &&
        strcmp(config->metrics, "extensive") != 0)
        config_warn(config, "unknown metrics level is treated as basic",
                    "metrics", config->metrics, "Use basic or extensive.");
    /* This is only a warning. Members of a new cluster need distinct names, but
     * a single member can use the default. */
    if (strcmp(config->name, "default") == 0)
        config_note(config, LOG_WARN,
                    "the member uses the default name; give each member a "
                    "unique --name",
                    "name", config->name);
    return 0;
}
