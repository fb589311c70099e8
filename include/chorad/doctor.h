/* Diagnoses a cluster: takes facts about its members and returns findings, each
 * with the measured value and a remedy. "chorad doctor" and the console collect
 * the facts. A check whose facts are unknown is reported as skipped. Pure. */
#ifndef CHORAD_DOCTOR_H
#define CHORAD_DOCTOR_H

#include "chorad/base/metrics.h"
#include "chorad/json.h"

#define DOCTOR_MEMBERS_MAX 64

/* X(name, metric, how its series are combined, text that its labels contain). The names
 * are also the JSON names in a member's status, so they cannot change. */
#define DOCTOR_FACTS(X)                                                        \
    X(HAS_LEADER, "etcd_server_has_leader", MAX, "")                           \
    X(DB_SIZE, "etcd_mvcc_db_total_size_in_bytes", MAX, "")                    \
    X(DB_IN_USE, "etcd_mvcc_db_total_size_in_use_in_bytes", MAX, "")           \
    X(QUOTA, "etcd_server_quota_backend_bytes", MAX, "")                       \
    X(FSYNC, "etcd_disk_wal_fsync_duration_seconds", P99, "")                  \
    X(PEER_RTT, "etcd_network_peer_round_trip_time_seconds", MEDIAN, "")       \
    X(ELECTION_TIMEOUT, "chorad_election_timeout_seconds", MAX, "")            \
    X(STARTED, "process_start_time_seconds", MAX, "")                          \
    X(OPEN_FDS, "process_open_fds", MAX, "")                                   \
    X(MAX_FDS, "process_max_fds", MAX, "")                                     \
    X(CONNECTIONS, "chorad_client_connections", MAX, "")                       \
    X(MEMORY, "chorad_memory_anonymous_bytes", MAX, "")                        \
    X(MEMORY_LIMIT, "chorad_memory_limit_bytes", MAX, "")                      \
    X(NETWORK_FS, "chorad_network_file_system", MAX, "")                       \
    X(CERT_EXPIRY, "chorad_tls_certificate_expiry_seconds", MIN, "")           \
    X(CLIENT_CAS, "chorad_tls_certificate_expiry_seconds", COUNT,              \
      "flag=\"--trusted-ca-file\"")                                            \
    X(BACKUP_ENABLED, "chorad_backup_enabled", MAX, "")                        \
    X(BACKUP_LAG, "chorad_backup_lag_seconds", MAX, "")                        \
    X(BACKUP_VERIFIED, "chorad_backup_last_verification_timestamp_seconds",    \
      MAX, "")

enum doctor_fact {
#define X(name, metric, combine, label) DOCTOR_##name,
    DOCTOR_FACTS(X)
#undef X
        DOCTOR_FACT_COUNT
};

/* Printable ASCII, so that it is safe on a terminal. */
struct doctor_text {
    char text[256];
};

/* Truncates, and replaces other bytes with a question mark. Accepts NULL. */
struct doctor_text doctor_text_of(const char *text);

struct doctor_member {
    uint64_t id;
    struct doctor_text name;     /* "": it has never started */
    struct doctor_text endpoint; /* for the commands in remedies */
    struct doctor_text version;  /* "": unknown */
    /* Why it is not reachable, or why facts are missing. */
    struct doctor_text error;
    bool learner;
    bool reachable;
    /* Set by doctor_add_url: URLs that other hosts can reach, or "". */
    struct doctor_text public_url;
    struct doctor_text plain_client_url;
    struct doctor_text plain_peer_url;
    /* HashKV at the cluster's `hash_revision`. */
    bool has_hash;
    uint32_t hash;
    int64_t compact_revision;
    /* Bounds on the offset of its clock from the collector's. */
    bool has_clock;
    double clock_min_s;
    double clock_max_s;
    /* In the units of the metrics; NAN: unknown. A quantile is a lower bound. */
    double facts[DOCTOR_FACT_COUNT];
};

enum doctor_auth { DOCTOR_AUTH_UNKNOWN, DOCTOR_AUTH_OFF, DOCTOR_AUTH_ON };

/* About 120 kB. Zeroed memory is an empty cluster. */
struct doctor_cluster {
    struct doctor_member members[DOCTOR_MEMBERS_MAX];
    size_t member_count;
    bool members_unknown; /* the list has only those that responded */
    double now_s;         /* Unix time */
    enum doctor_auth auth;
    bool nospace_alarm;
    bool corrupt_alarm;
    int64_t hash_revision;
    struct doctor_text no_hashes; /* why hashes are missing */
    /* For a data directory, whose member is the only reachable one. */
    bool offline;
    struct doctor_text data_dir;
    struct doctor_text damage;     /* the first problem in its files */
    struct doctor_text unverified; /* why its files were not read */
};

/* ---- facts ---- */

/* Adds a member about which nothing is known. NULL if the cluster is full. */
struct doctor_member *doctor_add_member(struct doctor_cluster *cluster,
                                        uint64_t id, const char *name);
void doctor_add_url(struct doctor_member *member, const char *url, bool peer);
/* The same for two lists that end with NULL. Either may be NULL. */
void doctor_add_urls(struct doctor_member *member, char *const *client_urls,
                     char *const *peer_urls);

/* Sets every fact to unknown. */
void doctor_clear_facts(double facts[DOCTOR_FACT_COUNT]);
/* Combines one series into the facts that come from its metric. `facts` is an array of
 * DOCTOR_FACT_COUNT doubles. A callback for metrics_visit. */
void doctor_add_reading(void *facts, const struct metric_reading *reading);
/* Replaces the facts with those in a page of Prometheus's text format. Ignores
 * lines that it cannot read. */
void doctor_read_metrics(double facts[DOCTOR_FACT_COUNT], struct bytes page);
/* The chorad release that the page names, or "". */
struct doctor_text doctor_read_release(struct bytes page);
/* The metrics that the facts come from, followed by NULL. */
extern const char *const doctor_metric_names[];

/* ---- findings ---- */

enum doctor_severity { DOCTOR_OK, DOCTOR_WARNING, DOCTOR_CRITICAL };

/* Adds these fields to `out`, and returns the worst severity:
 *
 *   status    "ok", "warning" or "critical"
 *   findings  [{severity, check, member?, problem, remedy, command}], worst first
 *   skipped   [{check, reason, members}] */
enum doctor_severity doctor_diagnose(const struct doctor_cluster *cluster,
                                     struct json_object *out);

#endif
