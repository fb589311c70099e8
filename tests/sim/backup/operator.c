/* Runs commands against the backup location while the cluster writes to it, and a final
 * drill. Some runs also lose or damage objects. */
#include "backup.h"

#include "plants/plant.h"
#include "run.h"

typedef void command_fn(struct objstore *store, const struct backup_history *h);

static bool busy;

/* ---- commands ---- */

static uint64_t about(uint64_t from, uint64_t to)
{
    uint64_t margin = (to - from) / 16;

    return sim_between(from > margin ? from - margin : 0, to + margin);
}

static void restore_latest(struct objstore *store,
                           const struct backup_history *h)
{
    (void)restore_target(store, h, (struct backup_target){BACKUP_TO_LATEST});
}

static void restore_revision(struct objstore *store,
                             const struct backup_history *h)
{
    uint64_t revision = about(h->ranges[0].from.revision, h->head.revision);

    (void)restore_target(store, h,
                         (struct backup_target){BACKUP_TO_REVISION, revision});
}

static void restore_time(struct objstore *store, const struct backup_history *h)
{
    uint64_t time_ms = about(h->ranges[0].from.time_ms, h->head.time_ms);

    (void)restore_target(store, h,
                         (struct backup_target){BACKUP_TO_TIME, time_ms});
}

static void verify_chain(struct objstore *store, const struct backup_history *h)
{
    restore_verify(store, h, &h->chains[sim_below(h->chain_count)]);
}

static void prune(struct objstore *store, const struct backup_history *h)
{
    struct backup_pruning pruning = {
        .cutoff_ms = (clock_wall_ns() - backup_config.retention_ns) / SIM_MS};
    struct errmsg msg;

    if (backup_config.retention_ns > 0)
        (void)backup_prune(store, h, &pruning, &msg);
}

/* ---- faults ---- */

static void lose_object(struct objstore *store, const struct backup_history *h)
{
    const struct backup_object *object =
        &h->objects[sim_below(h->object_count)];

    /* Such a marker is the only record of some damage. */
    if (object->kind != BACKUP_NEEDS_BASE)
        losses_remove(store, object);
}

static void lose_all(struct objstore *store, const struct backup_history *h)
{
    for (size_t i = 0; i < h->object_count; i++)
        losses_remove(store, &h->objects[i]);
}

/* Prefers the newest object, which the next leader reads. */
static void damage_object(struct objstore *store,
                          const struct backup_history *h)
{
    size_t count = h->object_count;
    const struct backup_object *object =
        &h->objects[sim_chance(500) ? count - 1 : sim_below(count)];

    if (object->kind != BACKUP_NEEDS_BASE)
        losses_damage(store, object);
}

/* ---- running them ---- */

/* Uses the default history if the id is 0. Does nothing if the history has no base. */
static void run_command(command_fn *command, uint64_t history_id)
{
    struct objstore *store = backup_store_open();
    struct backup_catalog catalog = {0};
    const struct backup_history *history = NULL;
    struct errmsg msg;

    if (backup_list(store, "", &catalog, &msg) == 0)
        history = backup_catalog_find(&catalog, history_id);
    if (history != NULL && backup_check_restorable(history, &msg) == 0)
        command(store, history);
    backup_catalog_close(&catalog);
    objstore_close(store);
}

static void *run_operator(void *arg)
{
    static command_fn *const commands[] = {restore_latest, restore_revision,
                                           restore_time, verify_chain, prune};
    static command_fn *const harms[] = {lose_object, lose_object, lose_all,
                                        damage_object, damage_object};
    unsigned harmful = plant_chance(FOCUS_BACKUP_LOSSES, 300) ? 600 : 0;

    (void)arg;
    for (;;) {
        bool harms_next = sim_chance(harmful);

        task_sleep(sim_between(SIM_S, 6 * SIM_S));
        if (!faults_are_active())
            break;
        faults_spare(harms_next ? sim.life : NULL);
        run_command((harms_next ? harms : commands)[sim_below(5)], 0);
    }
    busy = false;
    return NULL;
}

void operator_start(void)
{
    busy = true;
    task_start(run_new_process(SIM_OUTSIDE), run_operator, NULL);
}

bool operator_is_busy(void)
{
    return busy;
}

/* Once the backup has all entries, no gap may follow its newest base. */
static void restore_end(struct objstore *store, const struct backup_history *h)
{
    int err =
        restore_target(store, h, (struct backup_target){BACKUP_TO_LATEST});

    SIM_RULE(err == 0 || claims_restorable_index() == 0,
             "the end of the backup cannot be restored");
}

void operator_restore_end(uint64_t history)
{
    claims_audit();
    run_command(restore_end, history);
}

void operator_final_drill(uint64_t history)
{
    run_command(restore_revision, history);
    run_command(restore_time, history);
    run_command(verify_chain, history);
    run_command(prune, history);
    operator_restore_end(history);
}
