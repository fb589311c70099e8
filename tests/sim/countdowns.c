/* Simulates members that ignore lease countdowns, as etcd and older releases do, and
 * defines the plants that break the rules of countdowns. */
#include "member.h"
#include "node/leases/internal.h"
#include "plant.h"
#include "sim.h"

PLANT(countdown_uncleared, "countdown-uncleared",
      "a leader acknowledges a renewal without clearing the lease's countdown");
PLANT(countdown_outdated, "countdown-outdated",
      "a leader resumes a countdown although another has led in between");
PLANT(countdown_ignored, "countdown-ignored",
      "each new leader restarts an abandoned lease's TTL");

static bool ignores_countdowns(void)
{
    return sim.life != NULL && sim.life->slot < member_settings.older_slots;
}

SIM_WRAP(void, lessor_measure_countdowns, struct lessor *lessor, bool only_idle,
         uint64_t applied, void (*visit)(void *, struct lease_countdown),
         void *arg)
{
    if (!ignores_countdowns())
        __real_lessor_measure_countdowns(lessor, only_idle, applied, visit,
                                         arg);
}

SIM_WRAP(size_t, lessor_resume_countdowns, struct lessor *lessor, uint64_t term,
         uint64_t now_ns, uint64_t min_ns)
{
    if (ignores_countdowns() || countdown_ignored.on)
        return 0;
    if (countdown_outdated.on)
        (void)__real_lessor_resume_countdowns(lessor, term - 1, now_ns, min_ns);
    return __real_lessor_resume_countdowns(lessor, term, now_ns, min_ns);
}

SIM_WRAP(bool, lessor_has_countdown, const struct lessor *lessor, int64_t id)
{
    return !countdown_uncleared.on && __real_lessor_has_countdown(lessor, id);
}
