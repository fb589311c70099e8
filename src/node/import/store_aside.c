/* Moves the store aside when etcd's data replaces it; see etcd_files/stale_store.c. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/identity.h"

#include <string.h>

/* Keeps what running peers and the backup know this member by. The rest describes the
 * abandoned trial: the peers' directories may have been replaced since, and a removal or a
 * loss of entries may have been rolled back. */
static int reset_identity(const char *wal_dir, uint64_t member_id,
                          struct errmsg *msg)
{
    struct identity identity;
    int err = identity_read_file(wal_dir, member_id, &identity, msg);

    if (err == ERR_CORRUPT)
        return file_remove_durably(data_path(wal_dir, DATA_NAME_IDENTITY).text,
                                   msg);
    if (err < 0)
        return err == ERR_NOTFOUND ? 0 : err;
    identity.entries[0] = (struct identity_entry){
        member_id, identity_directory(&identity, member_id)};
    identity.n = 1;
    identity.removed = false;
    identity.wal_lost = false;
    identity.wal_unchecked = false;
    return identity_write_file(wal_dir, &identity, msg);
}

int set_store_aside(const struct import_config *config, uint64_t member_id,
                    struct errmsg *msg)
{
    struct data_path kv = data_path(config->data_dir, DATA_STORE);
    struct data_path stale = data_store_beside(kv.text, ".stale");
    struct data_path to = etcd_files_unused_path(
        config->data_dir, stale.text + strlen(config->data_dir) + 1);
    int err = reset_identity(config->wal_dir, member_id, msg);

    if (err == 0)
        err = data_store_move_out(kv.text, to.text, msg);
    if (err == 0)
        log_warn(
            "etcd has run in this directory since the import, so its data "
            "replaces chorad's earlier store",
            LOG_STR("earlier-store", to.text),
            LOG_STR("remedy",
                    "the earlier store has the writes that were rolled back, "
                    "if any; delete it once you have checked the data"));
    return err;
}
