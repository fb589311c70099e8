/* Defines the settings of a member. */
#ifndef CHORAD_NODE_CONFIG_H
#define CHORAD_NODE_CONFIG_H

#include "chorad/auth.h"
#include "chorad/cluster.h"
#include "chorad/module_flags.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct peer_fetch;
struct tls;

enum node_compact_mode { NODE_COMPACT_PERIODIC, NODE_COMPACT_REVISION };

struct node_backup_config {
    const char *url; /* NULL: no continuous backup */
    /* These four are NULL for the default. */
    const char *s3_endpoint;
    const char *s3_region;
    const char *s3_ca_file;
    const char *s3_credentials_file;
    bool s3_instance_role;
    bool s3_unconditional_writes;
    const char *const *recipients; /* age public keys */
    size_t recipient_count;
    uint64_t segment_interval_ns;
    uint64_t base_interval_ns;
    uint64_t retention_ns; /* 0: nothing is pruned */
    uint64_t max_wal_bytes;
};

struct node_config {
    struct module_flags flags;
    const char *name;
    const char *data_dir;         /* created with mode 0700 */
    const char *wal_dir;          /* NULL: <data_dir>/member/wal */
    const char *const *peer_urls; /* advertised; NULL-terminated */
    /* peer_urls is the default, so it is not compared with the registered URLs. */
    bool peer_urls_unset;
    /* The peer listeners accept only TLS, or only plain text. */
    bool peer_listens_tls_only;
    bool peer_listens_plain_only;
    /* All peer listeners and advertised peer URLs use TLS; see members/tls_url.c. */
    bool peer_prefers_tls;
    /* Those of --initial-cluster, if that is set. NULL-terminated, or NULL. */
    const char *const *initial_peer_urls;
    const char *const *client_urls; /* advertised; NULL-terminated */
    /* The URLs of this member's console, which other members pass on to
     * browsers. NULL-terminated, or NULL. */
    const char *const *console_urls;
    /* For peers with https URLs; NULL if there are none. Must outlive the node. */
    struct tls *peer_tls;
    /* node_open calls these four, and they may block. */
    /* Fills in the initial cluster of the settings. The node closes it. */
    int (*start)(void *arg, struct cluster_start *start, struct errmsg *msg);
    /* Optional. Replaces the ids in `start` with those of the running cluster. */
    int (*join)(void *arg, struct cluster_start *start, struct errmsg *msg);
    /* peer_fetch, or its replacement in a test. */
    int (*fetch)(struct peer_fetch *fetch, struct errmsg *msg);
    /* Optional. Startup is waiting for the other members, for an unknown time. */
    void (*waiting)(void *arg);

    uint64_t peer_read_timeout_ms; /* 0: the transport's default */
    uint64_t peer_write_timeout_ms;
    size_t max_learners;
    uint32_t max_wals;
    /* Replaces itself after losing its data, and as leader lets others do so. */
    bool auto_rejoin;
    /* Gives up its data for a restore that was made on a peer (node/other_clusters.h). */
    bool follows_restores;
    /* The member runs under `chorad cluster start`, with this --start-empty-after or "". */
    bool resizable;
    const char *start_empty_after;

    /* As given: 0 is the default of 2 GiB, negative is none. */
    int64_t quota_bytes;
    uint32_t flush_ops;
    uint64_t checkpoint_ns; /* between checkpoints of the index; 0: none */
    bool ends_process;      /* the process exits soon after node_close */
    uint64_t memory_bytes;  /* the limit of the process; 0: unknown */
    uint32_t compact_batch;
    enum node_compact_mode compact_mode;
    int64_t compact_retention; /* ns, or revisions; 0: no auto-compaction */

    /* The interval at which the leader compares the hashes that the members' compactions
     * have recorded. 0: never. */
    uint64_t compact_check_ns;
    bool initial_check; /* compare hashes when starting on existing data */

    uint64_t repair_limit;      /* repairs of the store in 24 hours; 0: none */
    bool repair_failed;         /* just before node_open (chorad/repair.h) */
    uint64_t scrub_interval_ns; /* 0: no scrub */

    struct node_backup_config backup;

    const char *audit_dir; /* NULL: no audit log */

    bool lease_checkpoint; /* record the remaining TTLs of leases in the log */
    /* Store those TTLs even below cluster version 3.6. */
    bool lease_checkpoint_persist;
    /* Lease revocations tolerate a larger apply backlog. */
    bool priority_requests;

    /* node_open takes ownership, even if it fails. */
    struct auth_tokens *auth_tokens;
    unsigned bcrypt_cost;

    /* Called once, on the loop: the member has a leader, has published its name
     * and URLs, and can serve clients. */
    void (*ready)(void *arg);
    /* Called on any thread after an unrecoverable error, such as a disk failure
     * or damaged state. The process must exit with an error. */
    void (*fatal)(void *arg, const char *why);
    /* Called once, on the loop: the member was permanently removed from the
     * cluster and can shut down. */
    void (*removed)(void *arg);
    /* Called on the loop or by node_open: the process must restart, for a
     * repair or a rejoin. If `orderly`, the member can transfer leadership and
     * finish its requests first; otherwise it must not serve again. */
    void (*restart)(void *arg, bool orderly);
    void *arg;
};

#endif
