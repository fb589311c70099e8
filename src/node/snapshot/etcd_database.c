/* Schedules the two renames of etcd's database; see frozen.c and etcd_return.c in
 * ops/etcd_files. */
#include "internal.h"

#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/etcd_files.h"

#include <stdlib.h>

/* The first job only warns, and the file is hidden this much later. If the
 * member keeps crashing soon after its startup, etcd therefore still finds the
 * file. */
#define HIDE_EVERY_NS NS_PER_MIN

struct hiding {
    struct node_work work;
    const char *data_dir;
    bool only_warns;
};

static void run_hiding(struct node_work *work)
{
    const struct hiding *hiding = container_of(work, struct hiding, work);

    if (hiding->only_warns)
        leftover_warn_if_frozen(hiding->data_dir);
    else
        leftover_hide(hiding->data_dir);
}

static void free_hiding(struct node_work *work)
{
    free(container_of(work, struct hiding, work));
}

void snapshotter_hide_etcd_database(struct snapshotter *snapshotter,
                                    uint64_t now_ns)
{
    bool is_first = snapshotter->hide_ns == 0;
    struct hiding *hiding;

    if (!log_rate_is_due(&snapshotter->hide_ns, now_ns, HIDE_EVERY_NS))
        return;
    hiding = mem_alloc(sizeof(*hiding));
    *hiding = (struct hiding){.work = {.queue = NODE_QUEUE_CLEANUP,
                                       .run = run_hiding,
                                       .done = free_hiding},
                              .data_dir = snapshotter->config->data_dir,
                              .only_warns = is_first};
    engine_work(snapshotter->engine, &hiding->work);
}

void snapshotter_watch_etcd_return(struct snapshotter *snapshotter,
                                   const char *wal_dir)
{
    struct etcd_return_wal wal = {.wal = engine_wal(snapshotter->engine),
                                  .dir = wal_dir,
                                  .newest_record = snapshotter->index};

    etcd_return_watch(&snapshotter->etcd_return, snapshotter->config->data_dir,
                      &wal);
}
