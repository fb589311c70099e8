/* Creates LMDB files in the format that verify.h describes, and checks that LMDB keeps
 * to it. With any other format a member would reject its own data at its first restart. */
#include "verify.h"

#include "chorad/base/be.h"
#include "chorad/base/file.h"
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

/* LMDB's branch mdb.master3, which has a newer file format, reports version
 * 0.9.90. */
#define FIRST_UNKNOWN_VERSION MDB_VERINT(0, 9, 90)
/* Earlier versions can fail to split a page above 4 KiB (ITS#9806). */
#define FIRST_LARGE_PAGE_VERSION MDB_VERINT(0, 9, 30)
#define SMALL_PAGE_BYTES 4096u
#define LARGEST_PAGE_BYTES 32768u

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

uint32_t store_safe_page_bytes(void)
{
    int major;
    int minor;
    int patch;

    (void)mdb_version(&major, &minor, &patch);
    return MDB_VERINT(major, minor, patch) < FIRST_LARGE_PAGE_VERSION
               ? SMALL_PAGE_BYTES
               : LARGEST_PAGE_BYTES;
}

uint32_t store_default_page_bytes(void)
{
    uint32_t host = (uint32_t)sysconf(_SC_PAGESIZE);

    return host < store_safe_page_bytes() ? host : store_safe_page_bytes();
}

/* The caller must have zeroed `page`. */
static void encode_empty_meta(uint8_t *page, uint64_t number,
                              uint32_t page_bytes)
{
    uint8_t *meta = page + PAGE_HEAD;
    uint8_t *free_db = meta + 24;
    uint8_t *main_db = free_db + DB_BYTES;

    le_put_u64(page, number);
    page[10] = PAGE_META;
    le_put_u32(meta, META_MAGIC);
    le_put_u32(meta + 4, META_VERSION);
    le_put_u64(meta + 16, 2 * (uint64_t)page_bytes);
    le_put_u32(free_db, page_bytes);
    le_put_u32(free_db + 4, MDB_INTEGERKEY | MDB_NOSUBDIR);
    le_put_u64(free_db + 40, NO_ROOT);
    le_put_u64(main_db + 40, NO_ROOT);
    le_put_u64(main_db + DB_BYTES, 1);
}

int store_create_lmdb_file(const char *path, uint32_t page_bytes,
                           struct errmsg *msg)
{
    size_t len = 2 * (size_t)page_bytes;
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    uint8_t *pages;
    int err;

    if (fd < 0)
        return err_errno(msg, errno, "%s", path);
    pages = mem_zalloc(len);
    encode_empty_meta(pages, 0, page_bytes);
    encode_empty_meta(pages + page_bytes, 1, page_bytes);
    err = file_write_all(fd, pages, len, msg);
    free(pages);
    (void)close(fd);
    return err < 0 ? err_wrap(msg, err, "%s", path) : 0;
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
