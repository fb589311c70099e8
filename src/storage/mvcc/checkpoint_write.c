/* Writes a checkpoint. It walks the index in chunks while other threads read
 * and change it.
 *
 * The file still shows the index at one revision, because it includes only the
 * revisions up to that one. Only a compaction could remove those, and a strict
 * pin (one that never times out) makes compactions wait until the walk has
 * ended. */
#include "checkpoint.h"
#include "pin.h"

#include "chorad/base/be.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/pacing.h"
#include "chorad/base/writeback.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Limits on the work per chunk, during which the event loop cannot take the
 * lock. */
#define CHUNK_KEYS 256
#define CHUNK_REVS 1024
#define BLOCK_BYTES ((size_t)256 << 10)
#define KEYS_BEGIN (CHECKPOINT_BLOCK_LEN + 1) /* after the kind byte */
/* Disk space that a checkpoint leaves free. A full disk fails the WAL, which
 * stops the member. */
#define KEEP_FREE ((uint64_t)256 << 20)

struct writing {
    struct mvcc *mvcc;
    struct checkpoint_pace pace;
    struct errmsg *msg;
    int fd;
    uint64_t stamp;
    uint64_t generation; /* of the store */
    uint64_t records;    /* counters.records at the start */
    uint64_t blocks;
    uint64_t at; /* the file offset of the next block */
    struct writeback writeback;
    struct checkpoint_head head;
    struct checkpoint_end end;
    struct buf out;    /* the block being filled */
    struct buf resume; /* the last key that the walk has reached */
    bool resumed;      /* `resume` is set */
    struct buf last;   /* the last key that was written */
    uint32_t done;     /* revisions of the current key that are written */
    uint32_t count;    /* revisions of the current key to write in total */
    uint64_t since_ns; /* see pacing_pause */
};

/* ---- the file ---- */

static void begin_block(struct writing *w, enum checkpoint_kind kind)
{
    static const uint8_t room[CHECKPOINT_BLOCK_LEN];
    uint8_t byte = (uint8_t)kind;

    w->out.len = 0;
    buf_append(&w->out, room, sizeof(room));
    if (kind == CHECKPOINT_KEYS)
        buf_append(&w->out, &byte, 1);
}

static int leave_room(const struct writing *w, size_t len)
{
    if (file_free_bytes(w->fd) >= KEEP_FREE + len)
        return 0;
    return err_set(w->msg, ERR_NOSPC,
                   "the disk has less than %u MiB free; free some "
                   "disk space",
                   (unsigned)(KEEP_FREE >> 20));
}

static int end_block(struct writing *w)
{
    size_t len = w->out.len - CHECKPOINT_BLOCK_LEN;
    int err;

    if (len > CHECKPOINT_PAYLOAD_MAX)
        return err_set(w->msg, ERR_TOOBIG, "a key has too many revisions");
    le_put_u32(w->out.data, (uint32_t)len);
    le_put_u32(
        w->out.data + 4,
        checkpoint_crc(w->stamp, w->blocks++,
                       bytes_of(w->out.data + CHECKPOINT_BLOCK_LEN, len)));
    err = leave_room(w, w->out.len);
    if (err == 0)
        err = file_write_all(w->fd, w->out.data, w->out.len, w->msg);
    w->at += w->out.len;
    return err < 0 ? err
                   : writeback_advance(&w->writeback, w->fd, w->at, w->msg);
}

static int write_head(struct writing *w)
{
    uint8_t head[CHECKPOINT_HEAD_LEN];
    int err;

    le_put_u64(head, CHECKPOINT_MAGIC);
    le_put_u64(head + 8, w->stamp);
    err = file_write_all(w->fd, head, sizeof(head), w->msg);
    w->at = sizeof(head);
    if (err < 0)
        return err;
    begin_block(w, CHECKPOINT_HEAD);
    checkpoint_put_head(&w->out, &w->head);
    return end_block(w);
}

/* ---- the walk ---- */

/* Appends more revisions of the current key, at most *left of them. */
static void put_revisions(struct writing *w, const struct item *item,
                          uint32_t *left)
{
    struct item_rev before;
    struct item_rev rev;

    if (w->done > 0)
        item_get(item, w->done - 1, &before);
    for (; w->done<w->count && * left> 0; --*left) {
        item_get(item, w->done, &rev);
        checkpoint_put_rev(&w->out, &rev, w->done > 0 ? &before : NULL);
        before = rev;
        w->done++;
    }
}

/* The lease is omitted for a key that has changed after the checkpoint's
 * revision. Startup takes it from the newer record. */
static void put_key(struct writing *w, const struct item *item)
{
    struct bytes key = bytes_of(w->resume.data, w->resume.len);
    struct bytes last = bytes_of(w->last.data, w->last.len);
    int64_t lease = item->main <= w->head.revision ? item_lease(item) : 0;

    if (w->out.len == KEYS_BEGIN)
        last = bytes_of("", 0);
    checkpoint_put_key(&w->out, last, key, lease, w->count);
    w->end.keys++;
    w->end.revisions += w->count;
    w->last.len = 0;
    buf_append(&w->last, key.data, key.len);
}

/* Encodes one chunk of the index. Needs the lock. Returns false at the end of
 * the index. */
static bool put_keys(struct writing *w)
{
    const struct index *index = &w->mvcc->index;
    struct bytes last = bytes_of(w->last.data, w->last.len);
    struct index_cursor cursor;
    uint32_t left = CHUNK_REVS;
    const struct item *item;
    struct item room;

    /* Finish the key that the last chunk ended in. It is still in the index,
     * because no compaction is running. */
    if (w->done < w->count)
        put_revisions(w, index_find(index, last, &room), &left);
    index_seek(index, bytes_of(w->resume.data, w->resume.len), w->resumed,
               bytes_of(NULL, 0), &cursor);
    for (unsigned n = 0; n < CHUNK_KEYS && left > 0 && w->out.len < BLOCK_BYTES;
         n++) {
        item = index_next(&cursor);
        if (item == NULL)
            return false;
        w->resume.len = 0;
        index_key(&cursor, &w->resume);
        w->resumed = true;
        w->count = item_count(item, w->head.revision);
        w->done = 0;
        if (w->count == 0)
            continue;
        put_key(w, item);
        put_revisions(w, item, &left);
    }
    return true;
}

/* Pauses between blocks, to leave the CPU, the disk and the lock to other
 * threads. A new compaction waits for this checkpoint, so the pauses are then
 * skipped. A compaction past the checkpoint's revision cancels it, because no
 * startup could use the file. */
static int pause_writing(struct writing *w)
{
    int64_t compacted = mvcc_compacted(w->mvcc);

    if ((w->pace.stop != NULL && atomic_load(w->pace.stop)) ||
        compacted > w->head.revision)
        return ERR_CANCELED;
    if (!w->pace.hurry && compacted == w->head.compacted)
        pacing_pause(&w->since_ns);
    return 0;
}

static int write_keys(struct writing *w)
{
    bool more = true;
    int err = 0;

    begin_block(w, CHECKPOINT_KEYS);
    while (err == 0 && more) {
        pthread_rwlock_rdlock(&w->mvcc->lock);
        /* A snapshot has replaced the index, so the walk cannot continue. */
        if (store_generation(w->mvcc->store) != w->generation)
            err = ERR_CANCELED;
        else
            more = put_keys(w);
        pthread_rwlock_unlock(&w->mvcc->lock);
        if (err == 0 && w->done == w->count &&
            (!more || w->out.len >= BLOCK_BYTES)) {
            err = end_block(w);
            begin_block(w, CHECKPOINT_KEYS);
            if (err == 0)
                err = pause_writing(w);
        }
    }
    return err;
}

static int write_all(struct writing *w)
{
    int err = write_head(w);

    if (err == 0)
        err = write_keys(w);
    if (err < 0)
        return err;
    begin_block(w, CHECKPOINT_END);
    checkpoint_put_end(&w->out, &w->end);
    return end_block(w);
}

/* ---- writing a checkpoint ---- */

static int write_file(struct writing *w, const char *path)
{
    int err;

    w->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (w->fd < 0)
        return err_errno(w->msg, errno, "%s", path);
    /* Only startup reads the file. */
    w->writeback.evicts = true;
    err = write_all(w);
    if (err == 0 && fdatasync(w->fd) != 0)
        err = err_errno(w->msg, errno, "%s: sync", path);
    (void)posix_fadvise(w->fd, 0, 0, POSIX_FADV_DONTNEED);
    if (close(w->fd) != 0 && err == 0)
        err = err_errno(w->msg, errno, "%s", path);
    return err;
}

/* Stamps the store, then renames the file into place. The store gets the stamps
 * of both the new and the existing checkpoint, because a crash can leave either
 * file in place. The existing stamp is omitted if a snapshot has replaced the
 * store since, because that checkpoint describes the old contents. */
static int put_in_place(struct writing *w, const char *path)
{
    struct checkpoint *c = &w->mvcc->checkpoint;
    uint64_t stamps[STORE_STAMPS] = {
        w->stamp, c->generation == w->generation ? c->stamp : 0};
    int err = store_stamp(w->mvcc->store, stamps, w->generation, w->msg);

    if (err < 0)
        return err;
    if (rename(path, c->path) != 0)
        return err_errno(w->msg, errno, "rename %s", path);
    c->stamp = w->stamp;
    c->generation = w->generation;
    c->revision = w->head.revision;
    c->compacted = w->head.compacted;
    c->records = w->records;
    return file_sync_dir(c->dir, w->msg);
}

static int write_index(struct writing *w, const char *path)
{
    struct mvcc *mvcc = w->mvcc;
    struct mvcc_pin held;
    int err;

    pin_add_strict(mvcc, &held);
    /* mvcc_swap changes the store's generation and the revision under this
     * lock, so both values describe the same contents. */
    pthread_rwlock_rdlock(&mvcc->lock);
    w->generation = store_generation(mvcc->store);
    w->records = atomic_load(&mvcc->counters.records);
    w->head = (struct checkpoint_head){mvcc_revision(mvcc), held.rev};
    pthread_rwlock_unlock(&mvcc->lock);
    /* A running compaction would remove revisions during the walk. */
    err = atomic_load(&mvcc->finished) == held.rev
              ? write_file(w, path)
              : err_set(w->msg, ERR_BUSY, "a compaction is in progress");
    pin_remove(&held);
    return err;
}

int checkpoint_write(struct mvcc *mvcc, struct checkpoint_pace pace,
                     struct errmsg *msg)
{
    struct errmsg unread;
    struct writing w = {
        .mvcc = mvcc,
        .pace = pace,
        .msg = msg != NULL ? msg : &unread,
        .stamp = random_u64() | 1, /* 0 means no stamp */
    };
    char *path = mem_printf("%s.tmp", mvcc->checkpoint.path);
    int err = write_index(&w, path);

    if (err == 0)
        err = put_in_place(&w, path);
    if (err < 0)
        (void)unlink(path);
    free(path);
    buf_close(&w.out);
    buf_close(&w.resume);
    buf_close(&w.last);
    return err;
}
