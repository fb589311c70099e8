/* Holds the state that the admin services share across shards. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>

struct admin_service *admin_service_open(void)
{
    struct admin_service *admin = mem_zalloc(sizeof(*admin));

    atomic_store(&admin->serving, true);
    list_init(&admin->health_watches);
    list_init(&admin->history_calls.waiting);
    list_init(&admin->base_calls.waiting);
    list_init(&admin->usage_calls.waiting);
    list_init(&admin->feature_calls.waiting);
    list_init(&admin->top_calls.waiting);
    for (size_t i = 0; i < AUDIT_CALLS_MAX; i++)
        list_init(&admin->audit_calls[i].waiting);
    CHECK(pthread_mutex_init(&admin->health_lock, NULL) == 0);
    CHECK(pthread_mutex_init(&admin->snapshots_lock, NULL) == 0);
    CHECK(pthread_cond_init(&admin->snapshot_ended, NULL) == 0);
    admin->snapshot_took =
        metric_histogram_exp("etcd_disk_backend_snapshot_duration_seconds",
                             "Duration of store snapshots, in seconds.",
                             (struct metric_steps){0.01, 2, 17}, NULL, 0);
    return admin;
}

void admin_service_close(struct admin_service *admin)
{
    /* Wait for the snapshot threads, which may still access the store. The
     * store is closed after this. */
    pthread_mutex_lock(&admin->snapshots_lock);
    while (admin->snapshots > 0)
        pthread_cond_wait(&admin->snapshot_ended, &admin->snapshots_lock);
    pthread_mutex_unlock(&admin->snapshots_lock);
    pthread_cond_destroy(&admin->snapshot_ended);
    pthread_mutex_destroy(&admin->snapshots_lock);
    pthread_mutex_destroy(&admin->health_lock);
    free(admin);
}
