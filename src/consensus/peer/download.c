/* Receives a snapshot. The loop collects one batch while a worker writes the
 * previous one, so that a slow disk delays only this connection. */
#include "download.h"
#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/dir_list.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/queue.h"
#include "chorad/base/size.h"
#include "chorad/base/units.h"
#include "chorad/base/writeback.h"
#include "inbound.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* A job writes all bytes that have arrived since the previous one began. Reading pauses
 * at this many, so a busy machine needs few handovers between the loop and a worker. */
#define COLLECTED_MAX ((size_t)3 << 20)

struct download {
    struct peers *peers;
    uint64_t sender;
    const struct download_events *events; /* NULL: cancelled */
    void *arg;

    struct frame_reader head;
    bool has_message;
    struct raft_message message;
    struct snapshot_metrics metrics;
    uint64_t started_ns;
    uint64_t bytes;
    uint64_t needed_bytes; /* of free disk space; set before the first job */

    struct buf filling;
    bool holding;
    bool whole; /* the last byte has arrived */

    /* While a job runs, its thread owns `writing` and the fields after it. */
    struct net_work work;
    bool working;
    bool is_last_job;
    struct buf writing;
    int fd;
    uint64_t written;
    struct writeback writeback;
    char *tmp;  /* the incomplete file, or NULL */
    char *path; /* the complete file, or NULL */
    int err;
    struct errmsg msg;
    uint64_t waited_ns; /* for the writeback */
};

/* ---- the worker's part --------------------------------------------------- */

static int check_space(struct download *d)
{
    uint64_t free_bytes = file_free_bytes(d->fd);

    if (free_bytes >= d->needed_bytes)
        return 0;
    return err_set(&d->msg, ERR_NOSPC,
                   "the snapshot needs %" PRIu64 " bytes, but only %" PRIu64
                   " are free; free some space on the disk of %s",
                   d->needed_bytes, free_bytes, d->peers->snap_dir);
}

static int open_tmp(struct download *d)
{
    int err = file_make_dirs(d->peers->snap_dir, &d->msg);

    if (err < 0)
        return err;
    d->tmp = mem_printf("%s/tmpXXXXXX", d->peers->snap_dir);
    d->fd = mkostemp(d->tmp, O_CLOEXEC);
    if (d->fd < 0) {
        err = err_errno(&d->msg, errno, "create %s", d->tmp);
        free(d->tmp);
        d->tmp = NULL;
        return err;
    }
    return check_space(d);
}

static int write_piece_of_image(struct download *d, struct bytes piece)
{
    int err = file_write_all(d->fd, piece.data, piece.len, &d->msg);
    uint64_t before = clock_mono_ns();

    if (err < 0)
        return err;
    d->written += piece.len;
    err = writeback_advance(&d->writeback, d->fd, d->written, &d->msg);
    d->waited_ns += clock_mono_ns() - before;
    return err;
}

static int write_collected(struct download *d)
{
    const struct buf *all = &d->writing;
    int err = 0;

    for (size_t at = 0; at < all->len && err == 0; at += WRITEBACK_BATCH_MIN)
        err = write_piece_of_image(
            d,
            bytes_of(all->data + at, MIN(all->len - at, WRITEBACK_BATCH_MIN)));
    return err;
}

static int complete_file(struct download *d)
{
    int fd = d->fd;

    d->fd = -1;
    /* NFS writes the file now, and reports an error only once. */
    if (close(fd) != 0)
        return err_errno(&d->msg, errno, "close %s", d->tmp);
    d->path = d->tmp;
    d->tmp = NULL;
    return 0;
}

static void remove_tmp(struct download *d)
{
    if (d->fd >= 0)
        (void)close(d->fd);
    d->fd = -1;
    if (d->tmp != NULL)
        (void)unlink(d->tmp);
    free(d->tmp);
    d->tmp = NULL;
}

static void on_work(struct net_work *work)
{
    struct download *d = container_of(work, struct download, work);
    int err = 0;

    if (d->fd < 0)
        err = open_tmp(d);
    if (err == 0)
        err = write_collected(d);
    if (err == 0 && d->is_last_job)
        err = complete_file(d);
    if (err < 0)
        remove_tmp(d);
    d->err = err;
}

static void on_remove(struct net_work *work)
{
    struct download *d = container_of(work, struct download, work);

    remove_tmp(d);
}

/* ---- the loop's part ----------------------------------------------------- */

static void free_download(struct download *d)
{
    struct peers *peers = d->peers;

    if (d->has_message)
        metric_add(d->metrics.inflight, -1);
    frame_reader_close(&d->head);
    raft_message_close(&d->message);
    buf_close(&d->filling);
    buf_close(&d->writing);
    free(d->path);
    free(d);
    peers->download_count--;
    net_handle_closed(&peers->net);
}

static void log_saved(const struct download *d)
{
    char *size = size_text(d->bytes);
    struct saving_metrics saving = metrics_of_saving();
    double took = (double)(clock_mono_ns() - d->started_ns) / NS_PER_S;

    metric_observe(saving.sync, (double)d->waited_ns / NS_PER_S);
    metric_observe(saving.total, took);
    metric_inc(d->metrics.success);
    metric_observe(d->metrics.seconds, took);
    log_info("received and saved database snapshot",
             LOG_HEX("remote-snapshot-sender-id", d->message.from),
             LOG_U64("incoming-snapshot-index", d->message.snapshot->index),
             LOG_U64("incoming-snapshot-size-bytes", d->bytes),
             LOG_STR("incoming-snapshot-size", size), LOG_STR("path", d->path),
             LOG_NS("download-took", clock_mono_ns() - d->started_ns));
    free(size);
}

static void finish_download(struct download *d)
{
    const struct download_events *events = d->events;

    /* `done` may free `arg`, so no event may follow it. */
    d->events = NULL;
    if (d->err == 0) {
        log_saved(d);
    } else {
        metric_inc(d->metrics.failures);
        log_warn("failed to save incoming database snapshot",
                 LOG_HEX("remote-snapshot-sender-id", d->message.from),
                 LOG_U64("incoming-snapshot-index", d->message.snapshot->index),
                 LOG_STR("error", d->msg.text));
    }
    events->done(d->arg, d->err, d->msg.text, &d->message, d->path);
    free_download(d);
}

static void on_worked(struct net_work *work);

static void queue_job(struct download *d, void (*job)(struct net_work *work))
{
    d->working = true;
    d->work = (struct net_work){.run = job, .done = on_worked};
    net_work_start(&d->peers->net, &d->work);
}

/* Frees the download. A worker first closes and removes its file, which is slow
 * for a large one. */
static void discard_download(struct download *d)
{
    if (d->tmp != NULL)
        queue_job(d, on_remove);
    else
        free_download(d);
}

static void write_more(struct download *d);

static void on_worked(struct net_work *work)
{
    struct download *d = container_of(work, struct download, work);

    d->working = false;
    /* The download was canceled during the job, so even a complete file is
     * removed. */
    if (d->events == NULL) {
        if (d->path != NULL) {
            d->tmp = d->path;
            d->path = NULL;
        }
        discard_download(d);
        return;
    }
    if (d->err < 0 || d->is_last_job) {
        finish_download(d);
        return;
    }
    write_more(d);
}

/* Passes a full batch, or the last one, to a worker, and resumes reading if it
 * was paused. */
static void write_more(struct download *d)
{
    struct buf empty = d->writing;

    /* One job at a time keeps the bytes in order. */
    if (d->working || (!d->whole && d->filling.len < WRITEBACK_BATCH_MIN))
        return;
    empty.len = 0;
    d->writing = d->filling;
    d->filling = empty;
    d->is_last_job = d->whole;
    queue_job(d, on_work);
    if (d->holding) {
        d->holding = false;
        d->events->hold(d->arg, false);
    }
}

static int on_snapshot_message(void *arg, const struct raft_message *message)
{
    struct download *d = arg;

    d->message = raft_message_copy(message);
    d->has_message = true;
    /* Stops the frame reader, because the remaining bytes are the image. */
    return ERR_CANCELED;
}

static unsigned check_message(struct download *d, const char **text)
{
    struct peers *peers = d->peers;
    const struct raft_message *m = &d->message;
    bool known = peers_find_member(peers, m->from) != NULL;
    uint64_t sender = d->sender != RAFT_NONE ? d->sender : m->from;
    uint64_t index = m->snapshot != NULL ? m->snapshot->index : 0;
    const char *why;

    metrics_of_receiving(&d->metrics, known ? m->from : RAFT_NONE);
    metric_add(d->metrics.inflight, 1);
    *text = NULL;
    if (m->type != RAFT_MSG_SNAP || index == 0) {
        *text = "wrong raft message type";
        return 400;
    }
    /* The texts are those of etcd's EtcdServer.Process. A message for another
     * member gets 500, because etcd treats a 403 as its own removal. */
    if (peers->config.is_removed(peers->config.arg, m->from)) {
        *text = INBOUND_FROM_REMOVED;
        return 403;
    }
    if (m->to != peers->self.member_id) {
        *text = "cannot process message to mismatch member";
        return 500;
    }
    /* The message is validated now, so that gigabytes are not received for a
     * snapshot that Raft would refuse. */
    why = peers_wrong_sender(peers, sender, m);
    if (why == NULL && peers->config.snapshot_announced != NULL)
        why = peers->config.snapshot_announced(peers->config.arg, m);
    if (why != NULL) {
        peers_refused(peers, why, sender, m, "");
        *text = "invalid Raft message";
        return 400;
    }
    if (peers->config.snapshot_space != NULL)
        d->needed_bytes = peers->config.snapshot_space(peers->config.arg, m);
    log_info("receiving database snapshot",
             LOG_HEX("remote-snapshot-sender-id", m->from),
             LOG_U64("incoming-snapshot-index", index));
    return 0;
}

static unsigned take_snapshot_head(struct download *d, struct bytes *in,
                                   const char **text)
{
    size_t used;
    int err = frame_read(&d->head, *in, &used, on_snapshot_message, d);

    /* The bytes after the message belong to the image. */
    *in = bytes_of(in->data + used, in->len - used);
    if (err < 0 && !d->has_message) {
        peers_refused(d->peers, "no-message", d->sender, NULL,
                      "in a snapshot request");
        *text = "failed to decode raft message";
        return 400;
    }
    return d->has_message ? check_message(d, text) : 0;
}

unsigned download_take(struct download *d, struct bytes in, const char **text)
{
    if (!d->has_message) {
        unsigned status = take_snapshot_head(d, &in, text);
        if (status != 0 || !d->has_message)
            return status;
    }
    buf_append(&d->filling, in.data, in.len);
    d->bytes += in.len;
    if (d->peers->config.snapshot_progress != NULL)
        d->peers->config.snapshot_progress(d->peers->config.arg, d->bytes);
    write_more(d);
    /* The disk is slower than the network. Pausing the reads lets TCP flow
     * control slow the sender. */
    if (d->working && d->filling.len >= COLLECTED_MAX && !d->holding) {
        d->holding = true;
        d->events->hold(d->arg, true);
    }
    return 0;
}

unsigned download_finish(struct download *d, const char **text)
{
    if (!d->has_message) {
        *text = "failed to decode raft message (unexpected EOF)";
        return 400;
    }
    d->whole = true;
    write_more(d);
    return 0;
}

struct download *download_start(struct peers *peers, uint64_t sender,
                                const struct download_events *events, void *arg)
{
    struct download *d = mem_zalloc(sizeof(*d));

    d->peers = peers;
    d->sender = sender;
    d->events = events;
    d->arg = arg;
    d->fd = -1;
    d->writeback.skipped = peers->config.cached_image_bytes;
    d->started_ns = clock_mono_ns();
    frame_reader_init(&d->head, FRAME_MESSAGE, 0, 0);
    /* This limits only the message, which is held in memory. The image is
     * streamed to disk. */
    d->head.max = FRAME_SNAPSHOT_MAX;
    peers->download_count++;
    net_handle_opened(&peers->net);
    return d;
}

void download_cancel(struct download *d)
{
    d->events = NULL;
    if (d->has_message && d->metrics.failures != NULL)
        metric_inc(d->metrics.failures);
    if (!d->working)
        discard_download(d);
}

void downloads_clean(const char *dir)
{
    struct dir_list list;
    struct errmsg msg;

    if (dir_list_read_if_exists(&list, dir, &msg) < 0)
        log_warn("failed to look for temporary snapshot files",
                 LOG_STR("error", msg.text));
    /* No download is in progress at startup. The node renames each image that
     * it keeps, so the tmp* files are leftovers. */
    for (size_t i = 0; i < list.count; i++) {
        if (strncmp(list.entries[i].name, "tmp", 3) != 0)
            continue;
        char *path = mem_printf("%s/%s", dir, list.entries[i].name);
        if (file_remove_tree(path, &msg) < 0)
            log_warn("failed to remove a temporary snapshot file",
                     LOG_STR("path", path), LOG_STR("error", msg.text));
        free(path);
    }
    dir_list_close(&list);
}
