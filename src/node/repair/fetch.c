/* Obtains an image from a source while the node is closed (steps 2 and 3 in
 * chorad/repair.h). One request is under way at a time. A source that has accepted is
 * polled until its image has arrived, or until it no longer reports that it is sending. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/file.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include "chorad/data_dir.h"
#include "progress.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define POLL_MS 100
#define CALL_TIMEOUT_MS 2000
/* The repair fails after this many election timeouts without a transfer. It
 * waits that long because the other members may be starting at the same
 * time. */
#define WAIT_ELECTIONS 10
#define TRANSFERS_MAX 6

struct repair {
    struct repair_target target;
    uv_loop_t *loop;
    uv_timer_t timer;
    struct peers *peers;
    struct data_path snap_dir;
    void (*done)(void *arg, int err);
    void *arg;

    struct cluster_list sources;
    size_t turn; /* selects the source and, in later rounds, its next URL */
    struct peers_call call;
    struct buf request;
    bool calling;
    bool accepted; /* by the current source */
    unsigned transfers;
    uint64_t deadline_ns;

    /* While `image` is set, a worker uses the target, `err`, and these fields
     * except `upload`. */
    uv_work_t work;
    char *image;
    struct raft_message message;
    struct peers_request *upload;
    struct errmsg failure;

    bool ended;
    int err;
    struct errmsg msg;
};

static void free_repair(struct repair *repair)
{
    cluster_list_close(&repair->sources);
    buf_close(&repair->request);
    free(repair);
}

static void on_repair_timer_closed(uv_handle_t *handle)
{
    struct repair *repair = handle->data;
    void (*done)(void *arg, int err) = repair->done;
    void *arg = repair->arg;
    int err = repair->err;

    free_repair(repair);
    done(arg, err);
}

/* Runs on a worker, because closing the WAL syncs it and joins its
 * preallocation thread. */
static void close_target(uv_work_t *work)
{
    repair_target_close(&container_of(work, struct repair, work)->target);
}

static void on_target_closed(uv_work_t *work, int status)
{
    struct repair *repair = container_of(work, struct repair, work);

    (void)status;
    uv_close((uv_handle_t *)&repair->timer, on_repair_timer_closed);
}

static void on_repair_peers_closed(void *arg)
{
    struct repair *repair = arg;

    CHECK(uv_queue_work(repair->loop, &repair->work, close_target,
                        on_target_closed) == 0);
}

static void end_repair(struct repair *repair, int err)
{
    if (err < 0)
        repair_log_failure(repair->msg.text);
    CHECK(!repair->ended);
    CHECK(repair->image == NULL);
    repair->ended = true;
    repair->err = err;
    uv_timer_stop(&repair->timer);
    if (repair->calling)
        peers_call_cancel(repair->peers, &repair->call);
    peers_close(repair->peers, on_repair_peers_closed, repair);
}

static void extend_deadline(struct repair *repair)
{
    repair->deadline_ns =
        clock_mono_ns() +
        WAIT_ELECTIONS * repair->target.config->flags.election_ms * NS_PER_MS;
}

/* ---- asking ---- */

static const struct cluster_member *current_source(const struct repair *repair)
{
    return &repair->sources.members[repair->turn % repair->sources.n];
}

static void on_source_response(struct peers_call *call, int err,
                               unsigned status, struct bytes body)
{
    struct repair *repair = container_of(call, struct repair, call);
    uint64_t id = current_source(repair)->id;

    repair->calling = false;
    if (repair->ended)
        return;
    if (err == 0 && status == REPAIR_SENDING) {
        extend_deadline(repair);
    } else if (err == 0 && status == REPAIR_ACCEPTED && !repair->accepted) {
        repair->accepted = true;
        repair->transfers++;
        extend_deadline(repair);
    } else {
        if (err == 0 && status == REPAIR_ACCEPTED)
            (void)err_set(&repair->msg, ERR_IO,
                          "the transfer from member %" PRIx64
                          " failed; see its server log",
                          id);
        else if (err == 0 || repair->msg.text[0] == '\0')
            repair_describe_refusal(&repair->msg, id, err, status, body);
        repair->accepted = false;
        repair->turn++;
    }
}

static void ask_source(struct repair *repair)
{
    const struct repair_target *target = &repair->target;
    char *const *urls = current_source(repair)->peer_urls;
    size_t round = repair->turn / repair->sources.n;
    size_t n_urls = 0;
    /* The first round accepts only the leader, which has the newest state and
     * keeps the entries that follow its image. */
    enum repair_action send = round == 0 ? REPAIR_SEND_IF_LEADER : REPAIR_SEND;
    const struct repair_request request = {
        .action = repair->accepted ? REPAIR_PROBE : send,
        .cluster_id = target->log.metadata.cluster_id,
        .member_id = target->log.metadata.node_id,
        .wal_start = target->log.snapshot.index,
        .free_bytes = repair_free_bytes(target->config),
        .identity = target->identity,
    };

    while (urls != NULL && urls[n_urls] != NULL)
        n_urls++;
    repair->request.len = 0;
    repair_request_put(&request, &repair->request);
    repair->call = (struct peers_call){
        .url = n_urls > 0 ? urls[round % n_urls] : "",
        .method = "POST",
        .path = REPAIR_PATH,
        .body = bytes_of(repair->request.data, repair->request.len),
        .response_max = REPAIR_RESPONSE_MAX,
        .timeout_ms = CALL_TIMEOUT_MS,
        .done = on_source_response,
    };
    CHECK(!repair->calling);
    repair->calling = true;
    peers_call(repair->peers, &repair->call);
}

static void on_repair_timer(uv_timer_t *timer)
{
    struct repair *repair = timer->data;

    if (repair->calling || repair->image != NULL)
        return;
    if (clock_mono_ns() >= repair->deadline_ns ||
        (!repair->accepted && repair->transfers >= TRANSFERS_MAX))
        end_repair(repair, ERR_NOTFOUND);
    else
        ask_source(repair);
}

/* ---- receiving ---- */

static void use_image(uv_work_t *work)
{
    struct repair *repair = container_of(work, struct repair, work);

    repair->err = repair_replace_store(&repair->target, &repair->message,
                                       repair->image, &repair->failure);
}

static void on_image_used(uv_work_t *work, int status)
{
    struct repair *repair = container_of(work, struct repair, work);

    (void)status;
    peers_respond(repair->upload, repair->err == 0 ? 204 : 500, NULL,
                  bytes_of(NULL, 0));
    raft_message_close(&repair->message);
    free(repair->image);
    repair->image = NULL;
    repair->msg = repair->failure;
    if (repair->err != ERR_AGAIN) {
        end_repair(repair, repair->err);
        return;
    }
    log_warn("discarded an image for the repair",
             LOG_STR("error", repair->msg.text));
    /* An unusable image counts towards TRANSFERS_MAX here, so that images which
     * this member did not request cannot prolong the repair forever. */
    if (++repair->transfers >= TRANSFERS_MAX)
        end_repair(repair, ERR_NOTFOUND);
    else
        extend_deadline(repair);
}

static void on_repair_image(void *arg, struct peers_request *request,
                            const struct raft_message *message,
                            const char *path)
{
    struct repair *repair = arg;

    if (repair->ended || repair->image != NULL) {
        (void)file_remove_tree(path, NULL);
        peers_respond(request, 503, NULL, bytes_of(NULL, 0));
        return;
    }
    repair->image = mem_strdup(path);
    repair->message = raft_message_copy(message);
    repair->upload = request;
    CHECK(uv_queue_work(repair->loop, &repair->work, use_image,
                        on_image_used) == 0);
}

/* Unlike a running member, this one accepts only peers whose directory id it
 * already knows. */
static enum peers_verdict admit_source(void *arg, uint64_t id, const char *text)
{
    const struct repair *repair = arg;
    const struct identity *own = &repair->target.identity;
    struct identity peer;
    uint64_t differing;
    bool is_known =
        identity_parse(bytes_of_string(text), &peer) == 0 &&
        identity_directory(own, id) != 0 &&
        identity_directory(own, id) == identity_directory(&peer, id) &&
        identity_compare(own, &peer, &differing) == IDENTITY_SAME;

    return is_known ? PEERS_ACCEPT : PEERS_CONFLICT;
}

static const char *ignore_message(void *arg, const struct raft_message *message)
{
    (void)arg;
    (void)message;
    return NULL;
}

static void ignore_event(void *arg)
{
    (void)arg;
}

static void ignore_member(void *arg, uint64_t id)
{
    (void)arg;
    (void)id;
}

static bool none_is_removed(void *arg, uint64_t id)
{
    (void)arg;
    (void)id;
    return false;
}

/* The transport gets no members, so it opens no streams and the others see this member
 * as down. */
static void open_repair_transport(struct repair *repair)
{
    static const struct peers_route routes[] = {
        {MEMBER_STATUS_PATH, repair_progress_serve}, {NULL, NULL}};
    const struct repair_target *target = &repair->target;
    struct buf identity = {0};

    repair->snap_dir = data_path(target->config->data_dir, DATA_SNAP);
    repair->peers = peers_open(&(struct peers_config){
        .loop = repair->loop,
        .member_id = target->log.metadata.node_id,
        .cluster_id = target->log.metadata.cluster_id,
        .peer_urls = target->config->peer_urls,
        .tls = target->config->peer_tls,
        .prefers_tls = target->config->peer_prefers_tls,
        .version = CLUSTER_API_VERSION,
        .min_cluster_version = CLUSTER_MIN_VERSION,
        .heartbeat_ms = target->config->flags.heartbeat_ms,
        .election_ms = target->config->flags.election_ms,
        .read_timeout_ms = target->config->peer_read_timeout_ms,
        .write_timeout_ms = target->config->peer_write_timeout_ms,
        .snap_dir = repair->snap_dir.text,
        .cached_image_bytes = snapshotter_cached_bytes(target->config),
        .routes = routes,
        .received = ignore_message,
        .received_all = ignore_event,
        .snapshot_announced = repair_progress_begin,
        .snapshot_progress = repair_progress_update,
        .snapshot_received = on_repair_image,
        .unreachable = ignore_member,
        .died = ignore_member,
        .admit = admit_source,
        .is_removed = none_is_removed,
        .removed = ignore_event,
        .arg = repair,
    });
    identity_format(&target->identity, &identity);
    buf_append(&identity, "", 1);
    peers_set_identity(repair->peers, (const char *)identity.data);
    buf_close(&identity);
}

int repair_start(uv_loop_t *loop, const struct node_config *config,
                 void (*done)(void *arg, int err), void *arg,
                 struct repair **out)
{
    struct repair *repair = mem_zalloc(sizeof(*repair));
    struct errmsg msg = {"no other member can be a source"};
    int err;

    repair->target.config = config;
    repair->loop = loop;
    repair->done = done;
    repair->arg = arg;
    repair->sources = repair_read_peers(config);
    err = repair->sources.n > 0 ? repair_target_open(&repair->target, &msg)
                                : ERR_NOTFOUND;
    if (err < 0) {
        repair_log_failure(msg.text);
        repair_target_close(&repair->target);
        free_repair(repair);
        return err;
    }
    log_info("repairing the store from another member",
             LOG_HEX("local-member-id", repair->target.log.metadata.node_id),
             LOG_U64("oldest-usable-index", repair->target.log.snapshot.index));
    repair_progress_reset(true);
    open_repair_transport(repair);
    extend_deadline(repair);
    CHECK(uv_timer_init(loop, &repair->timer) == 0);
    repair->timer.data = repair;
    CHECK(uv_timer_start(&repair->timer, on_repair_timer, 0, POLL_MS) == 0);
    *out = repair;
    return 0;
}

void repair_add_connection(struct repair *repair, int fd, bool secure)
{
    if (repair->ended)
        (void)close(fd);
    else if (secure)
        peers_add_secure_connection(repair->peers, fd);
    else
        peers_add_connection(repair->peers, fd);
}
