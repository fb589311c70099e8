/* Removes the WAL segments and the images that a snapshot record has made obsolete. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/log.h"
#include "chorad/etcd_files.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct purge {
    struct node_work work;
    struct snapshotter *snapshotter;
    uint64_t index;
};

/* Removes received images with an index below `before`, which a crash has left
 * behind. */
static void purge_images(const struct snapshotter *snapshotter, uint64_t before)
{
    struct dir_list list;
    struct errmsg msg;

    if (dir_list_read_if_exists(&list, snapshotter->dir, &msg) < 0)
        log_warn("failed to look for old snapshots",
                 LOG_STR("error", msg.text));
    for (size_t i = 0; i < list.count; i++) {
        const char *name = list.entries[i].name;
        uint64_t index;
        char rest[16];

        if (sscanf(name, "%16" SCNx64 "%15s", &index, rest) == 2 &&
            strcmp(rest, ".snap.db") == 0 && index < before &&
            unlink(data_path(snapshotter->dir, name).text) != 0)
            log_warn("failed to remove an old snapshot", LOG_STR("path", name),
                     LOG_STR("error", strerror(errno)));
    }
    dir_list_close(&list);
}

/* Runs on a worker, because removing a file waits until the file system has
 * freed its blocks. */
static void purge(struct node_work *work)
{
    const struct purge *p = container_of(work, struct purge, work);
    struct errmsg msg;

    if (wal_purge(engine_wal(p->snapshotter->engine),
                  p->snapshotter->config->max_wals, &msg) < 0)
        log_warn("failed to remove old WAL segments",
                 LOG_STR("error", msg.text));
    purge_images(p->snapshotter, p->index);
    import_retire(p->snapshotter->config->data_dir, p->index);
}

static void purged(struct node_work *work)
{
    free(container_of(work, struct purge, work));
}

void snapshotter_release_log(struct snapshotter *snapshotter, uint64_t index)
{
    struct purge *p = mem_zalloc(sizeof(*p));

    wal_release(engine_wal(snapshotter->engine), index);
    p->snapshotter = snapshotter;
    p->index = index;
    p->work.queue = NODE_QUEUE_CLEANUP;
    p->work.run = purge;
    p->work.done = purged;
    engine_work(snapshotter->engine, &p->work);
}
