/* Turns a time into a revision with the marks of a continuous backup. A mark
 * records a Raft index, its revision and a time.
 *
 * A revision that is too early makes undo revert good writes. So the backup
 * must show that the next revision came after the time, or the cluster must
 * have no next revision. */
#include "from_backup.h"

#include <inttypes.h>

/* The leader's clock may differ from this machine's by this much. */
#define CLOCK_SKEW_MS 1000

/* The marks on both sides of a time. */
struct time_bounds {
    uint64_t time_ms;
    struct backup_mark before;
    bool is_reached; /* the log has a mark after the time */
    /* The first mark with a higher revision than `before`. Only the first
     * segment that ends after the time is searched; zeroed if it has none. */
    struct backup_mark after;
    /* The segment of `after` spans an election, or its previous term is
     * unknown, as in a leader's first segment. */
    bool has_new_leader;
    bool is_clamped; /* a later write has the same time as `after` */
};

static void note_mark(struct time_bounds *bounds, struct backup_mark mark)
{
    if (mark.time_ms <= bounds->time_ms && mark.index >= bounds->before.index)
        bounds->before = mark;
    else if (mark.revision > bounds->before.revision &&
             bounds->after.index == 0)
        bounds->after = mark;
}

static int read_bounds(const struct backup_location *location,
                       struct time_bounds *bounds, struct errmsg *msg)
{
    const struct backup_history *history = location->history;
    const struct backup_object *next = NULL;
    struct backup_envelope segment;
    struct buf data = {0};
    int err;

    for (size_t i = 0; i < history->object_count && next == NULL; i++) {
        const struct backup_object *o = &history->objects[i];

        if (o->kind != BACKUP_SEGMENT || o->last <= bounds->before.index)
            continue;
        if (o->time_ms > bounds->time_ms)
            next = o;
        else
            bounds->before =
                (struct backup_mark){o->last, o->revision, o->time_ms};
    }
    bounds->is_reached = next != NULL;
    if (next == NULL)
        return 0;
    err = backup_get(location->store, next, &data, &segment, msg);
    for (size_t i = 0; err == 0 && i < backup_mark_count(&segment); i++)
        note_mark(bounds, backup_mark_at(&segment, i));
    bounds->has_new_leader = err == 0 && segment.previous_term != segment.term;
    /* Recorded times never decrease, so they stand still after a clock was set
     * back. A later revision with the same time as `after` is a sign of
     * that. */
    for (; next < history->objects + history->object_count; next++)
        bounds->is_clamped |= next->kind == BACKUP_SEGMENT &&
                              next->time_ms == bounds->after.time_ms &&
                              next->revision > bounds->after.revision;
    buf_close(&data);
    return err;
}

/* Fails unless the bounds show which revision was current at the time. A member
 * keeps the times of entries in memory until they are uploaded. A restart loses
 * those times, so the entries get a later one. */
static int check_bounds(const struct time_bounds *bounds,
                        const struct undo_time *query, struct errmsg *msg)
{
    struct backup_mark before = bounds->before;
    struct backup_mark after = bounds->after;

    if (query->skew_ms > CLOCK_SKEW_MS)
        return err_set(
            msg, ERR_INVALID,
            "the clocks of the leader and of this machine differ by %" PRIu64
            " ms. Use --to-revision",
            query->skew_ms);
    if (!bounds->is_reached && before.revision < query->cluster_revision)
        return err_set(msg, ERR_NOTFOUND,
                       "the backup has not reached that time: it ends with "
                       "revision %" PRIu64 " at %s, and the cluster is at "
                       "revision %" PRIu64 ". Try again after the next upload, "
                       "or use --to-revision",
                       before.revision, backup_time_text(before.time_ms).text,
                       query->cluster_revision);
    if (after.index == 0 || (!bounds->has_new_leader && !bounds->is_clamped &&
                             after.time_ms <= query->now_ms + CLOCK_SKEW_MS))
        return 0;
    return err_set(msg, ERR_NOTFOUND,
                   "the backup cannot tell which of the revisions %" PRIu64
                   " (%s) to %" PRIu64 " (%s) was current at that time: %s. "
                   "Use --to-revision",
                   before.revision, backup_time_text(before.time_ms).text,
                   after.revision, backup_time_text(after.time_ms).text,
                   bounds->has_new_leader
                       ? "the leader restarted or changed before it uploaded "
                         "them"
                       : "the leader's clock was ahead");
}

int undo_backup_find_time(const struct backup_location *location,
                          struct undo_time *query, struct errmsg *msg)
{
    const struct backup_target target = {BACKUP_TO_TIME, query->time_ms};
    struct time_bounds bounds = {.time_ms = query->time_ms};
    const struct backup_chain *chain = NULL;
    int err = backup_plan(location->history, target, &chain, msg);

    /* backup_plan's message is replaced, because it recommends a flag that only
     * a restore has. */
    if (err == ERR_CORRUPT && chain != NULL)
        return err_set(
            msg, err,
            "that time is in a gap of the backup, which begins "
            "after revision %" PRIu64
            " (%s)%s. To name the target without a time, use --to-revision",
            chain->end.revision, backup_time_text(chain->end.time_ms).text,
            backup_gap_advice(backup_range_of(location->history, chain)));
    if (err < 0 || chain == NULL)
        return err;
    bounds.before = (struct backup_mark){chain->base.last, chain->base.revision,
                                         chain->base.time_ms};
    err = read_bounds(location, &bounds, msg);
    if (err < 0)
        return err;
    query->mark = bounds.before;
    query->near_revision =
        bounds.after.time_ms < query->time_ms + BACKUP_MARK_INTERVAL_MS
            ? bounds.after.revision
            : 0;
    return check_bounds(&bounds, query, msg);
}
