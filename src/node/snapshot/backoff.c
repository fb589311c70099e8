/* Pauses the snapshots for a member after a failed send. Raft would request the next one
 * after one heartbeat, and each attempt reads the whole store. */
#include "internal.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"
#include <stdlib.h>

/* The pause doubles with each failure in a row. Its maximum is also the longest that a
 * member waits after the cause is gone. */
#define PAUSE_MIN_NS (500 * NS_PER_MS)
#define PAUSE_MAX_NS (16 * NS_PER_S)
/* The maximum while no write can commit without the member. */
#define PAUSE_NEEDED_NS NS_PER_S

/* Exists from a member's first failed send until one succeeds or the member is
 * removed. */
struct snapshot_backoff {
    struct snapshot_backoff *next;
    uint64_t to;
    uint64_t failed_ns;
    uint64_t pause_ns;
    bool owed; /* Raft waits for the result of a postponed request */
};

/* Returns the link to the member's backoff, or the end of the list. */
static struct snapshot_backoff **find_backoff(struct snapshotter *snapshotter,
                                              uint64_t to)
{
    struct snapshot_backoff **at = &snapshotter->backoffs;

    while (*at != NULL && (*at)->to != to)
        at = &(*at)->next;
    return at;
}

static void drop_backoff(struct snapshot_backoff **at)
{
    struct snapshot_backoff *backoff = *at;

    *at = backoff->next;
    free(backoff);
}

/* The pause ends early if the recipient restarts or reconnects, because that
 * may have removed the cause of the failure. */
static bool is_paused(const struct snapshotter *snapshotter,
                      const struct snapshot_backoff *backoff, uint64_t now_ns)
{
    const struct peers *peers = snapshotter->members->remote.peers;
    uint64_t pause_ns = backoff->pause_ns;

    if (pause_ns > PAUSE_NEEDED_NS &&
        engine_quorum_needs(snapshotter->engine, backoff->to))
        pause_ns = PAUSE_NEEDED_NS;
    return now_ns < backoff->failed_ns + pause_ns && peers != NULL &&
           peers_dialed_since(peers, backoff->to) <= backoff->failed_ns;
}

void snapshotter_note_result(struct snapshotter *snapshotter, uint64_t to,
                             bool ok)
{
    struct snapshot_backoff **at = find_backoff(snapshotter, to);

    if (ok) {
        if (*at != NULL)
            drop_backoff(at);
        return;
    }
    if (*at == NULL) {
        *at = mem_alloc(sizeof(**at));
        **at = (struct snapshot_backoff){.to = to, .pause_ns = PAUSE_MIN_NS};
    } else if ((*at)->pause_ns < PAUSE_MAX_NS) {
        (*at)->pause_ns *= 2;
    }
    (*at)->failed_ns = clock_mono_ns();
    log_info("pausing snapshots for a member after a failed send",
             LOG_HEX("to", to), LOG_NS("pause", (*at)->pause_ns));
}

bool snapshotter_postpone_send(struct snapshotter *snapshotter, uint64_t to)
{
    struct snapshot_backoff *backoff = *find_backoff(snapshotter, to);

    if (backoff == NULL)
        return false;
    backoff->owed = is_paused(snapshotter, backoff, clock_mono_ns());
    if (backoff->owed)
        MARK_RARE("snapshot: send is postponed");
    return backoff->owed;
}

void snapshotter_resume_sends(struct snapshotter *snapshotter, uint64_t now_ns)
{
    struct snapshot_backoff **at = &snapshotter->backoffs;

    while (*at != NULL) {
        struct snapshot_backoff *backoff = *at;

        if (backoff->owed && !is_paused(snapshotter, backoff, now_ns)) {
            backoff->owed = false;
            raft_report_snapshot(engine_raft(snapshotter->engine), backoff->to,
                                 false);
        }
        if (cluster_is_removed(snapshotter->domain->cluster, backoff->to))
            drop_backoff(at);
        else
            at = &backoff->next;
    }
}

void snapshotter_free_backoffs(struct snapshotter *snapshotter)
{
    while (snapshotter->backoffs != NULL)
        drop_backoff(&snapshotter->backoffs);
}
