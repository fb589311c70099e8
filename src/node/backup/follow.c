/* Polls the leader's status on a follower. The follower learns which part of its WAL and
 * marks it can release, and shows the backup's state as its own. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/json.h"

#include <stdlib.h>

#define RESPONSE_MAX ((size_t)16 << 10)
/* With nothing to ship, it polls after this many segment intervals. */
#define IDLE_INTERVALS 5

static uint64_t unsigned_member(const struct json_object *object,
                                const char *name)
{
    int64_t value = json_int64(object, name);

    return value > 0 ? (uint64_t)value : 0;
}

/* Identities travel only with new peer requests, and a new leader needs the history id
 * at once. */
static void adopt_leader_history(struct uploader *u,
                                 const struct json_object *status)
{
    struct json_object *id = json_member(status, "history", json_type_string);
    struct identity leader = {
        .history =
            id != NULL ? strtoull(json_object_get_string(id), NULL, 16) : 0,
        .history_term = unsigned_member(status, "history_term"),
    };

    if (identity_adopt_history(&u->members->identity, &leader))
        u->members->identity_changed = true;
}

static void adopt_leader_status(struct uploader *u,
                                const struct json_object *status)
{
    uint64_t shipped = unsigned_member(status, "shipped_index");

    if (status == NULL && !u->leader_takes_none)
        log_warn("no backups are taken: the leader runs etcd or an older "
                 "chorad, or has no --backup-url",
                 LOG_HEX("leader-id", u->engine->leader),
                 LOG_STR("remedy", "run `etcdctl move-leader`, or set "
                                   "--backup-url on every member"));
    u->leader_takes_none = status == NULL;
    u->leader_fails = json_member(status, "error", json_type_string) != NULL;
    adopt_leader_history(u, status);
    if (shipped != 0 && !u->log.thread.running)
        u->planner.progress = (struct planner_progress){
            .shipped = shipped,
            .base_index = unsigned_member(status, "base_index"),
            .base_ms = unsigned_member(status, "base_time"),
            .verified_ms = unsigned_member(status, "verified_time"),
        };
}

static void end_backup_poll(struct forward *forward, int err)
{
    struct uploader *u = forward->arg;

    (void)err;
    u->polling = false;
    forward_free(forward);
}

static bool end_backup_poll_as_leader(struct forward *forward)
{
    end_backup_poll(forward, 0);
    return true;
}

static bool on_backup_poll_response(struct forward *forward, unsigned status,
                                    struct bytes body)
{
    struct uploader *u = forward->arg;
    struct json_object *root =
        status == 200 ? json_read(body, json_type_object) : NULL;

    /* etcd has no such path. */
    if (u->engine->role != RAFT_LEADER && (root != NULL || status == 404))
        adopt_leader_status(u, json_member(root, "backup", json_type_object));
    json_object_put(root);
    end_backup_poll(forward, 0);
    return true;
}

void uploader_follow(struct uploader *u, uint64_t now_ns)
{
    uint64_t leader = u->engine->leader;
    bool idle = u->engine->applied <= u->planner.progress.shipped;
    uint64_t waited_ns = (now_ns - u->polled_ns) / (idle ? IDLE_INTERVALS : 1);
    struct forward *forward;

    if (u->polling || leader == RAFT_NONE ||
        (leader == u->polled_leader &&
         waited_ns < u->planner.segment_interval_ns))
        return;
    u->polling = true;
    u->polled_ns = now_ns;
    u->polled_leader = leader;
    forward = forward_new(&u->members->remote, "GET", "/chorad/status");
    forward->response_max = RESPONSE_MAX;
    forward->arg = u;
    forward->local = end_backup_poll_as_leader;
    forward->responded = on_backup_poll_response;
    forward->failed = end_backup_poll;
    forward_start(forward);
}
