/* Keeps the countdowns of leases, which chorad/lease.h defines. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/units.h"

void lessor_set_grant_index(struct lessor *lessor, int64_t id, uint64_t index)
{
    lease_find(lessor, id)->grant_index = index;
}

void lessor_apply_countdown(struct lessor *lessor,
                            struct lease_countdown countdown, uint64_t term,
                            uint64_t applied)
{
    struct lease *lease = lease_find(lessor, countdown.id);
    uint64_t max_ms = (uint64_t)LEASE_TTL_MAX * (NS_PER_S / NS_PER_MS);

    if (lease == NULL)
        return;
    /* The leader may have measured an earlier lease with this id. */
    if (applied < lease->grant_index || countdown.remaining_ms > max_ms)
        lease->countdown_ms = 0;
    else
        lease->countdown_ms = countdown.remaining_ms;
    lease->countdown_term = term;
    /* Otherwise another countdown may follow this entry in the log. */
    if (countdown.remaining_ms == 0 && applied > lease->measured_index)
        lease->measured_index = 0;
}

size_t lessor_resume_countdowns(struct lessor *lessor, uint64_t term,
                                uint64_t now_ns, uint64_t min_ns)
{
    size_t n = 0;

    CHECK(lessor->primary);
    for (struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l)) {
        uint64_t left_ns = l->countdown_ms * NS_PER_MS;

        if (left_ns == 0 || l->countdown_term + 1 != term)
            continue;
        l->expiry_ns = now_ns + (left_ns > min_ns ? left_ns : min_ns);
        heap_set(&lessor->due, &l->due, l->expiry_ns);
        n++;
    }
    return n;
}

void lessor_measure_countdowns(
    struct lessor *lessor, bool only_idle, uint64_t applied,
    void (*visit)(void *arg, struct lease_countdown countdown), void *arg)
{
    CHECK(lessor->primary);
    for (struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l)) {
        uint64_t left_ns = l->expiry_ns > lessor->horizon_ns
                               ? l->expiry_ns - lessor->horizon_ns
                               : 0;

        if (only_idle && !l->is_idle)
            continue;
        l->measured_index = applied;
        visit(arg, (struct lease_countdown){l->id, left_ns / NS_PER_MS + 1});
    }
}

bool lessor_has_countdown(const struct lessor *lessor, int64_t id)
{
    const struct lease *lease = lease_find(lessor, id);

    return lease != NULL && lease->measured_index != 0;
}
