/* Runs a long computation in slices on the calling thread, without turning it into a
 * state machine. The computation has a stack of its own and reports its work with
 * fiber_spend, which suspends it when the slice is used up. Work is counted, not
 * timed, so the slices are reproducible. */
#ifndef CHORAD_BASE_FIBER_H
#define CHORAD_BASE_FIBER_H

#include <stdbool.h>
#include <stddef.h>

struct fiber;

/* Each run of the fiber calls `run(arg)`. */
struct fiber *fiber_new(void (*run)(void *arg), void *arg);
/* Discards a suspended run without unwinding it. Accepts NULL. */
void fiber_free(struct fiber *fiber);

/* Starts a run, or resumes the suspended one, for `slice` units of work. Returns
 * true when the run has finished. Not inside a fiber. */
bool fiber_step(struct fiber *fiber, size_t slice);
bool fiber_is_suspended(const struct fiber *fiber);

/* Reports work; one unit is about what visiting a key costs. Does nothing outside a
 * fiber. The thread may run any other code before this returns, so the caller must
 * hold no lock. */
void fiber_spend(size_t work);

#endif
