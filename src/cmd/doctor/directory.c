/* Collects the facts of "chorad doctor" from a data directory. */
#include "internal.h"

#include "chorad/alarm.h"
#include "chorad/base/file.h"
#include "chorad/base/file_system.h"
#include "chorad/cluster.h"
#include "chorad/data_dir.h"
#include "chorad/import.h"
#include "chorad/managed.h"
#include "cmd/check.h"

#include <math.h>
#include <stdlib.h>

/* Ignores a bucket that cannot be read, because check_directory has already
 * reported it. */
static void read_stored_state(struct store *store,
                              struct doctor_cluster *cluster)
{
    const struct cluster_member *stored;
    struct cluster *membership;
    struct alarms *alarms;
    size_t count;

    if (alarms_open(store, &alarms, NULL) == 0) {
        cluster->nospace_alarm = alarms_active(alarms, ALARM_NOSPACE);
        cluster->corrupt_alarm = alarms_active(alarms, ALARM_CORRUPT);
        alarms_close(alarms);
    }
    if (cluster_open(store, &membership, NULL) < 0)
        return;
    stored = cluster_members(membership, &count);
    for (size_t i = 0; i < count && i + 1 < DOCTOR_MEMBERS_MAX; i++) {
        struct doctor_member *member =
            doctor_add_member(cluster, stored[i].id, stored[i].name);

        member->learner = stored[i].is_learner;
        doctor_add_urls(member, stored[i].client_urls, stored[i].peer_urls);
    }
    cluster->members_unknown = count == 0;
    cluster_close(membership);
}

/* Adds a pseudo-member for the directory itself. It is marked as a learner, so
 * that it does not count as a voter. */
static void add_directory(const struct place *place,
                          struct doctor_cluster *cluster)
{
    struct doctor_member *self = doctor_add_member(cluster, 0, place->data_dir);
    struct file_system_space data = file_system_space(place->data_dir);
    struct file_system_space wal = file_system_space(place->wal_dir);

    /* A size of 0 means that the file system could not be queried, so its space
     * stays unknown. */
    if (data.size != 0 && wal.size != 0) {
        self->facts[DOCTOR_DATA_FREE] = data.free;
        self->facts[DOCTOR_DATA_DISK] = data.size;
        self->facts[DOCTOR_WAL_FREE] = wal.free;
        self->facts[DOCTOR_WAL_DISK] = wal.size;
        self->facts[DOCTOR_FREE_INODES] =
            fmin(data.free_inodes, wal.free_inodes);
    }
    self->facts[DOCTOR_MEMORY_FS] = file_system_is_memory(place->data_dir) ||
                                    file_system_is_memory(place->wal_dir);
    self->learner = true;
    self->reachable = true;
    self->facts[DOCTOR_NETWORK_FS] = file_system_is_network(place->data_dir) ||
                                     file_system_is_network(place->wal_dir);
    if (place->store != NULL) {
        struct store_size size = store_size(place->store);

        self->facts[DOCTOR_DB_SIZE] = (double)size.total;
        self->facts[DOCTOR_DB_IN_USE] = (double)size.in_use;
    }
}

static bool is_etcd_directory(const char *data_dir)
{
    return file_exists(data_path(data_dir, DATA_ETCD_DB).text);
}

/* "chorad cluster" uses the system's paths or, with --dir DIR, DIR/data and
 * DIR/cluster. */
static bool is_managed_directory(const char *data_dir)
{
    char *dir = file_is_same(data_dir, "/var/lib/chorad")
                    ? mem_strdup(MANAGED_DEFAULT_DIR)
                    : mem_printf("%s/../cluster", data_dir);
    bool managed = managed_file_exists(dir, MANAGED_HOST);

    free(dir);
    return managed;
}

/* ERR_NOTFOUND if etcd has run since the import, as for a directory without a store. */
static int check_current_store(struct check *check,
                               const struct data_dirs *dirs, struct errmsg *msg)
{
    int err;

    if (dirs->data_dir == NULL ||
        !import_is_superseded(dirs->data_dir, dirs->wal_dir))
        return check_directory(check, dirs, msg);
    err = place_name(&check->place, dirs, msg);
    return err < 0 ? err : ERR_NOTFOUND;
}

int doctor_collect_directory(const struct data_dirs *dirs,
                             struct doctor_cluster *cluster, struct errmsg *msg)
{
    struct check check = {.quiet = true};
    int err = check_current_store(&check, dirs, msg);

    cluster->offline = true;
    cluster->members_unknown = true;
    cluster->data_dir = dirs->data_dir != NULL ? dirs->data_dir : "";
    cluster->on_managed_host = is_managed_directory(cluster->data_dir);
    if (err == ERR_BUSY)
        cluster->unverified = doctor_text_of(
            "the directory is in use; run doctor with --endpoints instead");
    else if (err == ERR_NOTFOUND && is_etcd_directory(dirs->data_dir))
        cluster->unverified = doctor_text_of(
            "the directory is etcd's; run doctor with --endpoints instead");
    else if (err == 0 && check.place.store == NULL)
        cluster->unverified = doctor_text_of("the database cannot be opened");
    if (cluster->unverified.text[0] != '\0')
        err = 0;
    if (check.n > 0)
        cluster->damage = doctor_text_of(check.problems[0]);
    if (check.place.store != NULL)
        read_stored_state(check.place.store, cluster);
    if (err == 0)
        add_directory(&check.place, cluster);
    check_close(&check);
    return err;
}
