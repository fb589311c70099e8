/* Polls the leader's status on a follower. The follower learns which part of
 * its WAL and of its time marks it can release, and reports the backup's state
 * in its own status. */
#include "internal.h"

#include "chorad/base/log.h"
#include "chorad/base/units.h"

#include <string.h>

/* While all applied entries are shipped, a follower polls once per this many
 * segment intervals. */
#define IDLE_INTERVALS 5
/* A new leader reports that it needs a base until it has listed the location,
 * so a follower polls at this interval until the state is ok. */
#define UNSETTLED_POLL_NS (500 * NS_PER_MS)

static void adopt_leader_status(struct uploader *u,
                                const struct member_status *status)
{
    const struct backup_status *backup = &status->backup;
    bool is_ok = backup->state != NULL && strcmp(backup->state, "ok") == 0;

    if (!status->has_backup && !u->leader_takes_none)
        log_warn("no backups are taken: the leader runs etcd or an older "
                 "chorad, or has no --backup-url",
                 LOG_HEX("leader-id", engine_leader(u->engine)),
                 LOG_STR("remedy", "run `etcdctl move-leader`, or set "
                                   "--backup-url on every member"));
    u->leader_takes_none = !status->has_backup;
    u->leader_fails = backup->error != NULL;
    u->awaited_since_ns = 0;
    /* A peer stream that is already open does not carry a changed history id,
     * and this member needs the id at once if it becomes leader. */
    standing_note_leader_history(u->members->standing, backup->history,
                                 backup->history_term);
    if (is_ok && backup->history == u->identity->history &&
        backup->url != NULL &&
        strcmp(backup->url, objstore_url(u->log.objstore)) == 0)
        uploader_note_backup_exists(u, backup->encrypted);
    u->planner.progress.restorable = false;
    if (backup->shipped_index == 0 || u->log.thread.running)
        return;
    u->polled_history = backup->history;
    u->planner.progress = (struct planner_progress){
        .shipped = backup->shipped_index,
        .base_index = backup->base_index,
        .base_ms = backup->base_time,
        .verified_ms = backup->verified_time,
        .restorable = is_ok,
        /* The subtraction may wrap around: only the difference to the clock is used. */
        .audited_ns = u->polled_ns - backup->audit_age_ms * NS_PER_MS,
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

static bool on_backup_poll_response(struct forward *forward, unsigned code,
                                    struct bytes body)
{
    struct uploader *u = forward->arg;
    struct member_status status = {0};
    bool decoded = code == 200 && member_status_decode(body, &status) == 0;

    /* etcd has no status path and responds with 404. */
    if (!engine_is_leader(u->engine) && (decoded || code == 404))
        adopt_leader_status(u, &status);
    member_status_close(&status);
    end_backup_poll(forward, 0);
    return true;
}

static bool is_poll_due(const struct uploader *u, uint64_t now_ns)
{
    bool idle = engine_applied(u->engine) <= u->planner.progress.shipped;
    bool unsettled = !u->planner.progress.restorable ||
                     u->polled_history != u->identity->history;
    uint64_t waited_ns = now_ns - u->polled_ns;

    return engine_leader(u->engine) != u->polled_leader ||
           (unsettled && !u->leader_takes_none &&
            waited_ns >= UNSETTLED_POLL_NS) ||
           waited_ns / (idle ? IDLE_INTERVALS : 1) >=
               u->planner.segment_interval_ns;
}

void uploader_follow(struct uploader *u, uint64_t now_ns)
{
    uint64_t leader = engine_leader(u->engine);
    struct forward *forward;

    if (u->polling || leader == RAFT_NONE || !is_poll_due(u, now_ns))
        return;
    u->polling = true;
    u->polled_ns = now_ns;
    if (u->awaited_since_ns == 0 || leader != u->polled_leader)
        u->awaited_since_ns = now_ns;
    u->polled_leader = leader;
    forward = forward_new(&u->members->remote, "GET", MEMBER_STATUS_PATH);
    forward->response_max = MEMBER_STATUS_BYTES_MAX;
    forward->arg = u;
    forward->local = end_backup_poll_as_leader;
    forward->responded = on_backup_poll_response;
    forward->failed = end_backup_poll;
    forward_start(forward);
}
