/* Keeps countdowns, which pass a lease's remaining time through the Raft log to
 * the next leader. chorad/lease.h defines their kinds: final, binding and
 * hint. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/units.h"

#define MS_PER_SECOND (NS_PER_S / NS_PER_MS)
/* Larger times from the log are ignored, so that sums cannot overflow. */
#define COUNTDOWN_MAX_MS ((uint64_t)LEASE_TTL_MAX * MS_PER_SECOND)

void lessor_set_grant_index(struct lessor *lessor, int64_t id, uint64_t index)
{
    lease_find(lessor, id)->grant_index = index;
}

static void shorten_lease(struct lessor *lessor, struct lease *lease,
                          uint64_t remaining_ms, uint64_t now_ns)
{
    uint64_t expiry_ns = now_ns + remaining_ms * NS_PER_MS;

    if (remaining_ms == 0 || expiry_ns >= lease->expiry_ns)
        return;
    lease->expiry_ns = expiry_ns;
    heap_set(&lessor->due, &lease->due, expiry_ns);
}

void lessor_apply_countdown(struct lessor *lessor,
                            struct lease_countdown countdown,
                            const struct countdown_entry *entry,
                            uint64_t now_ns)
{
    struct lease *lease = lease_find(lessor, countdown.id);

    if (lease == NULL)
        return;
    /* Discard the times if they are too large, or were measured before the
     * lease's grant_index and so may belong to an earlier lease with the same
     * id. */
    if (entry->applied < lease->grant_index ||
        countdown.remaining_ms > COUNTDOWN_MAX_MS ||
        countdown.idle_ms > COUNTDOWN_MAX_MS)
        countdown = (struct lease_countdown){0};
    if (entry->final_term != 0) {
        if (lessor->primary && lease->is_idle &&
            entry->final_term + 1 == entry->term)
            shorten_lease(lessor, lease, countdown.remaining_ms, now_ns);
        return;
    }
    lease->countdown_ms = countdown.remaining_ms;
    lease->countdown_term = entry->term;
    lease->has_idle_time = countdown.idle_ms > 0;
    if (!lessor->primary)
        lease->idle_ms = countdown.idle_ms;
    /* A hint that was proposed before the last binding countdown does not clear it. */
    if (countdown.remaining_ms == 0 && entry->applied > lease->bound_index)
        lease->bound_index = 0;
}

size_t lessor_resume_countdowns(struct lessor *lessor, uint64_t term,
                                uint64_t now_ns)
{
    size_t n = 0;

    CHECK(lessor->primary);
    for (struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l))
        if (l->countdown_ms > 0 && l->countdown_term + 1 == term) {
            shorten_lease(lessor, l, l->countdown_ms, now_ns);
            n++;
        }
    return n;
}

uint64_t lease_idle_ms(const struct lessor *lessor, const struct lease *lease)
{
    return lease->is_idle
               ? lease->idle_ms +
                     (lessor->horizon_ns - lessor->promoted_ns) / NS_PER_MS + 1
               : 0;
}

static bool is_overdue(const struct lessor *lessor, const struct lease *lease)
{
    return lease->is_idle && lease_idle_ms(lessor, lease) / MS_PER_SECOND >=
                                 (uint64_t)lease->ttl_s;
}

void lessor_measure_countdowns(
    struct lessor *lessor, const struct countdown_entry *entry,
    void (*visit)(void *arg, struct lease_countdown countdown), void *arg)
{
    CHECK(lessor->primary);
    for (struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l)) {
        uint64_t left_ns = l->expiry_ns > lessor->horizon_ns
                               ? l->expiry_ns - lessor->horizon_ns
                               : 0;
        struct lease_countdown countdown = {l->id, 0, lease_idle_ms(lessor, l)};

        if (entry->final_term != 0 || is_overdue(lessor, l)) {
            countdown.remaining_ms = left_ns / NS_PER_MS + 1;
            l->bound_index = entry->applied;
        }
        if (entry->final_term != 0 || l->is_idle || l->has_idle_time)
            visit(arg, countdown);
    }
}

bool lessor_has_countdown(const struct lessor *lessor, int64_t id)
{
    const struct lease *lease = lease_find(lessor, id);

    return lease != NULL && lease->bound_index != 0;
}
