/* Opens a stopped member's store without replacing a lost one, and compares it with the WAL. */
#include "cmd/offline.h"

#include "chorad/cluster.h"

int place_open_existing(struct place *place, const struct data_dirs *dirs,
                        struct errmsg *msg)
{
    int err = place_name(place, dirs, msg);

    if (err < 0)
        return err;
    if (continuity_store_is_lost(place->kv_dir))
        return err_set(msg, ERR_NOTFOUND,
                       "%s/data.mdb is missing or empty; start the member, "
                       "which rebuilds or repairs its database if it can",
                       place->kv_dir);
    place_close(place);
    return place_open(place, dirs, msg);
}

struct continuity place_continuity(const struct place *place, uint64_t revision,
                                   const struct wal_contents *log)
{
    struct continuity_store store = {.revision = revision,
                                     .records = place->store};
    struct identity copy;
    struct cluster *cluster = NULL;
    struct continuity found;

    if (identity_read_file(place->kv_dir, 0, &copy, NULL) == 0)
        store.identity = &copy;
    if (place->store != NULL) {
        store_consistent_index(place->store, &store.applied.index,
                               &store.applied.term);
        if (cluster_open(place->store, &cluster, NULL) == 0)
            store.cluster = cluster;
    }
    found = continuity_decide(&store, place->wal_dir, log);
    if (store.cluster != NULL)
        cluster_close(cluster);
    return found;
}
