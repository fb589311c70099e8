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

/* A cluster has the version 3.0 until all its founders have run. Only etcd 3.4 stores no
 * configuration, and members that are down may still run it (members/etcd34.c). */
static int note_etcd34(struct cluster *database, struct errmsg *msg)
{
    struct raft_conf_state saved = {0};
    int err;

    if (cluster_version(database) == NULL ||
        cluster_minor_version(database) != 0)
        return 0;
    err = cluster_load_conf_state(database, &saved, msg);
    if (err == 0 && saved.voters.count == 0)
        cluster_set_version(database, "3.4.0");
    raft_conf_state_close(&saved);
    return err;
}

int table_resolve(struct cluster *database,
                  const struct table_evidence *evidence, struct errmsg *msg)
{
    int err;

    if (is_v2_store_authority(database, evidence->v2))
        cluster_adopt(database, evidence->v2);
    err = table_check_exact(database, evidence, msg);
    return err < 0 ? err : note_etcd34(database, msg);
}
