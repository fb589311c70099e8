/* Changes the identity file for a startup or a repair that has not loaded it. */
#include "internal.h"

#include "chorad/base/file.h"
#include "chorad/data_dir.h"

int standing_drop_identity(const char *dir, struct errmsg *msg)
{
    struct data_path path = data_path(dir, DATA_NAME_IDENTITY);

    return file_exists(path.text) ? file_remove_durably(path.text, msg) : 0;
}

int standing_mark_wal_lost(const char *wal_dir, uint64_t member_id,
                           struct errmsg *msg)
{
    struct identity identity;
    int err = identity_read_file(wal_dir, member_id, &identity, msg);

    identity.wal_lost = true;
    return err < 0 ? err : identity_write_file(wal_dir, &identity, msg);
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
