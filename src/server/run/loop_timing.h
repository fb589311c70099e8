/* Reports the start and end of each event-loop iteration to
 * chorad/base/loop_timer.h. */
#ifndef CHORAD_SERVER_LOOP_TIMING_H
#define CHORAD_SERVER_LOOP_TIMING_H

#include <uv.h>

struct server_turns {
    uv_prepare_t before_poll;
    uv_check_t after_poll;
};

/* Starts the reporting. Call it before any other handle is started: libuv runs
 * prepare handles in reverse order of starting, and this one must run last. */
void server_turns_start(struct server_turns *turns, uv_loop_t *loop);
/* Closes the handles, which takes one more event-loop iteration. */
void server_turns_close(struct server_turns *turns);

#endif
