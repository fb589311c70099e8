/* Lets a workload or a checker take part in every run without changes to run.c or
 * member.c. All callbacks are optional. Parts are called in the order of their files. */
#ifndef SIM_PART_H
#define SIM_PART_H

#include "sim.h"

struct node_config;

struct part {
    /* The steps of a run, in this order. They run in the scheduler. */
    void (*choose)(
        void); /* draws its settings, after run.c has drawn its own */
    void (*start)(void);
    void (*end_faults)(void);
    void (*quiet)(void); /* must start no more writes */
    /* Returns NULL, or what it still waits for. The run fails after a time limit. */
    const char *(*unsettled)(void);
    void (*verify)(void); /* may call run_until and run_task */

    /* The steps of a life. The first four run on its main thread, and may block. */
    void (*configure)(struct life *life, struct node_config *config);
    void (*opened)(struct life *life);
    /* Polled when an orderly shutdown has begun. The node runs until it returns true. */
    bool (*drained)(struct life *life);
    /* Between node_stop and node_close of an orderly shutdown. */
    void (*stopping)(struct life *life);
    /* After a crash or a shutdown, also if it was never opened. Must not call it. */
    void (*ended)(struct life *life);

    struct part *next;
};

extern struct part *parts;

void part_add(struct part *part);

/* Defines a part: SIM_PART(name) = {.start = ...}; */
#define SIM_PART(name)                                                         \
    static struct part name;                                                   \
    __attribute__((constructor)) static void add_##name(void)                  \
    {                                                                          \
        part_add(&(name));                                                     \
    }                                                                          \
    static struct part name

#define PARTS_CALL(step, ...)                                                  \
    do {                                                                       \
        for (const struct part *p = parts; p != NULL; p = p->next)             \
            if (p->step != NULL)                                               \
                p->step(__VA_ARGS__);                                          \
    } while (0)

#endif
