/* Sends snapshots to members that need entries which are no longer in the log.
 *
 *   loop                    thread                         transport
 *   SNAP message  --------> flush, read transaction
 *   send_begun <----------- index, term, configuration
 *   message and the pipe's read end -------------------->  starts sending
 *                           image --------- pipe -------->
 *   send_ended <----------- exits
 *   snapshotter_sent <-----------------------------------  has finished
 *
 * Raft's message names an older log position. The message that is sent has the
 * image's index, term and configuration instead. The image is never held in
 * memory as a whole: a slow recipient throttles the thread. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/pacing.h"
#include "chorad/base/units.h"
#include "chorad/snapshot.h"
#include "node/health/report.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The entries that follow a snapshot stay in memory for this long after the
 * send, because the recipient needs them next (source: etcd's
 * releaseDelayAfterSnapshot). */
#define HOLD_NS (30 * NS_PER_S)

struct snapshot_send {
    struct snapshotter *snapshotter;
    struct snapshot_send *next;
    uint64_t to;
    struct raft_message message; /* passed to the transport with the pipe */
    struct engine_thread thread;
    bool with_peers; /* the transport has the pipe's read end */
    /* Set by each request, and cleared when the transport takes the pipe or
     * succeeds. If it is still set, free_if_over reports a failure: Raft sends
     * a member no entries while it waits for a snapshot's result. */
    bool owed;
    bool for_repair;
    bool succeeded; /* the recipient has the image, and the log is still held */
    /* The log is no longer held for this send. That cancels the send, unless it
     * is for a repair. */
    atomic_bool abandoned;

    /* Handed from the thread to the loop. */
    struct loop_task begin;
    struct raft_snapshot *snapshot;
    uint64_t image_bytes;

    int pipe[2]; /* the loop owns the read end, the thread the write end */
    atomic_bool complete;
};

/* ---- the thread ---- */

/* The image is produced page by page, but written in pieces, because each write can
 * cost an event-loop iteration on this member and on the recipient. */
#define PIECE_BYTES ((size_t)128 << 10)
/* On a busy machine, the thread may wait long for a CPU whenever the pipe was
 * full. This is the largest capacity that Linux grants by default. */
#define PIPE_BYTES (1 << 20)
#define PIPE_POLL_MS 100

struct image {
    struct snapshot_send *send;
    struct store_reader *reader;
    struct store_long_read read;
    struct buf piece;
    uint64_t since_ns; /* see pacing_pause */
    struct errmsg *msg;
};

/* Passes the image's index, term and configuration to the loop. They come from
 * the same read transaction as the image. */
static int on_image_begin(void *arg, const struct snapshot_info *info)
{
    struct image *image = arg;
    struct snapshot_send *s = image->send;
    struct cluster *cluster;
    int err = cluster_view(image->reader, &cluster, image->msg);

    if (err < 0)
        return err;
    s->snapshot = cluster_snapshot(cluster, info->index, info->term);
    s->image_bytes = info->bytes;
    cluster_close(cluster);
    engine_run(s->snapshotter->engine, &s->begin);
    return 0;
}

static int check_image(void *arg, const struct snapshot_progress *progress)
{
    const struct image *image = arg;
    const struct snapshot_send *s = image->send;

    (void)progress;
    if (atomic_load(&s->abandoned) && !s->for_repair)
        return err_set(image->msg, ERR_CANCELED,
                       "the entries that follow it are no longer in memory");
    return store_check_long_read(s->snapshotter->domain->store, &image->read,
                                 image->msg);
}

/* The pipe is non-blocking, so that check_image also runs while the recipient
 * reads nothing. */
static int write_piece(struct image *image)
{
    struct pollfd out = {.fd = image->send->pipe[1], .events = POLLOUT};
    size_t done = 0;
    int err = 0;

    while (err == 0 && done < image->piece.len) {
        ssize_t n =
            write(out.fd, image->piece.data + done, image->piece.len - done);

        if (n < 0 && errno != EAGAIN)
            return err_errno(image->msg, errno, "sending the snapshot");
        if (n < 0)
            (void)poll(&out, 1, PIPE_POLL_MS);
        else
            done += (size_t)n;
        err = check_image(image, NULL);
    }
    return err;
}

static int pipe_piece(struct image *image)
{
    uint64_t began_ns;
    int err;

    pacing_pause(&image->since_ns);
    began_ns = clock_mono_ns();
    err = write_piece(image);
    image->piece.len = 0;
    /* Time spent waiting for the recipient does not count as work for
     * pacing. */
    image->since_ns += clock_mono_ns() - began_ns;
    return err;
}

static int on_image_write(void *arg, struct bytes bytes)
{
    struct image *image = arg;

    buf_append(&image->piece, bytes.data, bytes.len);
    return image->piece.len >= PIECE_BYTES ? pipe_piece(image) : 0;
}

static int read_for_image(struct image *image)
{
    struct snapshot_sink sink = {.begin = on_image_begin,
                                 .write = on_image_write,
                                 .progress = check_image,
                                 .arg = image};
    int err = store_read_begin(image->reader);

    if (err < 0)
        return err_set(image->msg, err, "reading the store: %s", err_text(err));
    err = snapshot_write(image->reader, &sink, image->msg);
    store_read_end(image->reader);
    if (err == 0)
        err = pipe_piece(image);
    buf_close(&image->piece);
    return err;
}

static int make_image(struct snapshot_send *s, struct errmsg *msg)
{
    struct image image = {.send = s, .msg = msg};
    int err = store_flush_wait(s->snapshotter->domain->store);

    if (err == 0)
        err = store_reader_open(s->snapshotter->domain->store, &image.reader);
    if (err < 0)
        return err_set(msg, err, "reading the store: %s", err_text(err));
    image.read =
        store_long_read_limits(s->snapshotter->domain->store, HOLD_MIN_BYTES);
    err = read_for_image(&image);
    store_reader_close(image.reader);
    return err;
}

/* Returns an error only if the pipe cannot be created. Later failures are
 * logged here. */
static int send_thread(struct engine_thread *thread, struct errmsg *msg)
{
    struct snapshot_send *s =
        container_of(thread, struct snapshot_send, thread);

    /* The cluster lacks a member until the image has arrived. A low priority would also
     * yield to other programs, so it is used only if there are writes to protect. */
    if (pacing_wal_is_busy(clock_mono_ns()))
        pacing_mark_background();
    if (pipe2(s->pipe, O_CLOEXEC | O_NONBLOCK) != 0)
        return err_errno(msg, errno, "create a pipe");
    /* A pipe that keeps its default capacity is only slower. */
    (void)fcntl(s->pipe[1], F_SETPIPE_SZ, PIPE_BYTES);
    if (make_image(s, msg) < 0)
        log_warn("failed to create a snapshot for a member",
                 LOG_HEX("to", s->to), LOG_STR("error", msg->text));
    else
        atomic_store(&s->complete, true);
    CHECK(close(s->pipe[1]) == 0);
    return 0;
}

/* ---- the loop ---- */

static void unlink_send(struct snapshot_send *s)
{
    struct snapshot_send **at = &s->snapshotter->sends;

    while (*at != s)
        at = &(*at)->next;
    *at = s->next;
}

/* Frees the send once both the thread and the transport have finished with
 * it. */
static void free_if_over(struct snapshot_send *s)
{
    struct raft *raft = engine_raft(s->snapshotter->engine);

    if (s->thread.running || s->with_peers)
        return;
    if (s->owed && raft != NULL)
        raft_report_snapshot(raft, s->to, false);
    if (!s->for_repair)
        snapshotter_note_result(s->snapshotter, s->to, s->succeeded);
    unlink_send(s);
    raft_message_close(&s->message);
    raft_snapshot_unref(s->snapshot);
    free(s);
}

static void close_pipe_end(struct snapshot_send *s)
{
    if (s->pipe[0] >= 0)
        CHECK(close(s->pipe[0]) == 0);
    s->pipe[0] = -1;
}

static void send_begun(struct loop_task *task)
{
    struct snapshot_send *s = container_of(task, struct snapshot_send, begin);
    struct snapshotter *snapshotter = s->snapshotter;

    if (engine_ends(snapshotter->engine) ||
        snapshotter->members->remote.peers == NULL ||
        (!engine_is_leader(snapshotter->engine) && !s->for_repair)) {
        /* Closing the read end fails the thread's writes. Otherwise the thread
         * would wait forever for a reader. */
        close_pipe_end(s);
        return;
    }
    raft_snapshot_unref(s->message.snapshot);
    s->message.snapshot = s->snapshot;
    s->snapshot = NULL;
    health_report_encode(&(struct health_report){.image_bytes = s->image_bytes},
                         &s->message);
    if (s->for_repair)
        s->message.log_term = engine_term(snapshotter->engine);
    s->with_peers = true;
    s->owed = false;
    peers_send_snapshot(snapshotter->members->remote.peers, &s->message,
                        s->pipe[0], &s->complete);
    s->pipe[0] = -1;
}

static void send_ended(struct engine_thread *thread)
{
    struct snapshot_send *s =
        container_of(thread, struct snapshot_send, thread);

    if (thread->err < 0)
        log_warn("failed to start sending a snapshot to a member",
                 LOG_HEX("to", s->to), LOG_STR("error", thread->msg.text));
    if (!atomic_load(&s->complete))
        atomic_store(&s->abandoned, true);
    close_pipe_end(s);
    free_if_over(s);
}

static struct snapshot_send *find_send(const struct snapshotter *snapshotter,
                                       uint64_t to)
{
    struct snapshot_send *s = snapshotter->sends;

    while (s != NULL && s->to != to)
        s = s->next;
    return s;
}

void snapshotter_send(struct snapshotter *snapshotter,
                      struct raft_message *message)
{
    struct snapshot_send *s = find_send(snapshotter, message->to);

    /* A member is sent one snapshot at a time. Raft repeats this request after
     * it has been reported as failed. */
    if (s != NULL)
        s->owed = true;
    if (s != NULL || engine_is_stopping(snapshotter->engine) ||
        (!snapshotter_is_for_repair(message) &&
         snapshotter_postpone_send(snapshotter, message->to))) {
        raft_message_close(message);
        return;
    }
    s = mem_zalloc(sizeof(*s));
    s->snapshotter = snapshotter;
    s->owed = true;
    s->to = message->to;
    s->for_repair = snapshotter_is_for_repair(message);
    s->message = *message;
    s->next = snapshotter->sends;
    snapshotter->sends = s;
    *message = (struct raft_message){0};
    s->pipe[0] = -1;
    s->begin.run = send_begun;
    s->thread = (struct engine_thread){
        .name = "snapshot", .run = send_thread, .done = send_ended};
    engine_start_thread(snapshotter->engine, &s->thread);
}

void snapshotter_send_for_repair(struct snapshotter *snapshotter, uint64_t to)
{
    struct raft_message message = {.type = RAFT_MSG_SNAP,
                                   .from = snapshotter->domain->member_id,
                                   .to = to};

    snapshotter_send(snapshotter, &message);
}

bool snapshotter_is_sending(const struct snapshotter *snapshotter, uint64_t to)
{
    return find_send(snapshotter, to) != NULL;
}

void snapshotter_sent(struct snapshotter *snapshotter, uint64_t id, bool ok)
{
    struct snapshot_send *s = snapshotter->sends;

    while (s != NULL && !(s->with_peers && s->to == id))
        s = s->next;
    if (s == NULL)
        return;
    s->succeeded = ok && !atomic_load(&s->abandoned);
    if (s->succeeded) {
        snapshotter->hold_until_ns = clock_mono_ns() + HOLD_NS;
        snapshotter->recipient = id;
    }
    if (ok)
        s->owed = false;
    s->with_peers = false;
    free_if_over(s);
}

void snapshotter_forget_sends(struct snapshotter *snapshotter)
{
    struct snapshot_send *next;

    for (struct snapshot_send *s = snapshotter->sends; s != NULL; s = next) {
        next = s->next;
        s->with_peers = false;
        free_if_over(s);
    }
}

bool snapshotter_sends_need_log(const struct snapshotter *snapshotter)
{
    for (struct snapshot_send *s = snapshotter->sends; s != NULL; s = s->next)
        if (!atomic_load(&s->abandoned))
            return true;
    return false;
}

void snapshotter_abandon_sends(struct snapshotter *snapshotter)
{
    for (struct snapshot_send *s = snapshotter->sends; s != NULL; s = s->next)
        atomic_store(&s->abandoned, true);
}
