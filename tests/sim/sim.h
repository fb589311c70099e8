/* Runs a whole cluster in one process: the members' real code on simulated clocks,
 * disks and network. Everything that happens is an event of one queue, and every choice
 * is drawn from one seed, so a run can be repeated exactly.
 *
 *   core.c, clock.c    events, randomness and the trace; each machine's clocks
 *   task.c, locks.c    threads as coroutines
 *   loop.c             libuv
 *   disk.c, calls.c    files that lose what was not synced; their system calls
 *   net.c              the peer transport, on a network that loses and delays
 *   member.c           starts, stops and crashes members
 *   nemesis.c          the faults
 *   client.c           requests; history.c judges the responses
 *   rules.c            the invariants that are checked after every step
 *   run.c              one run, from its seed to its verdict; part.h extends it
 *
 * Production code has no simulator branches: the linker substitutes these files. A run is
 * one process, so there is one `struct sim`. */
#ifndef SIM_H
#define SIM_H

#include "chorad/base/clock.h"
#include "chorad/base/heap.h"
#include "chorad/base/mem.h"
#include "chorad/base/queue.h"
#include <inttypes.h>
#include <setjmp.h>
#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#define SIM_US UINT64_C(1000)
#define SIM_MS UINT64_C(1000000)
#define SIM_S UINT64_C(1000000000)

#define SIM_NEVER UINT64_MAX

#define SIM_SLOTS 8
/* The slot of one more machine, which never runs a member. */
#define SIM_OUTSIDE SIM_SLOTS

/* Begins the definition of a function that the linker puts in the place of `name`, for all
 * calls from other object files. __real_NAME is the original. */
#define SIM_WRAP(type, name, ...)                                              \
    type __real_##name(__VA_ARGS__);                                           \
    type __wrap_##name(__VA_ARGS__);                                           \
    type __wrap_##name(__VA_ARGS__)

static inline uint64_t sim_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

struct node;

/* Why a run ends without a verdict; see promises.h. */
enum sim_excuse {
    EXCUSE_NONE,
    EXCUSE_FORGOTTEN_VOTE,
    EXCUSE_FORGOTTEN_TERM,
    EXCUSE_FORGOTTEN_ENTRY,
    EXCUSE_CLONE,
    EXCUSES,
};

/* One life of a member's process: from its start to its crash. What is left
 * behind by a crash is never freed, as nobody runs who could. */
struct life {
    unsigned slot;
    bool dead;
    bool up; /* node_open has returned */
    bool stopping;
    bool repairing;    /* only the transport runs */
    bool starts_alone; /* its startup reaches no peer */
    bool restarts;     /* at once, when it has stopped */
    bool io_failed;    /* the disk has failed one of its calls */
    bool harmed; /* its data may be damaged; ends with member.was_harmed */
    bool store_failed; /* damage has stopped its store */
    bool told_removed;
    bool
        saw_quorum; /* a peer has completed a linearizable read for its startup */
    uint64_t paused_until;
    struct node *node;
    struct task *main_task;
    uv_loop_t loop; /* the main loop */
};

/* ---- core.c ---- */

struct sim {
    uint64_t seed;
    uint64_t now_ns;
    struct prng random;
    uint64_t trace; /* a hash over all that has happened */
    uint64_t steps;
    struct life *life; /* whose event is being handled, or NULL */
    struct life
        *last_life; /* whose main loop has just finished a turn, or NULL */
    unsigned
        preempt; /* per mille of locks before which a thread loses the CPU */
    bool verbose;
    enum sim_excuse excuse; /* ends the run */
    jmp_buf end;            /* where sim_step goes once the run is over */
};
extern struct sim sim;

void sim_init(uint64_t seed, bool verbose);

/* Calls `run` after a delay: on the life's main loop, unless the life has ended by then,
 * or in the scheduler if `life` is NULL. The scheduler must not call a member's code. */
void sim_at(uint64_t delay_ns, struct life *life, void (*run)(void *arg),
            void *arg);
/* Like sim_at, but always in the scheduler, as the life's kernel would. */
void sim_schedule(uint64_t delay_ns, struct life *life, void (*run)(void *arg),
                  void *arg);
/* Handles the next event; false: there is none. */
bool sim_step(void);

uint64_t sim_below(uint64_t n);
/* lo <= result <= hi */
uint64_t sim_between(uint64_t lo, uint64_t hi);
/* True in so many of a thousand cases. */
bool sim_chance(unsigned permille);

/* Adds to the trace. */
void sim_note(uint64_t value);
/* Prints a line with the time, if the run is to be followed. */
void sim_say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* The run has shown a fault: says what, and ends the process. */
_Noreturn void sim_fail(const char *fmt, ...)
    __attribute__((format(printf, 1, 2)));
/* Ends the run without a fault: the faults have made a loss unavoidable. */
_Noreturn void sim_unavoidable(enum sim_excuse excuse);
const char *sim_excuse_text(enum sim_excuse excuse);
#define SIM_RULE(cond, ...)                                                    \
    do {                                                                       \
        if (!(cond))                                                           \
            sim_fail(__VA_ARGS__);                                             \
    } while (0)
/* Exit codes of a run. SIM_FOUND: it broke the rule that its plant names. */
enum { SIM_OK = 0, SIM_FAILED = 3, SIM_FOUND = 4 };

/* ---- clock.c ---- */

struct machine_clock {
    unsigned slow; /* per mille; no clock is fast, so no lease may end early */
    uint64_t mono_offset_ns; /* may change only while the member is down */
    int64_t wall_offset_ns;
};
struct machine_clock *machine_clock(unsigned slot);
uint64_t machine_wall_ns(unsigned slot);
/* Converts a duration on the running member's clock to the simulation's time. */
uint64_t sim_delay(uint64_t member_ns);

/* ---- task.c ---- */

/* Starts a thread of the life, a little later. */
struct task *task_start(struct life *life, void *(*run)(void *arg), void *arg);
/* Returns NULL in the scheduler. */
struct task *task_current(void);
void task_sleep(uint64_t ns);
/* Blocks until task_wake names the same address. Returns false after the timeout. */
bool task_wait(const void *what, uint64_t timeout_ns);
void task_wake(const void *what, bool all);
/* Blocks until the scheduler calls task_unpark, which runs the task at once. */
void task_park(void);
void task_unpark(struct task *task);
/* Leaves a task whose life has ended. */
_Noreturn void task_exit_process(void);
/* Count the locks that a task holds. The first may preempt it. */
void task_before_lock(void);
void task_after_unlock(void);

/* ---- loop.c ---- */

void loop_open(uv_loop_t *uv, struct life *life);
/* Calls `run` on the loop after a delay, unless its life has ended by then. */
void loop_post(uv_loop_t *uv, uint64_t delay_ns, void (*run)(void *arg),
               void *arg);
void loop_poll_ready(uv_poll_t *poll);

/* ---- disk.c, calls.c ---- */

struct disk_faults {
    unsigned spared;      /* a mask of enum volume: these have no faults */
    uint64_t sync_ns;     /* a sync takes up to twice as long */
    uint64_t stall_until; /* and none ends before */
    unsigned fail_sync;   /* permille */
    unsigned fail_write;  /* permille */
    unsigned fail_read;   /* permille; not through a mapping */
    bool low_space;       /* too little for a second store */
    bool full;            /* no file can be created or grow */
    bool direct;          /* knows O_DIRECT */
};
struct disk_faults *disk_faults(unsigned slot);
/* What was not synced is lost, or torn, or not. */
void disk_crash(unsigned slot);

/* Has loop_poll_ready called whenever the eventfd is readable. */
void calls_watch(int fd, uv_poll_t *poll);
void calls_unwatch(const uv_poll_t *poll);
/* Closes the life's descriptors. */
void calls_life_ended(const struct life *life);

#endif
