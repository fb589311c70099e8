/* Checks that LMDB writes the file format that verify.h describes. With any other
 * format a member would reject its own data at its first restart. */
#include "verify.h"

#include "chorad/base/file.h"
#include <stdlib.h>

/* The development branch of the next format calls itself 0.9.90. */
#define FIRST_UNKNOWN_VERSION MDB_VERINT(0, 9, 90)

_Static_assert(sizeof(size_t) == 8, "chorad needs a 64-bit host");
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "chorad needs a little-endian host");
_Static_assert(
    MDB_VERSION_FULL < FIRST_UNKNOWN_VERSION,
    "chorad needs LMDB 0.9 (data format 1): it verifies pages itself");

int store_check_lmdb_version(struct errmsg *msg)
{
    int major;
    int minor;
    int patch;

    (void)mdb_version(&major, &minor, &patch);
    if (MDB_VERINT(major, minor, patch) < FIRST_UNKNOWN_VERSION)
        return 0;
    return err_set(msg, ERR_UNSUPPORTED,
                   "LMDB %d.%d.%d is not supported, because its file format "
                   "differs; install LMDB 0.9 (data format 1)",
                   major, minor, patch);
}

int store_check_lmdb_output(const char *dir, struct errmsg *msg)
{
    int err = store_verify(dir, &(struct store_verify){0}, msg);
    char *path;

    if (err != ERR_CORRUPT)
        return err;
    path = mem_printf("%s/" STORE_FILE, dir);
    (void)file_remove_tree(path, NULL);
    free(path);
    return err_wrap(msg, ERR_UNSUPPORTED,
                    "this build of LMDB is not supported, because a new file "
                    "fails verification; install LMDB 0.9 (data format 1)");
}
