/* Simulates members that ignore lease countdowns, as etcd and older releases do, and idle
 * times that are far too long. Defines the plants that break the rules of countdowns. */
#include "checks/client.h"
#include "checks/rules.h"
#include "node/internal.h"
#include "plants/plant.h"
#include "sim.h"
#include "state/lease/internal.h"
#include "system/member.h"

PLANT(countdown_uncleared, "countdown-uncleared",
      "a leader acknowledges a renewal without clearing the lease's countdown",
      "but was promised|does not know lease", FOCUS_HANDOVERS | FOCUS_LEASES);
PLANT(countdown_outdated, "countdown-outdated",
      "a leader resumes a countdown although another has led in between",
      "resumes a countdown from before", FOCUS_HANDOVERS | FOCUS_LEASES);
PLANT(countdown_overrides, "countdown-overrides",
      "a final countdown shortens a lease that the new leader has renewed",
      "but was promised|does not know lease", FOCUS_HANDOVERS | FOCUS_LEASES);
PLANT(countdown_ignored, "countdown-ignored",
      "each new leader restarts an abandoned lease's TTL",
      "an abandoned lease does not end", FOCUS_MINORITY);

static bool ignores_countdowns(void)
{
    return countdown_ignored.on ||
           (sim.life != NULL && sim.life->slot < member_settings.older_slots);
}

/* Few runs would go on to show a client the lease that ends early. Promises of a later
 * leader do not bind this one. */
static void check_promises(const struct lessor *lessor, uint64_t now_ns)
{
    struct history h = client_history();

    if (!lessor->primary || rules_have_ended() ||
        engine_term(sim.life->node->engine) != rules_latest_led_term())
        return;
    for (size_t i = 0; i < h.renewal_count; i++) {
        const struct history_renewal *r = &h.renewals[i];
        const struct lease *lease = r->found ? lease_find(lessor, r->id) : NULL;
        uint64_t until_ns = r->start_ns + (uint64_t)r->ttl_s * SIM_S;

        SIM_RULE(
            lease == NULL || lease->expiry_ns <= now_ns ||
                sim.now_ns + sim_delay(lease->expiry_ns - now_ns) >= until_ns,
            "lease %" PRId64 " is shortened at %u, but was promised more time",
            r->id, sim.life->slot);
    }
}

SIM_WRAP(void, lessor_measure_countdowns, struct lessor *lessor,
         const struct countdown_entry *entry,
         void (*visit)(void *, struct lease_countdown), void *arg)
{
    if (!ignores_countdowns())
        __real_lessor_measure_countdowns(lessor, entry, visit, arg);
}

SIM_WRAP(void, lessor_apply_countdown, struct lessor *lessor,
         struct lease_countdown countdown, const struct countdown_entry *entry,
         uint64_t now_ns)
{
    if (countdown_overrides.on && entry->final_term != 0 &&
        lessor_has(lessor, countdown.id))
        lease_find(lessor, countdown.id)->is_idle = true;
    if (!ignores_countdowns())
        __real_lessor_apply_countdown(lessor, countdown, entry, now_ns);
    if (entry->final_term != 0)
        check_promises(lessor, now_ns);
}

SIM_WRAP(size_t, lessor_resume_countdowns, struct lessor *lessor, uint64_t term,
         uint64_t now_ns)
{
    size_t current = 0;
    size_t resumed;

    for (struct lease *l = lease_next(lessor, NULL); l != NULL;
         l = lease_next(lessor, l)) {
        current += l->countdown_ms > 0 && l->countdown_term + 1 == term;
        if (member_settings.leases_look_overdue)
            l->idle_ms += 60000;
        if (countdown_outdated.on)
            l->countdown_term = term - 1;
    }
    resumed = __real_lessor_resume_countdowns(lessor, term, now_ns);
    SIM_RULE(resumed <= current,
             "%u resumes a countdown from before the last term",
             sim.life->slot);
    if (resumed > 0)
        check_promises(lessor, now_ns);
    return resumed;
}

SIM_WRAP(bool, lessor_has_countdown, const struct lessor *lessor, int64_t id)
{
    return !countdown_uncleared.on && __real_lessor_has_countdown(lessor, id);
}
