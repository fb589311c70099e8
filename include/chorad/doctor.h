/* Diagnoses a cluster: takes facts about its members and returns findings, each
 * with the measured value and a remedy. "chorad doctor" and the console collect
 * the facts. A check whose facts are unknown is reported as skipped. Pure. */
#ifndef CHORAD_DOCTOR_H
#define CHORAD_DOCTOR_H

#include "chorad/base/metrics.h"
#include "chorad/json.h"
#include "chorad/refusals.h"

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
      "flag=\"trusted-ca-file\"")                                              \
    X(OWN_EXPIRY, "chorad_tls_certificate_expiry_seconds", MIN, "cert-file\"") \
    X(CA_EXPIRY, "chorad_tls_certificate_expiry_seconds", MIN, "-ca-file\"")   \
    X(CRL_EXPIRY, "chorad_tls_certificate_expiry_seconds", MIN, "-crl-file\"") \
    X(IS_LEADER, "etcd_server_is_leader", MAX, "")                             \
    X(APPLIED, "etcd_server_proposals_applied_total", MAX, "")                 \
    X(KEYS, "etcd_debugging_mvcc_keys_total", MAX, "")                         \
    X(REVISION, "etcd_debugging_mvcc_current_revision", MAX, "")               \
    X(COMPACTED, "etcd_debugging_mvcc_compact_revision", MAX, "")              \
    X(LIVE_BYTES, "chorad_mvcc_live_bytes", MAX, "")                           \
    X(HISTORY_BYTES, "chorad_mvcc_history_bytes", MAX, "")                     \
    X(DIALED_STREAMS, "chorad_peer_dialed_streams", MAX, "")                   \
    X(URLS_MATCH, "chorad_peer_urls_match", MAX, "")                           \
    X(PACKAGED, "chorad_packaged_service", MAX, "")                            \
    X(DATA_FREE, "chorad_disk_free_bytes", MAX, "\"data\"")                    \
    X(DATA_DISK, "chorad_disk_size_bytes", MAX, "\"data\"")                    \
    X(WAL_FREE, "chorad_disk_free_bytes", MAX, "\"wal\"")                      \
    X(WAL_DISK, "chorad_disk_size_bytes", MAX, "\"wal\"")                      \
    X(FREE_INODES, "chorad_disk_free_inodes", MIN, "")                         \
    X(MEMORY_FS, "chorad_memory_file_system", MAX, "")                         \
    X(PUTS, "etcd_mvcc_put_total", MAX, "")                                    \
    X(DISK_STALL, "chorad_disk_stall_seconds", MAX, "")                        \
    X(RECENT_SYNC, "chorad_wal_recent_sync_seconds", MAX, "")                  \
    X(REPAIRING, "chorad_store_repair_in_progress", MAX, "")                   \
    X(REPAIRED_AT, "chorad_store_last_repair_timestamp_seconds", MAX, "")      \
    X(REJOINING, "chorad_rejoin_in_progress", MAX, "")                         \
    X(REJOINS, "chorad_rejoin_completed_total", MAX, "")                       \
    X(STORE_DAMAGE, "chorad_store_damage_found_total", MAX, "")                \
    X(WAL_DAMAGE, "chorad_scrub_findings_total", MAX, "\"wal\"")               \
    X(BACKUP_OK, "chorad_backup_ok", MAX, "")                                  \
    X(BACKUP_BASE, "chorad_backup_last_base_timestamp_seconds", MAX, "")       \
    X(BACKUP_FAILURES, "chorad_backup_failures_total", MAX, "")                \
    X(BACKUP_ENABLED, "chorad_backup_enabled", MAX, "")                        \
    X(BACKUP_LAG, "chorad_backup_lag_seconds", MAX, "")                        \
    X(BACKUP_VERIFIED, "chorad_backup_last_verification_timestamp_seconds",    \
      MAX, "")                                                                 \
    X(SERVICE_DISABLED, "chorad_service_disabled", MAX, "")                    \
    X(SETUP_PENDING, "chorad_managed_setup_pending", MAX, "")                  \
    X(RENEWAL_FAILING, "chorad_managed_renewal_failing", MAX, "")              \
    X(KEYS_EXPOSED, "chorad_managed_keys_exposed", MAX, "")                    \
    X(BAD_TLS_FILES, "chorad_restart_would_fail", MAX, "cert-file")            \
    X(BAD_HOST_FILE, "chorad_restart_would_fail", MAX, "cluster-dir")          \
    X(BAD_SETTINGS, "chorad_restart_would_fail", MAX, "settings")              \
    X(SETTINGS_CHECKED, "chorad_settings_file_checked", MAX, "")               \
    X(BACKUP_DIR_USABLE, "chorad_backup_directory_usable", MAX, "")            \
    X(RESTORE_ABANDONED, "chorad_restore_abandoned", MAX, "")                  \
    X(SEPARATE_PEERS, "chorad_separate_peers", MAX, "")                        \
    X(HISTORY_CONFLICTS, "chorad_peer_identity_conflicts_total", MAX, "")      \
    X(NEXT_CA, "chorad_managed_ca_id", MAX, "role=\"next\"")                   \
    X(PREVIOUS_CA, "chorad_managed_ca_id", MAX, "role=\"previous\"")           \
    DOCTOR_TRUST_FACTS(X, CLIENT_CA, "trusted-ca-file")                        \
    DOCTOR_TRUST_FACTS(X, PEER_CA, "peer-trusted-ca-file")                     \
    DOCTOR_TRUST_FACTS(X, CLIENT_CRL, "client-crl-file")                       \
    DOCTOR_TRUST_FACTS(X, PEER_CRL, "peer-crl-file")                           \
    DOCTOR_CERT_FACTS(X, SERVER, "cert-file")                                  \
    DOCTOR_CERT_FACTS(X, CLIENT, "client-cert-file")                           \
    DOCTOR_CERT_FACTS(X, PEER, "peer-cert-file")                               \
    DOCTOR_CERT_FACTS(X, PEER_CLIENT, "peer-client-cert-file")

#define DOCTOR_CERT_FACTS(X, name, flag)                                       \
    X(name##_EXPIRY, "chorad_tls_certificate_expiry_seconds", MIN,             \
      "flag=\"" flag "\"")                                                     \
    X(name##_LIFETIME, "chorad_tls_certificate_lifetime_seconds", MIN,         \
      "flag=\"" flag "\"")

#define DOCTOR_TRUST_FACTS(X, name, flag)                                      \
    X(name##_COUNT, "chorad_tls_trust_entries", MAX, "flag=\"" flag "\"")      \
    X(name##_DIGEST, "chorad_tls_trust_digest", MAX, "flag=\"" flag "\"")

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

/* The facts that are not numbers: a member's settings by flag name, and the peers that it
 * is connected to. Each is a line feed and NAME=VALUE in printable ASCII. One that does not
 * fit is left out. */
struct doctor_details {
    char text[4096];
};

/* One member, as a member list describes it. */
struct doctor_listed {
    uint64_t id;
    bool learner;
    struct doctor_text name;
    struct doctor_text peer_urls; /* separated by commas */
};

/* One sample of a member's own member list. */
struct doctor_list {
    const struct doctor_listed *entries; /* borrowed; NULL: it was not read */
    size_t count;                        /* at most DOCTOR_MEMBERS_MAX */
    /* The member is a learner whose peer port cannot be read. The only entry is its own,
     * and has no peer URLs. */
    bool role_only;
    /* Its applied index before and after the list was read. */
    uint64_t applied_before;
    uint64_t applied_after;
    uint64_t leader;          /* 0: it has none */
    struct doctor_text error; /* why it was not read, or has only the role */
};

/* A member's list is steady once this many consecutive samples are equal. */
#define DOCTOR_LIST_SAMPLES 3

/* proto/chorad_clients.proto describes these counts. */
enum doctor_client_count {
    CLIENT_CONNECTIONS,
    CLIENT_WATCHERS,
    CLIENT_KEEP_ALIVES,
    CLIENT_GRANTS,
    CLIENT_LONG_GRANTS,
    CLIENT_LARGE_TXN_BYTES,
    CLIENT_FAILED_TXN_BYTES,
    DOCTOR_CLIENT_COUNTS
};

/* A user or an address. */
struct doctor_client {
    const char *name; /* borrowed and printable */
    bool is_user;
    double counts[DOCTOR_CLIENT_COUNTS];
};

#define DOCTOR_CLIENTS_MAX 100

/* A row of chorad/refusals.h. The texts are borrowed and printable. */
struct doctor_refusal {
    enum refusal_reason reason;
    const char *user;
    const char *address;
    double count;
    double age_s;
};

/* What chorad.Clients/Top has reported. It stays zero if the member was not asked. */
struct doctor_clients {
    const struct doctor_client *entries; /* borrowed */
    size_t count;
    double connections;
    double connection_limit; /* 0: none */
    double keyless_leases;
    double long_keyless_leases;
    const struct doctor_refusal *refusals; /* borrowed */
    size_t refusal_count;
    struct bytes deleted_roles; /* borrowed; one on each line */
    bool lacks_notes;           /* its release reports neither of those two */
    const char *skipped; /* a literal: why the member does not report them */
    struct doctor_text error;
};

struct doctor_member {
    uint64_t id;
    struct doctor_text name;      /* "": it has never started */
    struct doctor_text endpoint;  /* for the commands in remedies */
    struct doctor_text peer_urls; /* as registered, separated by commas */
    struct doctor_text
        advertised_peer_urls;   /* from its settings; "": unknown */
    struct doctor_text version; /* "": unknown */
    /* Why it is not reachable, or why facts are missing. */
    struct doctor_text error;
    struct doctor_text
        foreign_url; /* it advertises this, but another member responds there */
    bool learner;
    bool unlisted; /* the list that the other checks rely on does not have it */
    bool runs_etcd; /* false if that is not certain */
    bool reachable; /* it serves requests */
    bool in_ca_dir; /* the cluster's `ca_dir` has its certificates */
    bool is_local;  /* the collector runs on this managed host */
    /* Set by doctor_add_url: URLs that other hosts can reach, or "". */
    struct doctor_text public_url;
    struct doctor_text plain_client_url;
    struct doctor_text plain_peer_url;
    /* HashKV at the cluster's `hash_revision`. */
    bool has_hash;
    uint32_t hash;
    int64_t compact_revision;
    /* Set by doctor_add_list_sample: the latest sample, the one before it, and the number
     * of consecutive samples that have the latest list. */
    struct doctor_list list;
    struct doctor_list previous_list;
    unsigned equal_samples;
    /* It has never started, but a chorad member with this ID runs at its peer URL, and is
     * missing from its own list. Such a member serves no clients. 0: there is none. */
    uint64_t stranger_id;
    /* Bounds on the offset of its clock from the collector's. */
    bool has_clock;
    double clock_min_s;
    double clock_max_s;
    /* In the units of the metrics; NAN: unknown. A quantile is a lower bound. */
    double facts[DOCTOR_FACT_COUNT];
    struct doctor_details details;
    struct doctor_clients clients;
};

enum doctor_auth {
    DOCTOR_AUTH_UNKNOWN,
    DOCTOR_AUTH_OFF,
    DOCTOR_AUTH_ON,
    DOCTOR_AUTH_UNSUPPORTED /* etcd 3.4 */
};

/* A sample of etcd's records, from which their size in chorad is estimated. */
struct doctor_sample {
    const struct doctor_member
        *member; /* the largest etcd member; NULL: there is none */
    size_t records;
    double etcd_bytes;
    double chorad_bytes;
    double leaf_bytes; /* of the last leaf in etcd */
    size_t leaf_records;
    struct doctor_text gap; /* why it does not cover all keys, or "" */
};

/* The users of a managed cluster that concern the doctor. */
struct doctor_users {
    bool known;
    struct doctor_text error; /* why they are unknown; "": they were not read */
    bool lacks_root[2 * DOCTOR_MEMBERS_MAX]; /* for each of `hosts` */
    bool
        caller_refused; /* the collector's user is missing or lacks the root role */
    bool has_root;
    struct doctor_text hosts[2 * DOCTOR_MEMBERS_MAX]; /* "member:NAME:ID" */
    size_t host_count;
};

#define DOCTOR_LARGEST_MAX 3
#define DOCTOR_LIMITS_MAX 10

struct doctor_prefix {
    struct doctor_text name; /* as a word for a shell */
    double bytes;            /* live and history */
};

struct doctor_limit {
    struct doctor_text name; /* the prefix, as a word for a shell */
    double used_bytes;
    double limit_bytes;
    double
        refused_bytes; /* of a recent write that would still not fit; 0: none */
    bool is_for_each_folder; /* it has no usage of its own */
    bool is_inherited;       /* from such a limit */
    bool is_refusing;
    bool is_one_key; /* it is inherited by a key that is in no folder */
};

/* The worst limits of one kind, worst first. */
struct doctor_limits {
    struct doctor_limit items[DOCTOR_LIMITS_MAX];
    size_t count;
    bool has_more;
};

/* What chorad.Space/Usage has reported. It stays empty if no member has that service. */
struct doctor_space {
    struct doctor_prefix largest[DOCTOR_LARGEST_MAX];
    size_t largest_count;
    double leases;
    double lease_bytes;
    double quota_bytes; /* 0: none */
    /* Set by doctor_add_limit. */
    struct doctor_limits full;
    struct doctor_limits too_high;
    bool is_denied; /* the collector's user may not read all keys */
    struct doctor_text error;
};

/* What the collector has found on the managed host that it runs on. The texts are borrowed
 * and printable. Each is NULL if there is no such problem. */
struct doctor_host {
    const char *settings_file; /* NULL: it was not read */
    const char
        *settings_error; /* why a member would not start with that file */
    const char *settings_warning; /* a line in it that has no effect */
    bool is_stopped;              /* its member has no process */
    /* Why the stopped member does not start, and what to do, as sentences. */
    const char *obstacle;
    const char *remedy;
    const char *command;
};

/* About 500 kB. Zeroed memory is an empty cluster. */
struct doctor_cluster {
    struct doctor_member members[DOCTOR_MEMBERS_MAX];
    size_t member_count;
    struct doctor_text
        dead_endpoint;    /* one that did not respond, with the reason */
    bool members_unknown; /* the list has only those that responded */
    bool compares_lists;  /* the collector reads each member's own list */
    double now_s;         /* Unix time */
    enum doctor_auth auth;
    struct doctor_users users;
    bool nospace_alarm;
    bool corrupt_alarm;
    uint64_t commit_index; /* read before the members' facts; 0: unknown */
    int64_t hash_revision;
    struct doctor_text no_hashes; /* why HashKV failed; "": it was not called */
    struct doctor_sample sample;
    struct doctor_space space;
    /* How the collector connects. The texts are borrowed, and may be NULL. */
    const char *
        etcdctl_variables; /* " NAME=WORD" for each flag that etcdctl needs too */
    /* Made by "chorad certs", writable, with the CA's key. */
    const char *ca_dir;
    double client_cert_expiry_s; /* Unix time; 0: no certificate */
    double client_cert_lifetime_s;
    /* Says that a CA of the collector has expired or is not valid yet, and what to do. */
    const char *ca_problem;
    const char *ca_remedy;
    bool client_cert_in_ca_dir;
    bool client_cert_is_hosts; /* it is admin.pem of the local member */
    bool
        on_managed_host; /* the collector runs on a host of this managed cluster */
    /* The collector runs in a member's container, but not in a pod. */
    bool in_container;
    /* Names the endpoints that belong to different clusters. Nothing else is known then. */
    const char *separate_endpoints;
    struct doctor_host host; /* of the member that `is_local` */
    /* For a data directory, whose member is the only reachable one. */
    bool offline;
    const char *data_dir;          /* borrowed */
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

/* Records a sample of the member's own list, or the failure to read one. */
void doctor_add_list_sample(struct doctor_member *member,
                            const struct doctor_list *list);
/* Whether the latest samples differ or show a fault. Only then are further ones needed. */
bool doctor_lists_are_suspect(const struct doctor_cluster *cluster);
/* If the lists have a lasting difference and one of them is probably right, takes the
 * members' roles and peer URLs from that one. Call it after all facts have been added. */
void doctor_adopt_right_list(struct doctor_cluster *cluster);

/* Whether "chorad cluster" has set the cluster up. Call it after adding the members' facts. */
bool doctor_is_managed(const struct doctor_cluster *cluster);
/* Records one of the cluster's users, if it is root or a host's identity. */
void doctor_add_user(struct doctor_users *users, const char *name);

/* Sets every fact to unknown. */
void doctor_clear_facts(double facts[DOCTOR_FACT_COUNT]);
/* Combines one series into the facts that come from its metric. `facts` is an array of
 * DOCTOR_FACT_COUNT doubles. A callback for metrics_visit. */
void doctor_add_reading(void *facts, const struct metric_reading *reading);
/* The same for a struct doctor_details. */
void doctor_add_detail(void *details, const struct metric_reading *reading);
/* Stores untrusted details, which may be NULL, and adds the URLs that the member listens
 * on. */
void doctor_set_details(struct doctor_member *member, const char *text);
/* Replaces the facts and details with those in a page of Prometheus's text format. Ignores
 * lines that it cannot read. */
void doctor_read_metrics(struct doctor_member *member, struct bytes page);
/* Whether the details come from the member with its `id`. */
bool doctor_details_are_own(const struct doctor_member *member);
/* The ID of the member that has reported the untrusted details, or 0. Accepts NULL. */
uint64_t doctor_id_in_details(const char *text);
/* The chorad release that the page names, or "". */
struct doctor_text doctor_read_release(struct bytes page);
/* The metrics of the facts in their order, then those of the details, then NULL. */
extern const char *const doctor_metric_names[];

/* Whether the member's database could be too large for its quota in chorad, so that a sample
 * is needed. */
bool doctor_needs_sample(const struct doctor_member *member);
/* Adds a record whose key and value have `bytes` together. */
void doctor_add_to_sample(struct doctor_sample *sample, size_t bytes);

/* Whether a finding will name the largest prefixes. Call it after adding the members' facts. */
bool doctor_is_short_of_space(const struct doctor_cluster *cluster);
/* Records a limit if its prefix is nearly full or refuses writes, or if it is too high for the
 * space's quota. It sets `name` and `is_one_key`. Each member may report the same limit. */
void doctor_add_limit(struct doctor_space *space, struct bytes prefix,
                      struct doctor_limit limit);

/* ---- findings ---- */

enum doctor_severity {
    DOCTOR_OK,
    DOCTOR_INCOMPLETE, /* no findings, but a check has failed to run */
    DOCTOR_WARNING,
    DOCTOR_CRITICAL,
};

/* Adds these fields to `out`, and returns the worst severity:
 *
 *   status    "ok", "incomplete", "warning" or "critical"
 *   findings  [{severity, check, member?, members, problem, remedy, command}], worst first
 *   skipped   [{check, reason, members, failed}]
 *
 * Members with a common cause share a finding, and `member` is the first of
 * `members`. `command` is "" unless a command solves the problem as it is printed. `failed` is false
 * if this kind of server or examination can never supply the facts. */
enum doctor_severity doctor_diagnose(const struct doctor_cluster *cluster,
                                     struct json_object *out);

#endif
