/* chorad_sim: runs of the simulated cluster.
 *
 *   chorad_sim --seed 1 --count 2000     many, in as many processes as there
 *                                        are processors
 *   chorad_sim --seed 17 -v              one, and what happens in it
 *   chorad_sim --seed 1 --count 50 --twice   each twice: do they agree?
 *   chorad_sim --plant NAME ...          with that fault in the code
 *   chorad_sim --marks ...               counts the runs that reach each mark */
#include "checks/marks.h"
#include "chorad/base/log.h"
#include "faults/harm.h"
#include "plants/plant.h"
#include "run.h"
#include <errno.h>
#include <limits.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

struct options {
    uint64_t seed;
    uint64_t count;
    uint64_t seconds; /* starts seeds for this long; 0: no limit */
    unsigned jobs;
    bool verbose;
    bool logs;
    bool twice;
    bool until_found; /* wants the plant's rule to fail, and stops then */
    bool marks;       /* every mark must be reached */
};

/* What a child leaves for its parent. */
struct child {
    pid_t pid;
    uint64_t seed;
    int out;    /* what it prints, and at last its result */
    bool again; /* the second run of the same seed */
    uint64_t trace;
};

struct totals {
    uint64_t runs;
    uint64_t faults;
    uint64_t found; /* faults that the plant's rule has shown */
    uint64_t excused[EXCUSES];
    uint64_t dead_ends[DEAD_ENDS];
    uint64_t dead_end_seeds[DEAD_ENDS]; /* the last of each kind */
    uint64_t steps;
    uint64_t answers;
    uint64_t elections;
    uint64_t entries;
};

/* One that goes on for ever is a fault as well. */
static void limit_time(void)
{
    struct rlimit limit = {60, 60};

    (void)setrlimit(RLIMIT_CPU, &limit);
}

/* Each run begins with a new heap, whose page faults would take a fifth of its time. */
static void use_huge_pages(void)
{
    const uintptr_t huge = 2 << 20;
    uintptr_t from = ((uintptr_t)sbrk(0) + huge - 1) & ~(huge - 1);
    void *volatile grown;

    (void)mallopt(M_TOP_PAD, 256 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, INT_MAX);
    (void)mallopt(M_MMAP_THRESHOLD, 16 << 20);
    grown = mem_alloc(huge);
    free(grown);
    if ((uintptr_t)sbrk(0) > from)
        (void)madvise((void *)from, (uintptr_t)sbrk(0) - from, MADV_HUGEPAGE);
}

static int run_one(const struct options *o, uint64_t seed, int result_fd)
{
    log_set_level(o->logs ? LOG_DEBUG : LOG_FATAL);
    limit_time();
    use_huge_pages();
    struct run_result r = run(seed, o->verbose);
    marks_count_run();
    if (result_fd >= 0)
        return write(result_fd, &r, sizeof(r)) == sizeof(r) ? SIM_OK : 1;
    printf("seed %" PRIu64 ": %" PRIu64 " steps, %" PRIu64 " answers, %" PRIu64
           " elections, %" PRIu64 " entries, revision %" PRId64
           ", trace %016" PRIx64 "\n",
           seed, r.steps, r.answers, r.elections, r.entries, r.revision,
           r.trace);
    return SIM_OK;
}

/* Forked processes have equal addresses, which would hide a dependence on them. */
static void shift_heap(void)
{
    static void *volatile leaked;

    for (size_t size = 16; size < 1 << 20; size += size / 4)
        leaked = mem_alloc(size);
    (void)leaked;
}

static void start(const struct options *o, struct child *child, uint64_t seed)
{
    int fds[2];

    fflush(stdout);
    if (pipe(fds) != 0)
        exit(2);
    child->seed = seed;
    child->pid = fork();
    if (child->pid < 0)
        exit(2);
    if (child->pid == 0) {
        close(fds[0]);
        if (child->again)
            shift_heap();
        _exit(run_one(o, seed, fds[1]));
    }
    close(fds[1]);
    child->out = fds[0];
}

static void count_dead_ends(struct totals *totals, unsigned kinds,
                            uint64_t seed)
{
    for (unsigned i = 0; i < DEAD_ENDS; i++)
        if (kinds >> i & 1) {
            totals->dead_ends[i]++;
            totals->dead_end_seeds[i] = seed;
        }
}

/* True: it has shown no fault. */
static bool finish(struct child *child, int status, struct totals *totals)
{
    struct run_result r = {0};
    bool ok = WIFEXITED(status) && WEXITSTATUS(status) == SIM_OK &&
              read(child->out, &r, sizeof(r)) == sizeof(r);

    close(child->out);
    child->pid = 0;
    totals->runs++;
    if (ok && child->again && r.trace != child->trace) {
        printf("seed %" PRIu64 ": two runs differ\n", child->seed);
        ok = false;
    }
    if (!ok) {
        totals->faults++;
        printf("seed %" PRIu64 " failed", child->seed);
        if (WIFSIGNALED(status))
            printf(" by signal %d", WTERMSIG(status));
        printf("; to follow it: scripts/sim --seed %" PRIu64 " -v%s%s\n",
               child->seed, plant_name() != NULL ? " --plant " : "",
               plant_name() != NULL ? plant_name() : "");
    }
    totals->found += WIFEXITED(status) && WEXITSTATUS(status) == SIM_FOUND;
    totals->excused[r.excuse]++;
    count_dead_ends(totals, r.dead_ends, child->seed);
    totals->steps += r.steps;
    totals->answers += r.answers;
    totals->elections += r.elections;
    totals->entries += r.entries;
    child->trace = r.trace;
    return ok;
}

static struct child *find_child(struct child *children, unsigned n, pid_t pid)
{
    for (unsigned i = 0; i < n; i++)
        if (children[i].pid == pid)
            return &children[i];
    return NULL;
}

static uint64_t now_ms(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

/* Prints the runs without a verdict by reason, and returns their number. */
static uint64_t report_excuses(const struct totals *totals)
{
    uint64_t all = totals->runs - totals->excused[EXCUSE_NONE];

    printf("unavoidable loss, without a verdict: %" PRIu64 " runs\n", all);
    for (enum sim_excuse e = EXCUSE_NONE + 1; e < EXCUSES; e++)
        printf("%7" PRIu64 " %s\n", totals->excused[e], sim_excuse_text(e));
    return all;
}

static void report_dead_ends(const struct totals *totals)
{
    printf(
        "runs in which an operator empties a member despite --auto-rejoin:\n");
    for (enum dead_end kind = 0; kind < DEAD_ENDS; kind++) {
        printf("%7" PRIu64 " %s", totals->dead_ends[kind],
               harm_dead_end_text(kind));
        if (totals->dead_ends[kind] > 0)
            printf(" (such as seed %" PRIu64 ")", totals->dead_end_seeds[kind]);
        printf("\n");
    }
}

/* The limit is 1 %. A small sample gets more, because it could exceed that by chance. */
static uint64_t excuses_allowed(uint64_t runs)
{
    return runs < 1000 ? 5 + runs / 200 : runs / 100;
}

/* Prints the summary, and returns the exit status. */
static int report(const struct options *o, const struct totals *totals,
                  uint64_t took_ms)
{
    unsigned unreached = o->marks ? marks_report() : 0;
    uint64_t excused = report_excuses(totals);

    report_dead_ends(totals);
    printf("%" PRIu64 " runs, %" PRIu64 " failed; %.1f s; %" PRIu64
           " steps, %" PRIu64 " answers, %" PRIu64 " elections, %" PRIu64
           " entries\n",
           totals->runs, totals->faults, (double)took_ms / 1000, totals->steps,
           totals->answers, totals->elections, totals->entries);
    if (plant_name() != NULL)
        printf("%" PRIu64 " runs have found the plant\n", totals->found);
    if (o->until_found) {
        if (totals->found == 0)
            printf("error: no run has failed with \"%s\"\n", plant_rule());
        return totals->found > 0 ? 0 : 1;
    }
    if (excused > excuses_allowed(totals->runs)) {
        printf("error: more than 1 %% of the runs have no verdict; narrow the "
               "causes in promises.c\n");
        return 1;
    }
    if (o->marks && unreached > 0) {
        printf("error: %u of the marks above have 0 runs; "
               "extend the simulation, or remove those that are obsolete\n",
               unreached);
        return 1;
    }
    return totals->faults > 0 ? 1 : 0;
}

static int run_many(const struct options *o)
{
    struct child children[64] = {0};
    struct totals totals = {0};
    uint64_t began = now_ms();
    uint64_t next = o->seed;
    uint64_t end = o->seed + o->count;
    unsigned running = 0;

    while (running > 0 || next < end) {
        while (running < o->jobs && next < end) {
            struct child *child = find_child(children, o->jobs, 0);
            child->again = false;
            start(o, child, next++);
            running++;
        }
        int status;
        pid_t pid = wait(&status);
        struct child *child = find_child(children, o->jobs, pid);
        if (child == NULL)
            return 2;
        bool ok = finish(child, status, &totals);
        running--;
        if ((o->until_found ? totals.found > 0 : totals.faults >= 20) ||
            (o->seconds > 0 && (now_ms() - began) / 1000 >= o->seconds))
            end = next;
        if (ok && o->twice && !child->again) {
            child->again = true;
            start(o, child, child->seed);
            running++;
        }
    }
    if (o->seconds > 0)
        printf("to continue: --seed %" PRIu64 "\n", next);
    return report(o, &totals, now_ms() - began);
}

static int usage(void)
{
    printf("usage: chorad_sim [--seed N] [--count M | --seconds S] [--jobs J] "
           "[--twice] "
           "[-v] [--logs]\n"
           "                  [--plant NAME [--until-found]] [--plants] "
           "[--marks]\n");
    return 2;
}

int main(int argc, char **argv)
{
    struct options o = {
        .seed = 1, .count = 1, .jobs = (unsigned)sysconf(_SC_NPROCESSORS_ONLN)};

    for (int i = 1; i < argc; i++) {
        const char *arg = argv[i];
        const char *value = i + 1 < argc ? argv[i + 1] : NULL;
        if (strcmp(arg, "--seed") == 0 && value != NULL)
            o.seed = strtoull(argv[++i], NULL, 10);
        else if (strcmp(arg, "--count") == 0 && value != NULL)
            o.count = strtoull(argv[++i], NULL, 10);
        else if (strcmp(arg, "--seconds") == 0 && value != NULL) {
            o.seconds = strtoull(argv[++i], NULL, 10);
            if (o.seconds == 0)
                return usage();
        } else if (strcmp(arg, "--jobs") == 0 && value != NULL)
            o.jobs = (unsigned)strtoul(argv[++i], NULL, 10);
        else if (strcmp(arg, "--plant") == 0 && value != NULL) {
            if (!plant_choose(argv[++i]))
                return usage();
        } else if (strcmp(arg, "--plants") == 0)
            return plant_list(), 0;
        else if (strcmp(arg, "--until-found") == 0)
            o.until_found = true;
        else if (strcmp(arg, "--marks") == 0)
            o.marks = true;
        else if (strcmp(arg, "--twice") == 0)
            o.twice = true;
        else if (strcmp(arg, "-v") == 0)
            o.verbose = true;
        else if (strcmp(arg, "--logs") == 0)
            o.logs = true;
        else
            return usage();
    }
    if (o.until_found && plant_name() == NULL)
        return usage();
    if (o.jobs < 1 || o.jobs > 64)
        o.jobs = 2;
    if (o.seconds > 0)
        o.count = UINT64_MAX - o.seed;
    marks_init();
    if (o.count == 1 && !o.twice && !o.until_found && !o.marks)
        return run_one(&o, o.seed, -1);
    return run_many(&o);
}
