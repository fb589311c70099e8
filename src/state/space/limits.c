/* Keeps the table of limits up to date with the roles. The first thread that needs the table
 * after the auth revision has changed rebuilds it. */
#include "internal.h"

#include "chorad/base/metrics.h"

#include <stdlib.h>

static void follow_roles(struct space_limits *limits)
{
    struct limit_table table = {0};
    uint64_t rev;

    if (atomic_load(&limits->auth_rev) == auth_revision(limits->auth))
        return;
    pthread_rwlock_wrlock(&limits->lock);
    /* Read the revision before the roles. A change in between causes another rebuild. */
    rev = auth_revision(limits->auth);
    if (atomic_load(&limits->auth_rev) != rev) {
        auth_roles_with_prefix(limits->auth, SPACE_LIMIT_ROLE_PREFIX,
                               limit_table_add_role, &table);
        limit_table_finish(&table, &limits->table);
        limit_table_close(&limits->table);
        limits->table = table;
        atomic_store(&limits->exist, table.n > 0);
        atomic_store(&limits->auth_rev, rev);
    }
    pthread_rwlock_unlock(&limits->lock);
}

void space_limits_lock_table(struct space_limits *limits)
{
    follow_roles(limits);
    pthread_rwlock_rdlock(&limits->lock);
}

bool space_limits_exist(struct space_limits *limits)
{
    follow_roles(limits);
    return atomic_load(&limits->exist);
}

struct space_limits *space_limits_open(struct auth *auth, struct mvcc *mvcc)
{
    struct space_limits *limits = mem_zalloc(sizeof(*limits));

    limits->auth = auth;
    limits->mvcc = mvcc;
    pthread_rwlock_init(&limits->lock, NULL);
    pthread_mutex_init(&limits->tracked_lock, NULL);
    space_limits_export(limits);
    return limits;
}

void space_limits_close(struct space_limits *limits)
{
    if (limits == NULL)
        return;
    metric_forget(limits);
    limit_table_close(&limits->table);
    pthread_rwlock_destroy(&limits->lock);
    pthread_mutex_destroy(&limits->tracked_lock);
    free(limits);
}
