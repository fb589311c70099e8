/* Finds a history's chains and ranges in one pass over its objects in index
 * order, and the cause of each gap. chorad/backup.h defines the terms. */
#include "ranges.h"

static uint64_t larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

struct scan {
    struct backup_history *history;
    struct backup_range *open;   /* may still grow; NULL after a gap */
    struct backup_mark furthest; /* the highest end of any segment so far */
    /* The gap marker with the highest `last` so far. */
    struct backup_object gap;
    /* The verification marker, needs-base marker or manifest without a base
     * that has the highest `last` so far. It proves that the log reached that
     * index. */
    struct backup_object witness;
    struct backup_object
        after_hole;  /* the first object after the latest hole in the log */
    bool has_orphan; /* a base without a manifest follows the first chain */
    size_t chains_closed;
};

static void extend_mark(struct backup_mark *mark, struct backup_mark other)
{
    mark->index = larger(mark->index, other.index);
    mark->revision = larger(mark->revision, other.revision);
    mark->time_ms = larger(mark->time_ms, other.time_ms);
}

static struct backup_mark end_of(const struct backup_object *object)
{
    return (struct backup_mark){object->last, object->revision,
                                object->time_ms};
}

/* Closes the open range, if any, and records the cause of the gap after it.
 * `next` is the first object that the range does not reach, or NULL. */
static void close_range(struct scan *scan, const struct backup_object *next)
{
    struct backup_history *h = scan->history;
    struct backup_range *range = scan->open;
    const struct backup_chain *chain;

    if (range == NULL)
        return;
    chain = &h->chains[h->chain_count - 1];
    if (scan->gap.last > range->to.index) {
        range->gap = BACKUP_GAP_RECORDED;
        range->after_gap = scan->gap;
    } else if (scan->witness.last > range->to.index &&
               (next == NULL || scan->witness.first <= chain->base.first)) {
        /* The witness proves that segments are missing. If `next` exists, a
         * witness that starts after the range's last base does not count: such
         * a marker may have been written after its chain was pruned. */
        range->gap = BACKUP_GAP_MISSING;
        range->after_gap = scan->witness;
    } else if (next != NULL) {
        /* Retention keeps an old verified chain as the oldest range, so a gap
         * after such a chain may be due to pruning. */
        bool expired = chain->base.first == h->chains[0].base.first &&
                       h->range_count == 1 && chain->verified_ms != 0;

        range->gap = expired ? BACKUP_GAP_EXPIRED : BACKUP_GAP_MISSING;
        range->after_gap = *next;
    }
    while (scan->chains_closed < h->chain_count)
        h->chains[scan->chains_closed++].end = range->to;
    scan->open = NULL;
}

/* Returns whether pruning can explain the hole before `base`. A finished
 * pruning leaves no segments in the hole, except the one that spans the base's
 * index. An unfinished pruning leaves a base without its manifest. */
static bool follows_pruning(const struct scan *scan,
                            const struct backup_object *base)
{
    return scan->has_orphan || base->first > scan->history->head.index ||
           scan->after_hole.last >= base->first;
}

static void scan_base(struct scan *scan, const struct backup_object *base)
{
    struct backup_history *h = scan->history;

    if (scan->open != NULL && base->first > scan->open->to.index)
        close_range(scan, base);
    if (h->range_count == 1 && h->ranges[0].gap == BACKUP_GAP_EXPIRED &&
        !follows_pruning(scan, base))
        h->ranges[0].gap = BACKUP_GAP_MISSING;
    if (scan->open == NULL) {
        scan->open = &h->ranges[h->range_count++];
        scan->open->from = end_of(base);
        if (scan->furthest.index > base->first)
            scan->open->to = scan->furthest;
    }
    extend_mark(&scan->open->to, end_of(base));
    extend_mark(&h->head, end_of(base));
    h->chains[h->chain_count++].base = *base;
}

static void scan_log(struct scan *scan, const struct backup_object *object)
{
    struct backup_history *h = scan->history;

    if (scan->open != NULL && object->first > scan->open->to.index + 1)
        close_range(scan, object);
    if (object->first > h->head.index + 1)
        scan->after_hole = *object;
    extend_mark(&h->head, end_of(object));
    if (object->kind == BACKUP_GAP) {
        if (object->last > scan->gap.last)
            scan->gap = *object;
        return;
    }
    extend_mark(&scan->furthest, end_of(object));
    if (scan->open != NULL)
        extend_mark(&scan->open->to, end_of(object));
}

static void scan_verified(struct scan *scan, const struct backup_object *marker)
{
    struct backup_history *h = scan->history;

    for (size_t i = h->chain_count;
         i > 0 && h->chains[i - 1].base.first == marker->first; i--) {
        struct backup_chain *chain = &h->chains[i - 1];

        chain->verified_ms = larger(chain->verified_ms, marker->time_ms);
        chain->verified_index = larger(chain->verified_index, marker->last);
        h->verified_ms = larger(h->verified_ms, marker->time_ms);
    }
}

/* The sort order puts a manifest right after its base. */
bool backup_has_base(const struct backup_history *history, size_t i)
{
    const struct backup_object *objects = history->objects;

    return i > 0 && objects[i].kind == BACKUP_MANIFEST &&
           objects[i - 1].kind == BACKUP_BASE &&
           objects[i - 1].first == objects[i].first &&
           objects[i - 1].revision == objects[i].revision &&
           objects[i - 1].time_ms == objects[i].time_ms;
}

static void apply_needs_base_markers(struct backup_history *h)
{
    const struct backup_object *base = &backup_newest_chain(h)->base;

    for (const struct backup_object *o = h->objects;
         o < h->objects + h->object_count; o++)
        if (o->kind == BACKUP_NEEDS_BASE &&
            (o->last > base->first ||
             (o->first == base->first && o->time_ms == base->time_ms))) {
            h->needs_base = true;
            h->failed_verification |= o->revision != 0;
        }
}

void backup_find_ranges(struct backup_history *h)
{
    struct scan scan = {.history = h};
    size_t bases = 1;

    for (size_t i = 0; i < h->object_count; i++)
        bases += backup_has_base(h, i);
    h->chains = mem_zalloc(bases * sizeof(h->chains[0]));
    h->ranges = mem_zalloc(bases * sizeof(h->ranges[0]));
    for (size_t i = 0; i < h->object_count; i++) {
        const struct backup_object *object = &h->objects[i];

        if (backup_has_base(h, i))
            scan_base(&scan, object - 1);
        else if (backup_is_log(object->kind))
            scan_log(&scan, object);
        else if (object->kind != BACKUP_BASE &&
                 object->last > scan.witness.last)
            scan.witness = *object;
        if (object->kind == BACKUP_VERIFIED)
            scan_verified(&scan, object);
        if (object->kind == BACKUP_BASE && h->chain_count > 0)
            scan.has_orphan |=
                i + 1 == h->object_count || !backup_has_base(h, i + 1);
    }
    close_range(&scan, NULL);
    if (h->chain_count > 0)
        apply_needs_base_markers(h);
    if (h->range_count == 1 && h->ranges[0].gap == BACKUP_GAP_EXPIRED)
        h->ranges[0].gap = BACKUP_GAP_MISSING;
    /* A gap before a base is not a loss if no segment follows the gap: the
     * upload of the log has not reached that base yet. */
    for (size_t i = 0; i < h->range_count; i++)
        if (h->ranges[i].gap == BACKUP_GAP_MISSING &&
            h->ranges[i].after_gap.kind == BACKUP_BASE &&
            h->ranges[i].to.index >= scan.furthest.index)
            h->ranges[i].gap = BACKUP_GAP_PENDING;
}
