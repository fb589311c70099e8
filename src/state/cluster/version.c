/* Keeps the cluster version and the storage version. */
#include "internal.h"

#include "chorad/base/json_writer.h"
#include "chorad/base/log.h"
#include <stdlib.h>
#include <string.h>

void cluster_set_version(struct cluster *cluster, const char *version)
{
    if (cluster->version != NULL)
        log_info("updated cluster version", LOG_STR("from", cluster->version),
                 LOG_STR("to", version));
    else
        log_info("set initial cluster version",
                 LOG_STR("cluster-version", version));
    free(cluster->version);
    cluster->version = mem_strdup(version);
    record_put(cluster, STORE_CLUSTER, "clusterVersion", text_bytes(version));
}

int64_t cluster_minor_version(const struct cluster *cluster)
{
    struct cluster_semver version;

    return cluster->version != NULL &&
                   cluster_semver_read(cluster->version, &version) == 0
               ? version.minor
               : 0;
}

/* As in etcd, the end of a downgrade is stored too, with an empty target. */
void cluster_set_downgrade(struct cluster *cluster, const char *target)
{
    struct buf json = {0};
    struct json_writer w = {&json, JSON_HTML_SAFE};

    json_begin_object(&w, NULL);
    json_write_string(&w, "target-version", target != NULL ? target : "");
    json_write_bool(&w, "enabled", target != NULL);
    json_end_object(&w);
    record_put(cluster, STORE_CLUSTER, "downgrade",
               bytes_of(json.data, json.len));
    buf_close(&json);
    free(cluster->downgrade);
    cluster->downgrade = target != NULL ? mem_strdup(target) : NULL;
}

/* Returns the storage version. A store without one counts as 3.5, because the
 * record was introduced in 3.6. */
static struct cluster_semver stored(const struct cluster *cluster)
{
    struct cluster_semver v = {3, 5, 0};

    if (cluster->storage_version != NULL)
        (void)cluster_semver_read(cluster->storage_version, &v);
    return v;
}

/* Returns whether this server knows the storage schema of that version. */
static bool is_known(struct cluster_semver v)
{
    struct cluster_semver own;

    (void)cluster_semver_read(CLUSTER_STORAGE_VERSION, &own);
    return v.major == own.major && v.minor >= 5 && v.minor <= own.minor;
}

/* The known schemas differ only in the version record, so no data needs
 * migrating (source: etcd's storage schema). */
bool cluster_follow_version(struct cluster *cluster)
{
    struct cluster_semver want;
    struct cluster_semver have = stored(cluster);

    /* A new cluster starts with version 3.0.0 if the leader does not know the
     * versions of all members. That placeholder does not describe the
     * storage. */
    if (cluster->version == NULL ||
        strcmp(cluster->version, CLUSTER_MIN_VERSION) == 0)
        return false;
    if (cluster_semver_read(cluster->version, &want) < 0 || !is_known(want) ||
        (want.major == have.major && want.minor == have.minor))
        return false;
    free(cluster->storage_version);
    /* The storageVersion record was introduced in etcd 3.6, so the 3.5 schema
     * has none. */
    if (want.minor < 6) {
        cluster->storage_version = NULL;
        record_delete(cluster, STORE_META, "storageVersion");
    } else {
        cluster->storage_version =
            mem_printf("%d.%d.0", (int)want.major, (int)want.minor);
        record_put(cluster, STORE_META, "storageVersion",
                   text_bytes(cluster->storage_version));
    }
    log_info("updated storage version",
             LOG_STR("new-storage-version", cluster->version));
    /* etcd logs the same message when the storage version changes during a
     * downgrade. */
    if (cluster->downgrade != NULL)
        log_info("The server is ready to downgrade",
                 LOG_STR("target-version", cluster->downgrade),
                 LOG_STR("server-version", CLUSTER_API_VERSION));
    return true;
}
