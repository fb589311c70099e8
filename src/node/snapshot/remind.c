/* Repeats the warning about etcd's frozen database. A quiet cluster can take months to write
 * the snapshot record after which that file is renamed. */
#include "internal.h"

#include "chorad/base/log_rate.h"
#include "chorad/base/units.h"
#include "chorad/import.h"

#include <stdlib.h>

#define REMIND_EVERY_NS (3600 * NS_PER_S)

struct reminder {
    struct node_work work;
    const char *data_dir;
};

static void run_reminder(struct node_work *work)
{
    import_warn_if_frozen(container_of(work, struct reminder, work)->data_dir);
}

static void free_reminder(struct node_work *work)
{
    free(container_of(work, struct reminder, work));
}

void snapshotter_remind(struct snapshotter *snapshotter, uint64_t now_ns)
{
    struct reminder *reminder;

    if (!log_rate_is_due(&snapshotter->remind_ns, now_ns, REMIND_EVERY_NS))
        return;
    reminder = mem_alloc(sizeof(*reminder));
    *reminder = (struct reminder){.work = {.queue = NODE_QUEUE_CLEANUP,
                                           .run = run_reminder,
                                           .done = free_reminder},
                                  .data_dir = snapshotter->config->data_dir};
    engine_work(snapshotter->engine, &reminder->work);
}
