/* Writes the identity file, also for a startup or a repair that has not loaded it. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/data_dir.h"

#include <string.h>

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

int standing_restore_identity(const struct node_config *config,
                              uint64_t member_id, struct errmsg *msg)
{
    struct data_path wal_dir = identity_dir(config);
    struct data_path source;
    struct identity identity;
    int err = identity_locate(config->data_dir, wal_dir.text, member_id,
                              &source, msg);

    if (err < 0 || strcmp(source.text, wal_dir.text) == 0)
        return err;
    log_warn("the identity file in the WAL directory is missing or outdated; "
             "restoring it from the data directory",
             LOG_STR("wal-dir", wal_dir.text), LOG_STR("source", source.text));
    err = identity_read_file(source.text, member_id, &identity, msg);
    return err < 0 ? err : identity_write_file(wal_dir.text, &identity, msg);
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
    identity.saves++;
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
