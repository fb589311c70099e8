/* Varies the sizes that are fixed in production, so that small runs reach them. Also
 * tells promises.c what an opened store shows. */
#include "checks/promises.h"
#include "chorad/base/metrics.h"
#include "chorad/data_dir.h"
#include "chorad/raft.h"
#include "chorad/store.h"
#include "chorad/wal.h"
#include "faults/volume.h"
#include "member.h"
#include "node/internal.h"

#include <string.h>

static const struct life *in_replay;

SIM_WRAP(int, raft_new, struct raft **out, const struct raft_config *config,
         const struct raft_init *init, struct errmsg *msg)
{
    struct raft_config small = *config;

    small.max_size_per_msg = member_settings.message_bytes;
    /* 0 would mean the same as for messages, and nothing be applied. */
    small.max_committed_size = member_settings.message_bytes + 1;
    small.max_inflight_msgs = member_settings.messages;
    return __real_raft_new(out, &small, init, msg);
}

SIM_WRAP(int, wal_create, struct wal **out, const char *dir,
         const struct wal_options *options, const struct wal_metadata *metadata,
         struct errmsg *msg)
{
    struct wal_options small =
        options != NULL ? *options : (struct wal_options){0};

    small.segment_bytes = member_settings.segment_bytes;
    return __real_wal_create(out, dir, &small, metadata, msg);
}

SIM_WRAP(int, wal_open, struct wal **out, const char *dir,
         const struct wal_options *options, struct wal_contents *contents,
         struct errmsg *msg)
{
    struct wal_options small =
        options != NULL ? *options : (struct wal_options){0};

    small.segment_bytes = member_settings.segment_bytes;
    return __real_wal_open(out, dir, &small, contents, msg);
}

/* Makes a startup keep only a few entries, and the records that the WAL's size causes trail
 * by as few. */
SIM_WRAP(struct wal_keep, snapshotter_log_limits,
         const struct snapshotter *snapshotter)
{
    struct wal_keep keep = __real_snapshotter_log_limits(snapshotter);

    if (member_settings.catchup_entries <= 5)
        keep.bytes = 512;
    return keep;
}

/* Makes a replay wait for a flush after a few entries. */
SIM_WRAP(bool, engine_continue_replay, struct engine *engine)
{
    bool progressed;

    in_replay = member_settings.catchup_entries <= 5 ? sim.life : NULL;
    progressed = __real_engine_continue_replay(engine);
    in_replay = NULL;
    return progressed;
}

/* Makes a follower that catches up drop appends after a few entries. */
SIM_WRAP(bool, engine_drops_to_catch_up, struct engine *engine,
         const struct raft_message *append)
{
    bool drops;

    in_replay = member_settings.catchup_entries <= 5 ? sim.life : NULL;
    drops = __real_engine_drops_to_catch_up(engine, append);
    in_replay = NULL;
    return drops;
}

SIM_WRAP(void, engine_continue_catch_up, struct engine *engine)
{
    in_replay = member_settings.catchup_entries <= 5 ? sim.life : NULL;
    __real_engine_continue_catch_up(engine);
    in_replay = NULL;
}

SIM_WRAP(uint64_t, domain_unflushed_bytes, const struct domain *domain)
{
    uint64_t bytes = __real_domain_unflushed_bytes(domain);

    return in_replay != NULL && in_replay == sim.life
               ? bytes * (REPLAY_BACKLOG_BYTES / 1024)
               : bytes;
}

SIM_WRAP(int, store_open, const struct store_config *config, struct store **out,
         struct errmsg *msg)
{
    struct store_config small = *config;
    int err;

    if (small.check_later > 0 && member_settings.checks_pages_later) {
        small.check_later = 1;
        small.cache_bytes = 1;
    }
    err = __real_store_open(&small, out, msg);
    if (err < 0 && err != ERR_CORRUPT)
        return err;
    for (unsigned slot = 0; slot < SIM_SLOTS; slot++)
        if (strcmp(config->dir,
                   data_path(volume_data_dir(slot), DATA_STORE).text) == 0)
            promises_store_opened(slot, err == 0 ? *out : NULL);
    return err;
}

/* No run reads the 900 series of the gRPC server, and registering them at every startup
 * would take a tenth of the time. */
SIM_WRAP(void, metric_read, enum metric_type type, const char *name,
         const char *help, const struct metric_label *labels, size_t n,
         struct metric_source source)
{
    if (strncmp(name, "grpc_server_", strlen("grpc_server_")) != 0)
        __real_metric_read(type, name, help, labels, n, source);
}
