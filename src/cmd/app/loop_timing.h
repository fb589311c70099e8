/* Reports the start and end of each event-loop iteration to
 * chorad/base/loop_timer.h. */
#ifndef CHORAD_APP_TURNS_H
#define CHORAD_APP_TURNS_H

#include <uv.h>

struct app_turns {
    uv_prepare_t before_poll;
    uv_check_t after_poll;
};

/* Starts the reporting. Call it before any other handle is started: libuv runs
 * prepare handles in reverse order of starting, and this one must run last. */
void app_turns_start(struct app_turns *turns, uv_loop_t *loop);
/* Closes the handles, which takes one more event-loop iteration. */
void app_turns_close(struct app_turns *turns);

#endif
