/* Runs tasks on the main loop, and background jobs on other threads.
 * Only the main loop calls these functions, unless they are marked otherwise. */
#ifndef CHORAD_NODE_ENGINE_WORK_H
#define CHORAD_NODE_ENGINE_WORK_H

#include "chorad/base/err.h"
#include "chorad/node_request.h"
#include <pthread.h>
#include <stdatomic.h>
#include <uv.h>

struct engine;

/* ---- common.c ---- */

uv_loop_t *engine_loop(const struct engine *engine);
/* Returns whether the caller is the loop's thread. Any thread, once Raft is open. */
bool engine_is_on_loop(const struct engine *engine);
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

/* Returns whether long jobs should end early, because the engine is stopping. Any thread. */
bool engine_cancels_jobs(const struct engine *engine);
/* Returns the same as a flag, for lower layers that poll one. Valid until engine_free. */
const atomic_bool *engine_cancel_flag(const struct engine *engine);

/* Keeps the engine open for another kind of asynchronous operation, until the matching
 * engine_release. */
void engine_hold(struct engine *engine);
void engine_release(struct engine *engine);
bool engine_is_held(const struct engine *engine);

#endif
