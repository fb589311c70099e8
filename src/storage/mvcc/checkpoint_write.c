/* Writes a checkpoint. It walks the index in chunks while other threads read and
 * change it.
 *
 * What is written all the same is the index at one revision. Of each key only
 * the revisions up to that are taken, and only a compaction could take one of
 * those away meanwhile: none begins before the walk has ended. */
#include "checkpoint.h"
#include "pin.h"

#include "chorad/base/be.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/pacing.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* What is looked at under one hold of the lock, for which the loop waits. */
#define CHUNK_KEYS 256
#define CHUNK_REVS 1024
#define BLOCK_BYTES ((size_t)256 << 10)
#define KEYS_BEGIN (CHECKPOINT_BLOCK_LEN + 1) /* behind their kind */
/* So much of the disk stays free: a full one ends the log, and the member. */
#define KEEP_FREE ((uint64_t)256 << 20)

struct writing {
    struct mvcc *mvcc;
    struct checkpoint_pace pace;
    struct errmsg *msg;
    int fd;
    uint64_t stamp;
    uint64_t generation; /* of the store */
    uint64_t records;    /* of counters */
    uint64_t blocks;
    uint64_t at; /* bytes */
    struct checkpoint_head head;
    struct checkpoint_end end;
    struct buf out;    /* a block */
    struct buf resume; /* the key at which the walk is */
    bool resumed;      /* it is at one */
    struct buf last;   /* the newest key that was written */
    uint32_t done;     /* how many of its revisions are */
    uint32_t count;    /* of how many */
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

/* What is written goes to the disk at once, and out of the page cache: it would
 * drive from there what readers need, and is read at a start only. */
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
    if (err == 0)
        err = file_push(w->fd, w->at, w->out.len, w->msg);
    if (err < 0)
        return err;
    (void)posix_fadvise(w->fd, (off_t)w->at, (off_t)w->out.len,
                        POSIX_FADV_DONTNEED);
    w->at += w->out.len;
    return 0;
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

/* More revisions of the key at which the walk is, as far as the chunk goes. */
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

/* A key that has changed since has its lease in a record that a start reads. */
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

/* A piece of the index, with the lock held. False at its end. */
static bool put_keys(struct writing *w)
{
    const struct index *index = &w->mvcc->index;
    struct bytes last = bytes_of(w->last.data, w->last.len);
    struct index_cursor cursor;
    uint32_t left = CHUNK_REVS;
    const struct item *item;
    struct item room;

    /* In the middle of a key, which is there: none of its revisions goes. */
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

/* In between others have the processor, the disk and the lock. A compaction
 * waits for the end: one beyond this revision for nothing, as no start would take
 * the file after it, and others shall not wait for rests. */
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
        /* Of another store's index nothing is to be had. */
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

/* ---- the whole ---- */

static int write_file(struct writing *w, const char *path)
{
    int err;

    w->fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (w->fd < 0)
        return err_errno(w->msg, errno, "%s", path);
    err = write_all(w);
    if (err == 0 && fdatasync(w->fd) != 0)
        err = err_errno(w->msg, errno, "%s: sync", path);
    if (close(w->fd) != 0 && err == 0)
        err = err_errno(w->msg, errno, "%s", path);
    return err;
}

/* The store is told first, with the stamp of the one in place beside the new
 * one's: killed in between, either is known. What is in place may be of a store
 * that was here before, though, and must not be taken for this one's. */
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
    /* Should the old name come back after a power failure, it still counts. */
    return file_sync_dir(c->dir, w->msg);
}

static int write_index(struct writing *w, const char *path)
{
    struct mvcc *mvcc = w->mvcc;
    struct mvcc_pin held;
    int err;

    pin_add_strict(mvcc, &held);
    /* With the lock, under which both are swapped. */
    pthread_rwlock_rdlock(&mvcc->lock);
    w->generation = store_generation(mvcc->store);
    w->records = atomic_load(&mvcc->counters.records);
    w->head = (struct checkpoint_head){mvcc_revision(mvcc), held.rev};
    pthread_rwlock_unlock(&mvcc->lock);
    /* One that is at work takes revisions away until it has ended. */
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
        .stamp = random_u64() | 1, /* 0 stands for none */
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
