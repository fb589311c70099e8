/* The settings of a member: flags, ETCD_* variables or a YAML file, read into
 * one typed struct, checked, and handed to the other modules read-only.
 *
 * The names, defaults, rules and error texts are those of etcd 3.7's server,
 * so that a command line or a file written for it works unchanged. */
#ifndef CHORAD_CONFIG_H
#define CHORAD_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "chorad/base/err.h"
#include "chorad/base/log.h"
#include "chorad/base/url.h"
#include "chorad/logrotate.h"
#include "chorad/module_flags.h"

/* The etcd version that the server reports to clients. */
#define CONFIG_ETCD_VERSION "3.7.1"
#define CONFIG_IMAGE_DATA_DIR "/etcd-data"

struct config_backup {
    char *url;
    int64_t segment_interval_ns;
    int64_t base_interval_ns;
    int64_t retention_ns;
    uint64_t max_wal_bytes;
    char *s3_endpoint;
    char *s3_region;
    char *s3_ca_file;
    char *s3_credentials_file;
    bool s3_instance_role;
    bool s3_unconditional_writes;
    struct config_strs encrypt_to;
};

/* XX(name, default, stage): the feature gates that --feature-gates knows. */
#define CONFIG_GATE_MAP(XX)                                                    \
    XX(AllAlpha, false, "ALPHA")                                               \
    XX(AllBeta, false, "BETA")                                                 \
    XX(CompactHashCheck, false, "ALPHA")                                       \
    XX(FastLeaseKeepAlive, true, "BETA")                                       \
    XX(InitialCorruptCheck, false, "ALPHA")                                    \
    XX(LeaseCheckpoint, false, "ALPHA")                                        \
    XX(LeaseCheckpointPersist, false, "ALPHA")                                 \
    XX(PriorityRequest, false, "ALPHA")                                        \
    XX(SetMemberLocalAddr, false, "ALPHA")                                     \
    XX(StopGRPCServiceOnDefrag, false, "ALPHA")                                \
    XX(TxnModeWriteWithSharedBuffer, true, "BETA")

enum config_gate {
#define XX(name, on, stage) CONFIG_GATE_##name,
    CONFIG_GATE_MAP(XX)
#undef XX
        CONFIG_GATE_COUNT
};

struct config_gates {
    bool on[CONFIG_GATE_COUNT];
    bool given[CONFIG_GATE_COUNT]; /* named, or covered by AllAlpha/AllBeta */
};

struct config_tls {
    char *cert_file;
    char *key_file;
    char *client_cert_file;
    char *client_key_file;
    char *trusted_ca_file;
    char *crl_file;
    bool client_cert_auth;
    bool auto_tls;
    bool skip_client_san_verify;
    struct config_strs allowed_cns;
    struct config_strs allowed_hostnames;
};

struct config_discovery {
    char *token;
    struct config_strs endpoints;
    int64_t dial_timeout_ns;
    int64_t request_timeout_ns;
    int64_t keepalive_time_ns;
    int64_t keepalive_timeout_ns;
    bool insecure_transport;
    bool insecure_skip_verify;
    char *cert_file;
    char *key_file;
    char *ca_file;
    char *user;
    char *password;
    char *fallback;
    char *srv;
    char *srv_name;
};

enum config_compaction_mode {
    CONFIG_COMPACT_OFF,
    CONFIG_COMPACT_PERIODIC,
    CONFIG_COMPACT_REVISION,
};

/* A name of --initial-cluster with its peer URLs. */
struct config_member {
    char *name;
    struct url_list peer_urls;
};

/* A log line that is queued until the log is configured. */
struct config_note {
    enum log_level level;
    char *msg;
    char *key; /* NULL: no field */
    char *value;
    char *advice; /* NULL: none */
};

/* The value of a flag of an older etcd, until it is moved to its successor. */
union config_legacy {
    struct config_strs strs;
    char *text;
    int64_t number;
    bool on;
};

#define CONFIG_FLAGS_MAX 224

/* `chorad cluster start` sets this variable for the server, to --start-empty-after or "". */
#define CONFIG_CLUSTER_START "CHORAD_CLUSTER_START"

/* Every string is owned and never NULL. `config_settle` replaces the zeros that mean
 * "default", so readers see final values. The fields after `flags` are in the order
 * of --help; padding does not matter for a single instance. */
struct config { /* NOLINT(clang-analyzer-optin.performance.Padding) */
    /* Handed to the modules as a whole. The other fields are read by src/server and the
     * commands, or need a conversion (server/settings/settings.c). */
    struct module_flags flags;

    /* member */
    char *name;
    char *data_dir;
    char *wal_dir; /* empty: inside the data directory */
    struct url_list listen_peer_urls;
    struct url_list listen_client_urls;
    struct url_list listen_client_http_urls;
    uint64_t max_snapshots;
    uint64_t max_wals;
    bool memory_mlock;
    int64_t quota_backend_bytes; /* negative: no quota */
    char *backend_freelist_type;
    int64_t backend_batch_limit;
    uint64_t max_txn_ops;
    uint64_t max_request_bytes;
    uint64_t memory_budget_megabytes;
    uint32_t max_concurrent_streams;
    int64_t grpc_keepalive_min_time_ns;
    int64_t grpc_keepalive_interval_ns;
    int64_t grpc_keepalive_timeout_ns;
    bool socket_reuse_port;
    bool socket_reuse_address;
    bool enable_grpc_gateway;
    int64_t raft_read_timeout_ns;
    int64_t raft_write_timeout_ns;
    struct config_gates gates;

    /* clustering */
    struct url_list initial_advertise_peer_urls;
    char *initial_cluster;
    char *initial_cluster_state; /* "new" or "existing" */
    char *initial_cluster_token;
    struct url_list advertise_client_urls;
    struct config_discovery discovery;
    char *auto_compaction_retention_text;
    char *auto_compaction_mode_text;
    char *v2_deprecation;

    /* security */
    struct config_tls client_tls;
    struct config_tls peer_tls;
    uint64_t self_signed_cert_validity_years;
    struct config_strs cipher_suites;
    char *tls_min_version;
    char *tls_max_version;
    bool tls_recheck_connections;

    /* auth */
    char *auth_token;
    uint64_t bcrypt_cost;
    uint64_t auth_token_ttl_s;

    /* profiling and monitoring */
    bool enable_pprof;
    char *metrics; /* "basic" or "extensive" */
    struct url_list listen_metrics_urls;

    /* console */
    struct url_list listen_console_urls;
    struct url_list advertise_console_urls;

    /* logging */
    char *logger;
    struct config_strs log_outputs;
    char *log_level;
    char *log_format;
    bool enable_log_rotation;
    char *log_rotation_config_json;
    char *audit_log;

    /* distributed tracing */
    bool enable_distributed_tracing;
    char *distributed_tracing_address;
    char *distributed_tracing_service_name;
    char *distributed_tracing_instance_id;
    int64_t distributed_tracing_sampling_rate; /* per million */

    /* features */
    int64_t compact_hash_check_time_ns;
    int64_t compaction_batch_limit;
    int64_t max_learners;
    int64_t downgrade_check_time_ns;
    int64_t index_checkpoint_interval_ns;

    struct config_backup backup;

    /* unsafe */
    bool auto_rejoin;
    char *cluster_dir;
    struct url_list listen_join_urls;
    bool auto_repair;
    uint64_t auto_repair_limit;
    int64_t scrub_interval_ns;
    bool background_pacing;

    /* options of the program itself */
    char *config_file;
    bool version;
    bool in_image;   /* the process runs in the container image */
    bool keeps_root; /* CHORAD_KEEP_ROOT */
    /* The value of CONFIG_CLUSTER_START, or NULL. Points into the environment. */
    const char *start_empty_after;
    const char *unknown_arg; /* the word of argv that is no flag, or NULL */

    /* Derived by config_check and config_settle. */
    struct log_rotation log_rotation; /* if enable_log_rotation */
    enum config_compaction_mode compaction_mode;
    int64_t compaction_retention;  /* ns if periodic, revisions if revision */
    struct config_member *members; /* --initial-cluster, sorted by name */
    size_t n_members;

    struct config_note *notes;
    size_t n_notes;
    size_t n_warnings;
    union config_legacy legacy[CONFIG_FLAGS_MAX]; /* by flag index */
    bool set[CONFIG_FLAGS_MAX]; /* given by flag, variable or file */
};

/* What the program has to do once its arguments are read. */
enum config_action {
    CONFIG_RUN,
    CONFIG_PRINT_HELP,    /* config_print_help, exit 0 */
    CONFIG_PRINT_VERSION, /* config_print_version, exit 0 */
    CONFIG_BAD_USAGE,     /* print the message on stderr, exit 2 */
    CONFIG_BAD_SETTING,   /* log the message, exit 1 */
    CONFIG_NOT_SUPPORTED, /* print the message on stderr, exit 1 */
};

/* Sets every default. Does not free the previous content of `config`. */
void config_default(struct config *config);
/* Frees what the settings own; safe on zeroed memory. */
void config_close(struct config *config);

/* Removes blanks, carriage returns and byte order marks around the values of the ETCD_*,
 * ETCDCTL_* and AWS_* variables, in place. Some values stay as they are, such
 * as passwords, cluster tokens and existing paths. */
void config_trim_environment(char *const env[]);

/* Reads flags and ETCD_* variables, or the YAML file that one of them names
 * (then all others are ignored), and checks them. `env` is an environ-like
 * list ending in NULL. `config` is initialised here in any case and has to be
 * closed. The first line of `msg` is the error, in etcd's words where it has
 * the same one; a second line is advice.
 * Source: etcd's configuration options. */
enum config_action config_load(int argc, char *const argv[], char *const env[],
                               struct config *config, struct errmsg *msg);

/* Reads YAML text into `config`, overriding its current values. ERR_INVALID with a
 * message if the YAML is malformed or a value has the wrong type. */
int config_read_yaml(struct config *config, const char *yaml, size_t len,
                     struct errmsg *msg);

/* Runs the checks that depend only on the settings. ERR_INVALID with etcd's message. */
int config_check(struct config *config, struct errmsg *msg);

/* Writes the source address of the host's default route to `out`, as text. Sends no
 * packets. ERR_NOTFOUND if there is no default route. */
int config_default_host(char *out, size_t size);

/* Derives the dependent settings: the initial cluster from the name, `default_host`
 * (NULL: unknown) as the advertised host when listening on 0.0.0.0, the data
 * directory, `members`, and values for the zeros that mean "default". If
 * --initial-cluster is malformed, `members` stays empty and config_check_bootstrap
 * reports the error. Call it after config_check. */
void config_settle(struct config *config, const char *default_host);

/* Parses --initial-cluster, "name=url,name=url2,other=url3", into a new array sorted
 * by name, to be freed with config_initial_free. On ERR_INVALID, which has etcd's
 * message, nothing is allocated. */
int config_initial_parse(const char *text, struct config_member **members,
                         size_t *n, struct errmsg *msg);
void config_initial_free(struct config_member *members, size_t n);
/* Returns the member with that name, or NULL. */
const struct config_member *config_initial_find(
    const struct config_member *members, size_t n, const char *name);

/* Turns a host name into an IP address, as text in `out`. */
struct config_resolver {
    int (*resolve)(void *arg, const char *host, char *out, size_t size);
    void *arg;
    int attempts; /* one second apart */
};

/* The system resolver, with as many attempts as etcd makes. */
extern const struct config_resolver config_system_resolver;

/* Checks the settings of a member without data, before its first startup: its name
 * is in the initial cluster with the URLs that it advertises, and no URL occurs
 * twice. `resolver` is used to compare hosts that are spelled differently; NULL:
 * config_system_resolver. ERR_INVALID with etcd's message. */
int config_check_bootstrap(const struct config *config,
                           const struct config_resolver *resolver,
                           struct errmsg *msg);

/* Returns whether two NULL-terminated URL lists resolve to the same addresses. If
 * not, `why` has the reason. */
bool config_same_urls(const char *const *a, const char *const *b,
                      const struct config_resolver *resolver,
                      struct errmsg *why);

/* Queues a warning for each setting that has no effect in chorad. Call it after
 * config_settle. */
void config_note_no_effect(struct config *config);

/* Returns whether --`flag` was given as a flag, as a variable or in the file. */
bool config_is_set(const struct config *config, const char *flag);

bool config_gate(const struct config *config, enum config_gate gate);

/* Registers etcd_server_feature_enabled. */
void config_gates_metrics(const struct config_gates *gates);

/* Whether these are the variables of the container image. */
bool config_in_image(char *const env[]);
/* Returns the path that a data or WAL directory has in the image; the caller frees it. etcd's
 * image works in /var/lib/etcd, so a relative path leads there if that is a volume. */
char *config_image_path(const char *dir);

/* The abbreviated commit that the server was built from, or "unknown". */
extern const char *config_commit;

void config_print_version(FILE *out);
/* Prints the first lines of the help. */
void config_print_usage(FILE *out);
void config_print_help(FILE *out);
/* Returns the name of the i-th current flag, or NULL after the last. *value describes
 * its value: "DIR", "FILE", choices as in "a|b", "" for others, and NULL for a boolean. */
const char *config_flag_name(size_t i, const char **value);

/* See flags.def. An unknown flag belongs to the host. */
enum config_scope {
    CONFIG_SCOPE_HOST,
    CONFIG_SCOPE_COPIED,
    CONFIG_SCOPE_SHARED
};
enum config_scope config_flag_scope(const char *name);
/* For a name from config_flag_name, these return the value in the flag's syntax, and the
 * name of the variable. The caller frees the result. */
char *config_flag_text(const struct config *config, const char *name);
char *config_flag_variable(const char *name);
/* For a name from config_flag_name, returns a valid size as a decimal number, which etcd and
 * every release accept. Any other value is returned as it is. The caller frees the result. */
char *config_flag_plain_value(const char *name, const char *text);

/* Logs the settings that were given, by whichever source. */
void config_log_settings(struct config *config);

/* Queues a line for the server log; `key` may be NULL. Copies its arguments. */
void config_note(struct config *config, enum log_level level, const char *msg,
                 const char *key, const char *value);

/* Queues a warning with a formatted "advice" field. The number of these is
 * bounded; config_can_warn returns false once further ones are dropped. */
void config_warn(struct config *config, const char *msg, const char *key,
                 const char *value, const char *fmt, ...)
    __attribute__((format(printf, 5, 6)));
bool config_can_warn(const struct config *config);

#endif
