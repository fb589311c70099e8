/* One run of the simulation, from its seed to its verdict. */
#ifndef SIM_RUN_H
#define SIM_RUN_H

#include "sim.h"

struct run_result {
    enum sim_excuse excuse; /* why it ended without a verdict */
    unsigned dead_ends;     /* see harm.h */
    uint64_t trace;
    uint64_t steps;
    uint64_t answers;
    uint64_t elections;
    uint64_t entries;
    int64_t revision;
};

/* One run; ends the process if it shows a fault. */
struct run_result run(uint64_t seed, bool verbose);

/* Handles events, and checks the rules after each, until this simulated time. */
void run_until(uint64_t time_ns);
/* Calls `call` on a new thread of the life, and handles events until it has returned.
 * Returns false if the life ended first. */
bool run_task(struct life *life, void (*call)(void *arg), void *arg);
/* Returns a process on the machine in `slot` that is not a member, such as a command. */
struct life *run_new_process(unsigned slot);

/* Returns NULL if every member that can has caught up with a leader, or what is missing. */
const char *run_unconverged(void);

/* Fails the run unless all members that have caught up have the leader's hash. */
void run_compare_members(void);

/* Handles events until `missing` returns NULL. Fails the run after a time limit. */
void run_await(const char *(*missing)(void));

#endif
