/* Injects the faults that only backups meet: failed and delayed requests, outages of the
 * location, and wall clocks that step. */
#include "backup.h"

/* Longer than an S3 attempt waits for progress. */
#define STALL_MAX_NS (20 * SIM_S)

static struct {
    bool active;
    const struct life *spared;
    const struct life *failed[SIM_OUTSIDE + 1];
    uint64_t latency_ns;
    unsigned failures; /* these two per mille of the requests */
    unsigned stalls;
    uint64_t outage_from_ns;
    uint64_t outage_until_ns;
} faults;

static void step_clock(void *arg)
{
    unsigned slot = (unsigned)sim_below(SIM_SLOTS);
    int64_t step_ms = (int64_t)sim_below(sim_chance(100) ? 3600000 : 5000);

    if (!faults.active)
        return;
    if (sim_chance(500))
        step_ms = -step_ms;
    sim_say("%u: the wall clock steps by %" PRId64 " ms", slot, step_ms);
    timeline_record();
    machine_clock(slot)->wall_offset_ns += step_ms * (int64_t)SIM_MS;
    timeline_record();
    sim_at(sim_below(3 * SIM_S), NULL, step_clock, arg);
}

void faults_start(void)
{
    faults.active = true;
    faults.latency_ns = sim_chance(700) ? 5 * SIM_MS : 200 * SIM_MS;
    faults.failures = sim_chance(700) ? (unsigned)sim_below(300) : 0;
    faults.stalls = sim_chance(300) ? 20 : 0;
    if (sim_chance(500)) {
        faults.outage_from_ns = sim.now_ns + sim_below(8 * SIM_S);
        faults.outage_until_ns = faults.outage_from_ns + sim_below(20 * SIM_S);
    }
    if (sim_chance(300))
        sim_at(sim_below(3 * SIM_S), NULL, step_clock, NULL);
}

void faults_end(void)
{
    faults.active = false;
}

bool faults_are_active(void)
{
    return faults.active;
}

bool faults_have_failed(const struct life *life)
{
    return faults.failed[life->slot] == life;
}

void faults_spare(const struct life *life)
{
    faults.spared = life;
}

struct request_fate faults_draw(void)
{
    struct request_fate fate = {REQUEST_SERVED, 0};

    if (sim.life == auditor || sim.life == faults.spared)
        return fate;
    fate.delay_ns = sim_between(1, faults.latency_ns);
    if (!faults.active)
        return fate;
    if (sim_chance(faults.stalls))
        fate.delay_ns = sim_between(1, STALL_MAX_NS);
    if (sim.now_ns >= faults.outage_from_ns &&
        sim.now_ns < faults.outage_until_ns)
        fate.outcome = REQUEST_UNREACHABLE;
    else if (sim_chance(faults.failures))
        fate.outcome =
            sim_chance(500) ? REQUEST_REJECTED : REQUEST_RESPONSE_LOST;
    if (fate.outcome != REQUEST_SERVED || fate.delay_ns > faults.latency_ns)
        faults.failed[sim.life->slot] = sim.life;
    return fate;
}
