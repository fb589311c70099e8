/* Runs tasks on the main loop, and background jobs on other threads.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_WORK_H
#define CHORAD_NODE_ENGINE_WORK_H

#include "chorad/base/err.h"
#include "chorad/node_request.h"
#include <pthread.h>

struct engine;

/* ---- common.c ---- */

/* Queues `run` for the loop. Tasks run in order, also during shutdown. Any thread. */
void engine_run(struct engine *engine, struct loop_task *task);

/* ---- work.c: background jobs, which engine_detach waits for ---- */

/* Runs blocking work on libuv's pool, after earlier work of the same queue. */
void engine_work(struct engine *engine, struct node_work *work);

/* A long job with its own thread. Embedded in its owner, which sets the first three
 * fields and keeps it valid until `done` is called. */
struct engine_thread {
    const char *name;
    /* Runs on the thread. Shutdown waits for it, so its owner must make it return. */
    int (*run)(struct engine_thread *thread, struct errmsg *msg);
    /* Runs on the loop, after the thread has exited. May free or restart the job. */
    void (*done)(struct engine_thread *thread);

    bool running; /* from engine_start_thread until `done` is called */
    /* For `done`: the result of `run`, or the error of creating the thread. */
    int err;
    struct errmsg msg;

    /* Private to work.c. */
    struct engine *engine;
    pthread_t id;
    bool joinable;
    struct loop_task ended;
};
/* Starts the job, which must not be running. `done` is always called, but not before
 * this returns. */
void engine_start_thread(struct engine *engine, struct engine_thread *thread);

/* Keeps the engine open for another kind of asynchronous operation, until the matching
 * engine_release. */
void engine_hold(struct engine *engine);
void engine_release(struct engine *engine);
bool engine_is_held(const struct engine *engine);

/* ---- parts of struct engine ---- */

/* wake.c */
struct wake {
    uv_poll_t poll;
    uv_prepare_t before_poll;
    int fd;
    atomic_uint state;
    void (*turn)(void *arg);
    void *arg;
};

/* work.c: jobs that wait for a thread of the queue. */
struct work_queue {
    struct list waiting;
    unsigned running;
};

#endif
