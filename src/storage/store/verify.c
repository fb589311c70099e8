/* Verifies the store file without LMDB, which does not validate pages. One pass
 * checks the structure of the pages and, if requested, the records' CRCs. */
#include "verify.h"

#include "chorad/base/be.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* ---- records ---- */

int verify_report(struct verify *v)
{
    const struct store_verify *c = v->config;

    return c->progress != NULL
               ? c->progress(c->arg, v->done, v->meta.last_page + 1)
               : 0;
}

/* Formats a key for a message; a key of the key bucket is shown as a revision.
 * The caller frees the result. */
static char *key_text(enum store_bucket bucket, struct bytes key)
{
    struct buf out = {0};

    if (bucket == STORE_KEY && key.len >= 17)
        buf_printf(&out, "revision {%" PRIu64 " %" PRIu64 "}",
                   be_get_u64(key.data), be_get_u64(key.data + 9));
    else
        for (size_t i = 0; i < key.len && i < 40; i++)
            buf_printf(&out,
                       key.data[i] > ' ' && key.data[i] < 0x7f ? "%c"
                                                               : "\\x%02x",
                       key.data[i]);
    buf_append(&out, "", 1);
    return (char *)out.data;
}

/* The `damaged` callback can let the verification continue after a damaged
 * record. */
static int check_checksum(struct verify_tree *t, uint64_t page,
                          struct bytes key, struct bytes data)
{
    struct verify *v = t->v;
    struct bytes value;
    char *text;

    if (!v->config->records || store_record_check(t->bucket, key, data, &value))
        return 0;
    text = key_text(t->bucket, key);
    verify_blame(v,
                 "bucket %s, %s (page %" PRIu64 "): record checksum mismatch",
                 t->name, text, page);
    free(text);
    return v->config->damaged != NULL
               ? v->config->damaged(v->config->arg, v->msg->text)
               : ERR_CORRUPT;
}

static int check_bucket_node(struct verify_tree *t, uint64_t page,
                             struct bytes key, struct bytes data,
                             uint16_t flags)
{
    if (flags & NODE_DATABASE)
        return verify_damaged(
            t->v, "page %" PRIu64 ": unexpected nested database in bucket %s",
            page, t->name);
    return check_checksum(t, page, key, data);
}

/* ---- the directory of buckets ---- */

static enum store_bucket bucket_named(struct bytes name)
{
    int b = 0;

    while (b < STORE_BUCKETS &&
           bytes_cmp(name, bytes_of(store_bucket_name(b),
                                    strlen(store_bucket_name(b)))) != 0)
        b++;
    return (enum store_bucket)b;
}

/* Verifies the bucket that a node of LMDB's main database describes. The other
 * nodes hold the high-water mark and the stamps (env.c), and are skipped. */
static int visit_main(struct verify_tree *t, uint64_t page, struct bytes key,
                      struct bytes data, uint16_t flags)
{
    struct verify_tree bucket = {.v = t->v, .node = check_bucket_node};
    struct lmdb_db db;

    if ((flags & NODE_DATABASE) == 0)
        return 0;
    bucket.bucket = bucket_named(key);
    if (data.len != DB_BYTES || bucket.bucket == STORE_BUCKETS)
        return verify_damaged(t->v, "page %" PRIu64 ": invalid bucket entry",
                              page);
    t->v->buckets++;
    bucket.name = store_bucket_name(bucket.bucket);
    bucket.no_leaves = t->v->config->later && bucket.bucket == STORE_KEY;
    db = verify_read_db(data.data);
    if (db.flags != 0)
        return verify_damaged(t->v, "bucket %s has invalid flags %#x",
                              bucket.name, db.flags);
    return verify_tree(&bucket, &db);
}

/* ---- free pages ---- */

static int visit_free(struct verify_tree *t, uint64_t page, struct bytes key,
                      struct bytes data, uint16_t flags)
{
    struct verify *v = t->v;
    uint64_t count = data.len >= 8 ? le_get_u64(data.data) : 0;
    uint64_t last = UINT64_MAX;

    /* The key is the ID of the transaction that freed the pages. In a
     * consistent file it cannot exceed the ID in the meta page. A higher one
     * can appear in a file that was copied while LMDB was committing. */
    if (flags & NODE_DATABASE || key.len != 8 || data.len % 8 != 0 ||
        count >= data.len / 8 || le_get_u64(key.data) > v->meta.txn)
        return verify_damaged(v, "page %" PRIu64 ": invalid freelist entry",
                              page);
    for (uint64_t i = 0; i < count; i++) {
        uint64_t free_page = le_get_u64(data.data + 8 + i * 8);
        int err;

        if (free_page >= last)
            return verify_damaged(
                v, "page %" PRIu64 ": the freelist is out of order", page);
        last = free_page;
        err = verify_mark(v, free_page, "free pages");
        if (err < 0)
            return err;
    }
    return 0;
}

/* ---- the file ---- */

int verify_trees(struct verify *v)
{
    struct verify_tree main = {
        .v = v, .name = "buckets", .bucket = STORE_BUCKETS, .node = visit_main};
    struct verify_tree free_pages = {.v = v,
                                     .name = "free pages",
                                     .bucket = STORE_BUCKETS,
                                     .numbers = true,
                                     .node = visit_free};
    uint64_t bytes = v->meta.last_page / 8 + 1;
    int err;

    v->seen = mem_try_zalloc((size_t)bytes);
    if (v->seen == NULL)
        return err_set(v->msg, ERR_NOMEM,
                       "%s: cannot allocate %" PRIu64 " bytes", v->path, bytes);
    v->buckets = 0;
    err = verify_tree(&main, &v->meta.main);
    /* If the main database's root page holds another tree's leaf, no bucket is
     * found, and the file would pass for an empty store. */
    if (err == 0 && v->meta.main.entries > 0 && v->buckets == 0)
        err = verify_damaged(v, "page %" PRIu64 ": not the list of buckets",
                             v->meta.main.root);
    if (err == 0)
        err = verify_tree(&free_pages, &v->meta.free);
    free(v->seen);
    return err == 0 ? verify_report(v) : err;
}

/* Returns true if the older meta page no longer describes valid trees, which
 * shows that the file was copied during commits. A crash cannot cause this:
 * LMDB reuses the pages of those trees only after it has replaced that meta
 * page. */
static bool is_older_state_overwritten(const struct verify *newer)
{
    struct errmsg unread;
    struct verify v = *newer;

    v.meta = newer->older;
    v.config = &(struct store_verify){.later = true};
    v.msg = &unread;
    return v.meta.last_page > newer->meta.last_page ||
           verify_trees(&v) == ERR_CORRUPT;
}

static int verify_fd(struct verify *v, int fd)
{
    struct stat st;
    void *map;
    int err;

    if (fstat(fd, &st) != 0)
        return err_errno(v->msg, errno, "%s", v->path);
    v->size = (uint64_t)st.st_size;
    if (v->size == 0)
        return 0; /* store_open treats an empty file as a new store */
    /* The store is not in use, so nothing truncates the file while it is
     * mapped. */
    map = mmap(NULL, (size_t)v->size, PROT_READ, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED)
        return err_errno(v->msg, errno, "%s: mmap", v->path);
    v->map = map;
    /* If the key bucket's leaves are skipped, disable readahead. Branch pages
     * are far apart, so it would load only leaves. */
    if (v->config->later)
        (void)madvise(map, (size_t)v->size, MADV_RANDOM);
    err = verify_metas(v);
    if (err == 0)
        err = verify_trees(v);
    if (err == 0 && v->config->spans_commits != NULL)
        *v->config->spans_commits = is_older_state_overwritten(v);
    (void)munmap(map, (size_t)v->size);
    return err;
}

int store_verify(const char *dir, const struct store_verify *config,
                 struct errmsg *msg)
{
    struct errmsg unread;
    char *path = mem_printf("%s/" STORE_FILE, dir);
    struct verify v = {
        .config = config,
        .msg = msg != NULL ? msg : &unread,
        .path = config->name != NULL ? config->name : path,
    };
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int err;

    if (fd < 0) {
        err = err_errno(v.msg, errno, "%s", path);
    } else {
        err = verify_fd(&v, fd);
        (void)close(fd);
    }
    free(path);
    return err;
}
