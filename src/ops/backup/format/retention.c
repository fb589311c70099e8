/* Decides which objects of a history have expired. It keeps the chains from one
 * base snapshot on, and the verified part of the newest verified chain if that
 * is older. chorad/backup.h defines the terms. */
#include "chorad/backup.h"

#include "chorad/base/units.h"

struct kept {
    uint64_t from; /* the index from which the chains are kept; 0: all */
    const struct backup_chain *verified; /* NULL unless it is before `from` */
};

uint64_t backup_retention_ms(uint64_t retention_ns)
{
    return retention_ns / NS_PER_MS + (retention_ns % NS_PER_MS != 0);
}

static struct kept choose_kept(const struct backup_history *h,
                               uint64_t cutoff_ms)
{
    struct kept kept = {0};

    /* Restoring the state at the cutoff needs the last base at or before that
     * time. */
    for (size_t i = 0;
         i < h->chain_count && h->chains[i].base.time_ms <= cutoff_ms; i++)
        kept.from = h->chains[i].base.first;
    for (size_t i = h->chain_count; i > 0; i--) {
        const struct backup_chain *chain = &h->chains[i - 1];

        if (chain->verified_ms == 0)
            continue;
        if (chain->base.first < kept.from)
            kept.verified = chain;
        break;
    }
    return kept;
}

bool backup_chain_is_expiring(const struct backup_history *history,
                              uint64_t base_index, uint64_t now_ms)
{
    uint64_t retention_ms = history->settings.retention_ms;
    /* `chorad backup verify` must not write a marker for a chain that the
     * leader is deleting. A margin of one eighth of the retention covers the
     * offset of the leader's clock and the time to upload that marker. */
    uint64_t age_ms = retention_ms - retention_ms / 8;

    return retention_ms > 0 && age_ms < now_ms &&
           base_index < choose_kept(history, now_ms - age_ms).from;
}

/* Returns whether objects[i] is a verification marker that a later marker of
 * the same base replaces. */
static bool is_superseded(const struct backup_history *h, size_t i)
{
    const struct backup_object *marker = &h->objects[i];

    return marker->kind == BACKUP_VERIFIED && i + 1 < h->object_count &&
           marker[1].kind == BACKUP_VERIFIED &&
           marker[1].first == marker->first &&
           marker[1].time_ms >= marker->time_ms;
}

static bool is_kept(const struct kept *kept, const struct backup_object *o)
{
    const struct backup_chain *verified = kept->verified;

    if (backup_is_log(o->kind))
        return o->last > kept->from ||
               (verified != NULL && o->last > verified->base.first &&
                o->first <= verified->verified_index);
    return o->first >= kept->from ||
           (verified != NULL && o->first == verified->base.first &&
            o->kind != BACKUP_NEEDS_BASE);
}

/* The order of deletion. Manifests, verification markers and needs-base markers
 * prove that other objects existed, so they are deleted first. Bases are
 * deleted last, because a base without its manifest shows that the missing
 * segments were pruned. */
enum { PASS_MANIFESTS, PASS_MARKERS, PASS_LOG, PASS_BASES, PASSES };

static int pass_of(enum backup_kind kind)
{
    if (kind == BACKUP_MANIFEST)
        return PASS_MANIFESTS;
    if (kind == BACKUP_BASE)
        return PASS_BASES;
    return backup_is_log(kind) ? PASS_LOG : PASS_MARKERS;
}

size_t backup_expired(const struct backup_history *history, uint64_t cutoff_ms,
                      struct backup_object **out)
{
    struct buf expired = {0};
    struct kept kept;

    *out = NULL;
    if (history->chain_count == 0 || history->needs_base ||
        history->newer.text[0] != '\0')
        return 0;
    kept = choose_kept(history, cutoff_ms);
    /* Each pass lists the newest objects first. If the deletion is interrupted,
     * the remaining segments then still follow the verified chain without a new
     * hole. */
    for (int pass = 0; pass < PASSES; pass++) {
        for (size_t i = history->object_count; i-- > 0;) {
            const struct backup_object *object = &history->objects[i];

            if (pass_of(object->kind) == pass &&
                (!is_kept(&kept, object) || is_superseded(history, i)))
                buf_append(&expired, object, sizeof(*object));
        }
    }
    *out = (void *)expired.data;
    return expired.len / sizeof(**out);
}
