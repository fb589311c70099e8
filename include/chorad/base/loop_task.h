/* Declares the task that one thread posts to the event loop of another. */
#ifndef CHORAD_BASE_LOOP_TASK_H
#define CHORAD_BASE_LOOP_TASK_H

#include "chorad/base/queue.h"

/* Embedded in the posted object, which must stay valid until `run` is called on the
 * loop's thread. A task is in one queue at a time; `run` may post it again or free it. */
struct loop_task {
    struct queue_node node;
    void (*run)(struct loop_task *task);
};

#endif
