/* Converts the configuration into the settings of the node, the services, the
 * gRPC server, the HTTP routes and the console. chorad/module_flags.h has the flags that
 * need no conversion. */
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
        .flags = c->flags,
        .name = c->name,
        .data_dir = c->data_dir,
        .wal_dir = null_if_empty(c->wal_dir),
        .peer_read_timeout_ms = ms_of(c->raft_read_timeout_ns),
        .peer_write_timeout_ms = ms_of(c->raft_write_timeout_ns),
        .max_learners = c->max_learners < 0 ? 0 : (size_t)c->max_learners,
        .max_wals = clamp_u32(c->max_wals),
        .auto_rejoin = c->auto_rejoin,
        .follows_restores = follows_restores(c),
        .resizable = c->start_empty_after != NULL,
        .start_empty_after = c->start_empty_after,
        .quota_bytes = c->quota_backend_bytes,
        .flush_ops = clamp_u32((uint64_t)c->backend_batch_limit),
        .memory_bytes = (uint64_t)usage_memory_limit("/proc/self"),
        .compact_batch = clamp_u32((uint64_t)c->compaction_batch_limit),
        .ends_process = true,
        .checkpoint_ns = ns_or_zero(c->index_checkpoint_interval_ns),
        .compact_mode = c->compaction_mode == CONFIG_COMPACT_REVISION
                            ? NODE_COMPACT_REVISION
                            : NODE_COMPACT_PERIODIC,
        .compact_retention = c->compaction_mode == CONFIG_COMPACT_OFF
                                 ? 0
                                 : c->compaction_retention,
        .compact_check_ns = config_gate(c, CONFIG_GATE_CompactHashCheck)
                                ? (uint64_t)c->compact_hash_check_time_ns
                                : 0,
        .repair_limit = c->auto_repair ? c->auto_repair_limit : 0,
        .scrub_interval_ns = ns_or_zero(c->scrub_interval_ns),
        .backup = settings_for_backup(&c->backup),
        .initial_check = config_gate(c, CONFIG_GATE_InitialCorruptCheck),
        .audit_dir = null_if_empty(c->audit_log),
        .lease_checkpoint = config_gate(c, CONFIG_GATE_LeaseCheckpoint),
        .lease_checkpoint_persist =
            config_gate(c, CONFIG_GATE_LeaseCheckpointPersist),
        .priority_requests = config_gate(c, CONFIG_GATE_PriorityRequest),
    };
}

struct services_config settings_for_services(const struct config *c)
{
    return (struct services_config){
        .flags = c->flags,
        .max_request_bytes = request_max(c),
        .max_txn_ops = clamp_u32(c->max_txn_ops),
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
    return (struct routes_config){.flags = c->flags};
}

struct console_config settings_for_console(const struct config *c)
{
    return (struct console_config){
        .flags = c->flags,
        .name = c->name,
        .etcd_version = CONFIG_ETCD_VERSION,
        .urls = {&c->listen_console_urls, &c->advertise_console_urls,
                 &c->listen_client_urls, &c->advertise_client_urls,
                 &c->initial_advertise_peer_urls},
        .max_txn_ops = clamp_u32(c->max_txn_ops),
        .max_request_bytes = request_max(c),
    };
}
