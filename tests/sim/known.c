/* Counts the expected failures over all runs. */
#include "known.h"

#include "chorad/base/check.h"
#include "sim.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

static struct known_fault *faults;

void known_add(struct known_fault *fault)
{
    fault->runs = mmap(NULL, sizeof(*fault->runs), PROT_READ | PROT_WRITE,
                       MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(fault->runs != MAP_FAILED);
    fault->next = faults;
    faults = fault;
}

void known_seen(struct known_fault *fault)
{
    SIM_RULE(!fault->fails, "%s: %s", fault->name, fault->what);
    if (fault->seen)
        return;
    sim_say("expected failure %s: %s", fault->name, fault->what);
    fault->seen = true;
    atomic_fetch_add(fault->runs, 1);
}

bool known_fail_on(const char *name)
{
    for (struct known_fault *f = faults; f != NULL; f = f->next)
        if (strcmp(f->name, name) == 0)
            return f->fails = true;
    return false;
}

unsigned known_report(void)
{
    unsigned never = 0;

    for (const struct known_fault *f = faults; f != NULL; f = f->next) {
        printf("expected failure %s: %u runs\n", f->name, atomic_load(f->runs));
        never += atomic_load(f->runs) == 0;
    }
    return never;
}
