/* Keeps applied state from becoming durable before its entries are in this member's WAL.
 *
 * Every entry is submitted to the WAL writer before it is applied, and appends complete in
 * order. It is therefore enough to wait for the append that was the newest when the last
 * unsynced entry was applied. */
#include "internal.h"

#include "chorad/base/check.h"

void sync_gate_init(struct sync_gate *gate)
{
    CHECK(pthread_mutex_init(&gate->lock, NULL) == 0);
    CHECK(pthread_cond_init(&gate->changed, NULL) == 0);
}

void sync_gate_close(struct sync_gate *gate)
{
    pthread_cond_destroy(&gate->changed);
    pthread_mutex_destroy(&gate->lock);
}

void sync_gate_report(struct sync_gate *gate, uint64_t append, bool failed)
{
    pthread_mutex_lock(&gate->lock);
    gate->failed |= failed;
    if (!gate->failed)
        gate->synced = append;
    pthread_cond_broadcast(&gate->changed);
    pthread_mutex_unlock(&gate->lock);
}

int engine_await_wal(struct engine *engine, struct errmsg *msg)
{
    struct sync_gate *gate = &engine->sync_gate;
    uint64_t needed = atomic_load(&gate->needed);
    bool synced;

    pthread_mutex_lock(&gate->lock);
    while (gate->synced < needed && !gate->failed)
        pthread_cond_wait(&gate->changed, &gate->lock);
    synced = gate->synced >= needed;
    pthread_mutex_unlock(&gate->lock);
    if (synced)
        return 0;
    return err_set(msg, ERR_IO,
                   "applied entries could not be written to the WAL");
}
