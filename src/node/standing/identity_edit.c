/* Writes the identity file, also for a startup or a repair that has not loaded it. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"

static struct data_path identity_dir(const struct node_config *config)
{
    return data_wal_path(config->data_dir, config->wal_dir);
}

/* The member can run without the store's copy, so a failure to write it is ignored. */
int standing_write_identity(const struct node_config *config,
                            const struct identity *identity, struct errmsg *msg)
{
    struct data_path kv_dir = data_path(config->data_dir, DATA_STORE);
    int err = identity_write_file(identity_dir(config).text, identity, msg);

    if (err == 0)
        (void)identity_write_file(kv_dir.text, identity, NULL);
    return err;
}

/* The store's copy comes first, because a file in the default WAL directory may
 * be left from an earlier move. A restored or lost store has no copy. */
int standing_restore_identity(const struct node_config *config,
                              uint64_t member_id, struct errmsg *msg)
{
    static const char *const sources[] = {DATA_STORE, DATA_WAL};
    struct data_path wal_dir = identity_dir(config);
    struct data_path path = data_path(wal_dir.text, DATA_NAME_IDENTITY);
    bool exists;
    int err = file_check_exists(path.text, &exists, msg);

    if (err < 0 || exists)
        return err;
    for (size_t i = 0; i < sizeof(sources) / sizeof(sources[0]); i++) {
        struct data_path dir = data_path(config->data_dir, sources[i]);
        struct identity identity;

        err = identity_read_file(dir.text, member_id, &identity, msg);
        if (err == ERR_NOTFOUND || err == ERR_CORRUPT)
            continue;
        if (err < 0)
            return err;
        log_warn("the WAL directory has no identity file; restoring it from "
                 "the data directory",
                 LOG_STR("path", path.text), LOG_STR("source", dir.text));
        return identity_write_file(wal_dir.text, &identity, msg);
    }
    return 0;
}

int standing_drop_identity(const char *dir, struct errmsg *msg)
{
    struct data_path path = data_path(dir, DATA_NAME_IDENTITY);

    return file_exists(path.text) ? file_remove_durably(path.text, msg) : 0;
}

int standing_mark_wal_lost(const struct node_config *config, uint64_t member_id,
                           struct errmsg *msg)
{
    struct identity identity;
    int err = identity_read_file(identity_dir(config).text, member_id,
                                 &identity, msg);

    identity.wal_lost = true;
    return err < 0 ? err : standing_write_identity(config, &identity, msg);
}

int standing_mark_wal_unchecked(const char *wal_dir, uint64_t member_id,
                                struct errmsg *msg)
{
    struct identity identity;
    int err = identity_read_file(wal_dir, member_id, &identity, msg);

    /* etcd and chorad 0.1 write no identity. */
    if (err == ERR_NOTFOUND || (err == 0 && identity.n < 2))
        return 0;
    identity.wal_unchecked = true;
    return err < 0 ? err : identity_write_file(wal_dir, &identity, msg);
}
