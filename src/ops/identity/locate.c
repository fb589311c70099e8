/* Finds a WAL's current identity file after its segments were moved without it. */
#include "chorad/identity.h"

#include <inttypes.h>

static bool is_identity_of(const struct identity *identity, uint64_t member)
{
    return identity->n > 0 && identity->entries[0].member == member;
}

/* A missing or damaged copy has no entries. */
static int read_identity_copy(const char *dir, struct identity *copy,
                              struct errmsg *msg)
{
    int err = identity_read_file(dir, 0, copy, msg);

    return err == ERR_IO ? err : 0;
}

int identity_locate(const char *data_dir, const char *wal_dir, uint64_t member,
                    struct data_path *dir, struct errmsg *msg)
{
    struct data_path store_dir = data_path(data_dir, DATA_STORE);
    struct data_path default_dir = data_path(data_dir, DATA_WAL);
    struct identity own;
    struct identity copy;
    int err = identity_read_file(wal_dir, 0, &own, msg);
    bool is_missing = err == ERR_NOTFOUND;

    *dir = data_wal_path(data_dir, wal_dir);
    if (err != ERR_IO)
        err = read_identity_copy(store_dir.text, &copy, msg);
    if (err < 0 || member == 0)
        return err;
    /* Segments that are moved back meet the file that they left behind. */
    if (is_identity_of(&copy, member) &&
        (is_missing ||
         (identity_directory(&own, member) == copy.entries[0].directory &&
          own.saves < copy.saves))) {
        *dir = store_dir;
        return 0;
    }
    if (!is_missing)
        return 0;
    if (copy.n > 0)
        return err_set(
            msg, ERR_INVALID,
            "%s/" DATA_NAME_IDENTITY
            " is missing, and the WAL there is from member %" PRIx64
            ", but the store is from member %" PRIx64
            ": put this member's WAL files there, or correct --wal-dir",
            wal_dir, member, copy.entries[0].member);
    /* A restored or lost store has no copy. */
    err = read_identity_copy(default_dir.text, &copy, msg);
    if (is_identity_of(&copy, member))
        *dir = default_dir;
    return err;
}
