/* The queue of events, and all that a run draws from its seed: time, chance and
 * the trace, whose hash tells whether two runs were the same. */
#include "chorad/base/check.h"
#include "chorad/base/crc32c.h"
#include "plants/plant.h"
#include "sim.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct sim sim;
/* `stdout` is redirected while a command of chorad runs. */
static FILE *output;

/* ---- events ------------------------------------------------------------- */

struct event {
    uint64_t due_ns;
    uint64_t number; /* those of one moment come in this order */
    struct life *life;
    void (*run)(void *arg);
    void *arg;
};

static struct event *events; /* a binary heap */
static size_t event_count;
static size_t event_cap;
static uint64_t event_number;

static bool before(const struct event *a, const struct event *b)
{
    return a->due_ns != b->due_ns ? a->due_ns < b->due_ns
                                  : a->number < b->number;
}

static void push(struct event e)
{
    size_t at = event_count++;

    if (event_count > event_cap) {
        event_cap = event_cap ? event_cap * 2 : 1024;
        events = mem_realloc(events, event_cap * sizeof(*events));
    }
    for (; at > 0 && before(&e, &events[(at - 1) / 2]); at = (at - 1) / 2)
        events[at] = events[(at - 1) / 2];
    events[at] = e;
}

static struct event pop(void)
{
    struct event top = events[0];
    struct event last = events[--event_count];
    size_t at = 0;

    for (;;) {
        size_t child = 2 * at + 1;
        if (child + 1 < event_count &&
            before(&events[child + 1], &events[child]))
            child++;
        if (child >= event_count || !before(&events[child], &last))
            break;
        events[at] = events[child];
        at = child;
    }
    events[at] = last;
    return top;
}

void sim_schedule(uint64_t delay_ns, struct life *life, void (*run)(void *arg),
                  void *arg)
{
    push((struct event){sim.now_ns + delay_ns, ++event_number, life, run, arg});
}

void sim_at(uint64_t delay_ns, struct life *life, void (*run)(void *arg),
            void *arg)
{
    if (life != NULL)
        loop_post(&life->loop, delay_ns, run, arg);
    else
        sim_schedule(delay_ns, NULL, run, arg);
}

bool sim_step(void)
{
    if (event_count == 0)
        return false;
    struct event e = pop();
    CHECK(e.due_ns >= sim.now_ns);
    sim.now_ns = e.due_ns;
    sim.last_life = NULL;
    if (e.life != NULL && e.life->dead)
        return true;
    /* A process that is stopped finds everything when it goes on, in order. */
    if (e.life != NULL && e.life->paused_until > sim.now_ns) {
        e.due_ns = e.life->paused_until;
        push(e);
        return true;
    }
    sim.steps++;
    sim_note(e.due_ns);
    sim.life = e.life;
    e.run(e.arg);
    sim.life = NULL;
    if (sim.excuse != EXCUSE_NONE)
        longjmp(sim.end, 1);
    return true;
}

/* ---- chance ------------------------------------------------------------- */

uint64_t sim_below(uint64_t n)
{
    return prng_below(&sim.random, n);
}

uint64_t sim_between(uint64_t lo, uint64_t hi)
{
    return lo + prng_below(&sim.random, hi - lo + 1);
}

bool sim_chance(unsigned permille)
{
    return permille > 0 && prng_below(&sim.random, 1000) < permille;
}

/* ---- telling ------------------------------------------------------------ */

void sim_init(uint64_t seed, bool verbose)
{
    output = stdout;
    sim = (struct sim){
        .seed = seed,
        .now_ns = 1000 * SIM_S,
        .random = {seed},
        .verbose = verbose,
    };
}

void sim_note(uint64_t value)
{
    sim.trace = (sim.trace ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    sim.trace ^= sim.trace >> 29;
}

__attribute__((format(printf, 2, 0))) static void print_line(const char *prefix,
                                                             const char *fmt,
                                                             va_list args)
{
    (void)fprintf(output, "%10.6f %s",
                  (double)(sim.now_ns - 1000 * SIM_S) * 1e-9, prefix);
    (void)vfprintf(output, fmt, args);
    (void)fputc('\n', output);
    (void)fflush(output);
}

void sim_say(const char *fmt, ...)
{
    va_list args;

    if (!sim.verbose)
        return;
    va_start(args, fmt);
    print_line("", fmt, args);
    va_end(args);
}

void sim_fail(const char *fmt, ...)
{
    char text[1024];
    va_list args;

    va_start(args, fmt);
    print_line("FAULT: ", fmt, args);
    va_end(args);
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    _exit(plant_is_found_by(text) ? SIM_FOUND : SIM_FAILED);
}

const char *sim_excuse_text(enum sim_excuse excuse)
{
    static const char *const texts[EXCUSES] = {
        [EXCUSE_FORGOTTEN_VOTE] =
            "a member forgets its vote, and elects a second leader",
        [EXCUSE_FORGOTTEN_TERM] =
            "a member follows a leader that it had deposed",
        [EXCUSE_FORGOTTEN_ENTRY] =
            "a member elects a leader without an entry that it forgot",
        [EXCUSE_CLONE] = "a clone breaks a promise of its absent original",
    };

    return texts[excuse];
}

void sim_unavoidable(enum sim_excuse excuse)
{
    sim_say("the run ends with an unavoidable loss: %s",
            sim_excuse_text(excuse));
    sim.excuse = excuse;
    if (task_current() != NULL)
        task_park();
    longjmp(sim.end, 1);
}
