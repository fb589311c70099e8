/* Converts the configuration into the settings of the node, the services, the
 * gRPC server, the HTTP routes and the console. */
#include "settings.h"

#include "chorad/base/units.h"
#include "chorad/base/usage.h"

#include <string.h>

/* The bytes that a gRPC message may have beyond --max-request-bytes (source:
 * etcd's grpcOverheadBytes). */
#define REQUEST_OVERHEAD (UINT64_C(512) * 1024)

/* Caps --max-request-bytes, so that a gRPC message stays below 2 GiB. */
static uint64_t request_max(const struct config *c)
{
    uint64_t most = (uint64_t)INT32_MAX - REQUEST_OVERHEAD;

    return c->max_request_bytes < most ? c->max_request_bytes : most;
}

/* A negative duration wraps around to one that is effectively infinite. */
static uint64_t ms_of(int64_t ns)
{
    return (uint64_t)ns / NS_PER_MS;
}

static uint64_t ms_or_zero(int64_t ns)
{
    return ns > 0 ? ms_of(ns) : 0;
}

static uint64_t ns_or_zero(int64_t ns)
{
    return ns > 0 ? (uint64_t)ns : 0;
}

static uint32_t clamp_u32(uint64_t n)
{
    return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

static const char *null_if_empty(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

static struct node_backup_config settings_for_backup(
    const struct config_backup *c)
{
    return (struct node_backup_config){
        .url = null_if_empty(c->url),
        .s3_endpoint = null_if_empty(c->s3_endpoint),
        .s3_region = null_if_empty(c->s3_region),
        .s3_ca_file = null_if_empty(c->s3_ca_file),
        .s3_credentials_file = null_if_empty(c->s3_credentials_file),
        .s3_instance_role = c->s3_instance_role,
        .s3_unconditional_writes = c->s3_unconditional_writes,
        .recipients = (const char *const *)c->encrypt_to.items,
        .recipient_count = c->encrypt_to.n,
        .segment_interval_ns = (uint64_t)c->segment_interval_ns,
        .base_interval_ns = (uint64_t)c->base_interval_ns,
        .retention_ns = (uint64_t)c->retention_ns,
        .max_wal_bytes = c->max_wal_bytes,
    };
}

/* On managed hosts and in the chart, a restore reaches every member itself. */
static bool follows_restores(const struct config *c)
{
    return c->auto_rejoin && c->start_empty_after == NULL &&
           c->cluster_dir[0] == '\0';
}

struct node_config settings_for_node(const struct config *c)
{
    return (struct node_config){
        .name = c->name,
        .data_dir = c->data_dir,
        .wal_dir = null_if_empty(c->wal_dir),
        .heartbeat_ms = c->heartbeat_interval_ms,
        .election_ms = c->election_timeout_ms,
        .peer_read_timeout_ms = ms_of(c->raft_read_timeout_ns),
        .peer_write_timeout_ms = ms_of(c->raft_write_timeout_ns),
        .leader_priority = c->leader_priority,
        .redirect_clients = c->redirect_clients,
        .pre_vote = c->pre_vote,
        .election_tick_advance = c->initial_election_tick_advance,
        .strict_reconfig = c->strict_reconfig_check,
        .max_learners = c->max_learners < 0 ? 0 : (size_t)c->max_learners,
        .snapshot_count = c->snapshot_count,
        .catchup_entries = c->snapshot_catchup_entries,
        .max_wals = clamp_u32(c->max_wals),
        .unsafe_no_fsync = c->unsafe_no_fsync,
        .bootstrap_require_all = c->bootstrap_require_all,
        .auto_rejoin = c->auto_rejoin,
        .follows_restores = follows_restores(c),
        .resizable = c->start_empty_after != NULL,
        .start_empty_after = c->start_empty_after,
        .force_new_cluster = c->force_new_cluster,
        .quota_bytes = c->quota_backend_bytes,
        .flush_interval_ns = (uint64_t)c->backend_batch_interval_ns,
        .flush_ops = clamp_u32((uint64_t)c->backend_batch_limit),
        .defrag_threshold_mib = c->bootstrap_defrag_threshold_megabytes,
        .auto_defrag = c->auto_defrag,
        .auto_defrag_threshold_mib = c->auto_defrag_threshold_megabytes,
        .memory_bytes = (uint64_t)usage_memory_limit("/proc/self"),
        .compact_batch = clamp_u32((uint64_t)c->compaction_batch_limit),
        .compact_pause_ns = (uint64_t)c->compaction_sleep_interval_ns,
        .ends_process = true,
        .checkpoint_ns = ns_or_zero(c->index_checkpoint_interval_ns),
        .compact_mode = c->compaction_mode == CONFIG_COMPACT_REVISION
                            ? NODE_COMPACT_REVISION
                            : NODE_COMPACT_PERIODIC,
        .compact_retention = c->compaction_mode == CONFIG_COMPACT_OFF
                                 ? 0
                                 : c->compaction_retention,
        .corrupt_check_ns = (uint64_t)c->corrupt_check_time_ns,
        .compact_check_ns = config_gate(c, CONFIG_GATE_CompactHashCheck)
                                ? (uint64_t)c->compact_hash_check_time_ns
                                : 0,
        .repair_limit = c->auto_repair ? c->auto_repair_limit : 0,
        .scrub_interval_ns = ns_or_zero(c->scrub_interval_ns),
        .backup = settings_for_backup(&c->backup),
        .initial_check = config_gate(c, CONFIG_GATE_InitialCorruptCheck),
        .audit_dir = null_if_empty(c->audit_log),
        .audit_bytes = c->audit_log_bytes,
        .warn_apply_ns = (uint64_t)c->warning_apply_duration_ns,
        .lease_checkpoint = config_gate(c, CONFIG_GATE_LeaseCheckpoint),
        .lease_checkpoint_persist =
            config_gate(c, CONFIG_GATE_LeaseCheckpointPersist),
        .priority_requests = config_gate(c, CONFIG_GATE_PriorityRequest),
    };
}

struct services_config settings_for_services(const struct config *c)
{
    return (struct services_config){
        .max_request_bytes = request_max(c),
        .max_txn_ops = clamp_u32(c->max_txn_ops),
        .warn_unary_ns = (uint64_t)c->warning_unary_request_duration_ns,
        .warn_apply_ns = (uint64_t)c->warning_apply_duration_ns,
        .watch_progress_ns = (uint64_t)c->watch_progress_notify_interval_ns,
        .quota_bytes = c->quota_backend_bytes,
        .stop_on_defrag = config_gate(c, CONFIG_GATE_StopGRPCServiceOnDefrag),
    };
}

struct rpc_config settings_for_rpc(const struct config *c)
{
    uint64_t timeout_ms = ms_or_zero(c->grpc_keepalive_timeout_ns);

    return (struct rpc_config){
        .max_recv_bytes = (uint32_t)(request_max(c) + REQUEST_OVERHEAD),
        .max_concurrent_streams = c->max_concurrent_streams,
        .keepalive_min_ms = ms_or_zero(c->grpc_keepalive_min_time_ns),
        /* As in etcd, the interval applies only with a timeout. No client could
         * respond to a ping in zero time. */
        .keepalive_interval_ms =
            timeout_ms > 0 ? ms_or_zero(c->grpc_keepalive_interval_ns) : 0,
        .keepalive_timeout_ms = timeout_ms,
        .extensive_metrics = strcmp(c->metrics, "extensive") == 0,
    };
}

struct routes_config settings_for_routes(const struct config *c)
{
    return (struct routes_config){
        .cors = (const char *const *)c->cors.items,
        .n_cors = c->cors.n,
        .hosts = (const char *const *)c->host_whitelist.items,
        .n_hosts = c->host_whitelist.n,
    };
}

struct console_config settings_for_console(const struct config *c)
{
    return (struct console_config){
        .name = c->name,
        .etcd_version = CONFIG_ETCD_VERSION,
        .urls = {&c->listen_console_urls, &c->advertise_console_urls,
                 &c->listen_client_urls, &c->advertise_client_urls,
                 &c->initial_advertise_peer_urls},
        .hosts = (const char *const *)c->console_hosts.items,
        .n_hosts = c->console_hosts.n,
        .read_only = c->console_read_only,
        .max_txn_ops = clamp_u32(c->max_txn_ops),
        .max_request_bytes = request_max(c),
    };
}
