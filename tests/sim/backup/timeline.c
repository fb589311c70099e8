/* Samples the wall clocks and the progress of the log, to bound what a restore to a given
 * time may contain. Any member's clock may have dated an entry. */
#include "backup.h"

#include "checks/rules.h"
#include "node/internal.h"
#include "system/member.h"

#define SAMPLE_NS (50 * SIM_MS)

struct moment {
    uint64_t earliest_ms;    /* that a clock shows now */
    uint64_t latest_ms;      /* that a clock has shown so far */
    uint64_t applied_max;    /* by any member so far */
    uint64_t leader_applied; /* 0 during the faults */
    uint64_t elections;
};

static struct moment *moments;
static size_t moment_count;
static size_t moment_cap;

static void add_machine(struct moment *m, unsigned slot)
{
    const struct life *life = slot < SIM_SLOTS ? member_at(slot)->life : NULL;
    uint64_t wall_ms = machine_wall_ns(slot) / SIM_MS;

    if (wall_ms < m->earliest_ms)
        m->earliest_ms = wall_ms;
    m->latest_ms = sim_max(m->latest_ms, wall_ms);
    if (life != NULL && life->up)
        m->applied_max =
            sim_max(m->applied_max, engine_applied(life->node->engine));
}

void timeline_record(void)
{
    const struct life *leader = faults_are_active() ? NULL : member_leader();
    struct moment m = {
        .earliest_ms = UINT64_MAX,
        .latest_ms = moment_count > 0 ? moments[moment_count - 1].latest_ms : 0,
        .applied_max = rules_committed(),
        .leader_applied =
            leader != NULL ? engine_applied(leader->node->engine) : 0,
        .elections = rules_elections(),
    };

    for (unsigned slot = 0; slot <= SIM_OUTSIDE; slot++)
        add_machine(&m, slot);
    moments = mem_grow(moments, &moment_cap, moment_count + 1, sizeof(m));
    moments[moment_count++] = m;
}

static void sample(void *arg)
{
    timeline_record();
    sim_at(SAMPLE_NS, NULL, sample, arg);
}

void timeline_start(void)
{
    sample(NULL);
}

uint64_t timeline_latest_ms(void)
{
    timeline_record();
    return moments[moment_count - 1].latest_ms;
}

/* An entry is dated soon after it was applied only if the same leader uploads it. */
uint64_t timeline_index_min(uint64_t time_ms)
{
    uint64_t index = 0;

    for (const struct moment *m = moments; m < moments + moment_count; m++)
        if (m->elections == rules_elections() &&
            m->latest_ms + BACKUP_MARK_INTERVAL_MS <= time_ms)
            index = sim_max(index, m->leader_applied);
    return index;
}

/* Finds the first moment from which on all clocks are past the time. */
uint64_t timeline_index_max(uint64_t time_ms)
{
    size_t i = moment_count;

    while (i > 0 && moments[i - 1].earliest_ms > time_ms)
        i--;
    return i < moment_count ? moments[i].applied_max : UINT64_MAX;
}
