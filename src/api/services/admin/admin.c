/* Holds the state that the admin services share across shards. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>

struct admin *admin_open(void)
{
    struct admin *admin = mem_zalloc(sizeof(*admin));

    atomic_store(&admin->serving, true);
    CHECK(pthread_mutex_init(&admin->health_lock, NULL) == 0);
    CHECK(pthread_mutex_init(&admin->backups_lock, NULL) == 0);
    CHECK(pthread_cond_init(&admin->backup_ended, NULL) == 0);
    admin->backup_took =
        metric_histogram_exp("etcd_disk_backend_snapshot_duration_seconds",
                             "Duration of store snapshots, in seconds.",
                             (struct metric_steps){0.01, 2, 17}, NULL, 0);
    return admin;
}

void admin_close(struct admin *admin)
{
    /* A maker may be about to look at the store, which is closed next. */
    pthread_mutex_lock(&admin->backups_lock);
    while (admin->backups > 0)
        pthread_cond_wait(&admin->backup_ended, &admin->backups_lock);
    pthread_mutex_unlock(&admin->backups_lock);
    pthread_cond_destroy(&admin->backup_ended);
    pthread_mutex_destroy(&admin->backups_lock);
    pthread_mutex_destroy(&admin->health_lock);
    free(admin);
}
