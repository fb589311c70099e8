/* Declares expected failures: faults of the member that the simulation finds, and that an
 * open issue will fix. A run that meets one counts it and goes on. */
#ifndef SIM_KNOWN_H
#define SIM_KNOWN_H

#include <stdatomic.h>
#include <stdbool.h>

struct known_fault {
    const char *name;
    const char *what;
    bool fails;        /* --fail-on names it */
    bool seen;         /* in this run */
    atomic_uint *runs; /* that have met it; shared with the parent process */
    struct known_fault *next;
};

void known_add(struct known_fault *fault);

#define KNOWN_FAULT(variable, name, what)                                      \
    static struct known_fault variable;                                        \
    __attribute__((constructor)) static void add_##variable(void)              \
    {                                                                          \
        known_add(&(variable));                                                \
    }                                                                          \
    static struct known_fault variable = {name, what}

/* Call it only after checking that the failure has this cause and no other. */
void known_seen(struct known_fault *fault);
/* Makes this fault fail a run. Returns false if there is none of that name. */
bool known_fail_on(const char *name);
/* Prints in how many runs each was met. Returns how many were never met. */
unsigned known_report(void);

#endif
