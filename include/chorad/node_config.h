/* Defines the settings of a member. */
#ifndef CHORAD_NODE_CONFIG_H
#define CHORAD_NODE_CONFIG_H

#include "chorad/auth.h"
#include "chorad/cluster.h"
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
    const char *const *recipients; /* age public keys */
    size_t recipient_count;
    uint64_t segment_interval_ns;
    uint64_t base_interval_ns;
    uint64_t retention_ns; /* 0: nothing is pruned */
    uint64_t max_wal_bytes;
};

struct node_config {
    const char *name;
    const char *data_dir;         /* made 0700 */
    const char *wal_dir;          /* NULL: <data_dir>/member/wal */
    const char *const *peer_urls; /* own, advertised; ended by NULL */
    bool
        peer_urls_unset; /* they are the default, which a restart need not correct */
    const char *const *client_urls; /* advertised; ended by NULL */
    /* Where browsers find this member's console, for them to be told by other
     * members; ended by NULL, or NULL. */
    const char *const *console_urls;
    /* For members whose URLs are https; NULL: there are none. Outlives the
     * node. */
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

    uint64_t heartbeat_ms;
    uint64_t election_ms;
    uint64_t peer_read_timeout_ms; /* 0: the transport's own */
    uint64_t peer_write_timeout_ms;
    bool pre_vote;
    bool election_tick_advance; /* shorten the first wait for a leader */
    bool strict_reconfig;
    size_t max_learners;
    uint64_t snapshot_count;
    uint64_t catchup_entries;
    uint32_t max_wals;
    bool unsafe_no_fsync;
    /* Removes all other members at startup, once for as long as this stays set. */
    bool force_new_cluster;
    /* A founder takes part in Raft only after all founders have reported. */
    bool bootstrap_require_all;
    /* Replaces itself after losing its data, and as leader lets others do so. */
    bool auto_rejoin;

    /* As given: 0 is the default of 2 GiB, negative is none. */
    int64_t quota_bytes;
    uint64_t flush_interval_ns;
    uint32_t flush_ops;
    /* Where so much of the store's file is free at the start it is
     * defragmented; 0: never. */
    uint64_t defrag_threshold_mib;
    bool auto_defrag;
    uint64_t auto_defrag_threshold_mib;
    uint64_t checkpoint_ns; /* between checkpoints of the index; 0: none */
    bool ends_process;      /* node_close is among the last things it does */
    uint32_t compact_batch;
    uint64_t compact_pause_ns;
    enum node_compact_mode compact_mode;
    int64_t compact_retention; /* ns, or revisions; 0: no auto-compaction */

    /* How often the leader compares all members' hashes of what they store,
     * and those stored with compactions; 0: never. */
    uint64_t corrupt_check_ns;
    uint64_t compact_check_ns;
    bool initial_check; /* the same before a start on data that is there */

    uint64_t repair_limit;      /* repairs of the store in 24 hours; 0: none */
    bool repair_failed;         /* just before node_open (chorad/repair.h) */
    uint64_t scrub_interval_ns; /* 0: no scrub */

    struct node_backup_config backup;

    uint64_t warn_apply_ns;
    bool lease_checkpoint;         /* write down what is left of leases */
    bool lease_checkpoint_persist; /* for good, whatever the cluster's level */
    bool priority_requests; /* revokes go on where too much is unapplied */

    /* Taken over by node_open, also when it fails. */
    struct auth_tokens *auth_tokens;
    unsigned bcrypt_cost;

    /* The loop, once: the member has a leader, has published itself and
     * serves from now on. */
    void (*ready)(void *arg);
    /* Any thread: the member can't go on (its disk failed, its state is
     * damaged). The process has to end, with an error. */
    void (*fatal)(void *arg, const char *why);
    /* The loop, once: the member was removed from the cluster for good and has
     * nothing more to do. */
    void (*removed)(void *arg);
    /* The loop, or node_open: the process must start again, for a repair or a rejoin. If
     * `orderly`, the member can hand over and finish its requests first; otherwise it
     * must not serve again. */
    void (*restart)(void *arg, bool orderly);
    void *arg;
};

#endif
