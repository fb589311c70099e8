/* Defines the server flags that modules read just as they were parsed. Each field has a
 * row in server/config/flags.def, which parses the flag into the `flags` of struct config.
 * The node, its engine, the services, the routes and the console each get a copy of the
 * whole struct, so no field is copied by hand. The copies borrow the lists. */
#ifndef CHORAD_MODULE_FLAGS_H
#define CHORAD_MODULE_FLAGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct config_strs {
    char **items;
    size_t n;
};

/* Durations are signed, as in etcd. A negative one counts as infinite, unless
 * config_settle replaces it with the default. */
struct module_flags {
    /* Raft */
    uint64_t heartbeat_ms;
    uint64_t election_ms;
    uint64_t leader_priority;
    bool pre_vote;
    bool election_tick_advance; /* shorten the first wait for a leader */
    bool redirect_clients;

    /* membership */
    bool strict_reconfig;
    /* Removes all other members at startup, once for as long as this stays set. */
    bool force_new_cluster;
    /* A founder takes part in Raft only after all founders have reported. */
    bool bootstrap_require_all;

    /* the WAL and the store */
    bool unsafe_no_fsync;
    uint64_t snapshot_count;
    uint64_t catchup_entries;
    int64_t flush_interval_ns;
    int64_t compact_pause_ns;
    /* Defragments the store at startup if this much of its file is free; 0: never. */
    uint64_t defrag_threshold_mib;
    bool auto_defrag;
    uint64_t auto_defrag_threshold_mib;
    /* The interval at which the leader compares hashes of the whole store; 0: never. */
    int64_t corrupt_check_ns;

    /* logging */
    uint64_t audit_bytes;
    int64_t warn_unary_ns; /* a unary call that takes longer is logged */
    int64_t warn_apply_ns; /* the same for a read, and for applying an entry */

    /* clients */
    /* Between progress notifications of a watcher that asked for them. */
    int64_t watch_progress_ns;
    struct config_strs cors;           /* sorted; empty or "*": any origin */
    struct config_strs host_whitelist; /* sorted; empty or "*": any host */
    /* Further host names that browsers may use for the console. */
    struct config_strs console_hosts;
    bool console_read_only; /* rejects all changes, for every user */
};

#endif
