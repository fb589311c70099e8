/* Chooses between the table in etcd's database and the one in its v2 store. */
#include "internal.h"

/* etcd reads its members from the database from this version on. */
#define MINOR_OF_DATABASE_AUTHORITY 6

void table_evidence_close(struct table_evidence *evidence)
{
    cluster_close(evidence->v2);
    raft_conf_state_close(&evidence->conf);
    raft_ids_close(&evidence->changed);
    *evidence = (struct table_evidence){0};
}

bool table_is_from_old_etcd(const struct cluster *database)
{
    return cluster_storage_version(database) == NULL ||
           cluster_minor_version(database) < MINOR_OF_DATABASE_AUTHORITY;
}

/* An old etcd that restores a newer backup leaves both versions in the database, so
 * the v2 store must confirm the version. */
static bool is_v2_store_authority(const struct cluster *database,
                                  const struct cluster *v2)
{
    return v2 != NULL &&
           (table_is_from_old_etcd(database) ||
            cluster_minor_version(v2) < MINOR_OF_DATABASE_AUTHORITY);
}

int table_resolve(struct cluster *database,
                  const struct table_evidence *evidence, struct errmsg *msg)
{
    if (is_v2_store_authority(database, evidence->v2))
        cluster_adopt(database, evidence->v2);
    return table_check_exact(database, evidence, msg);
}
