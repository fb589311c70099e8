/* Reports each event-loop iteration to base/loop_timer.h. */
#include "loop_timing.h"

#include "chorad/base/check.h"
#include "chorad/base/loop_timer.h"
#include "chorad/base/units.h"

static void on_turn_over(uv_prepare_t *prepare)
{
    (void)prepare;
    loop_timer_end();
}

/* uv_now has the time at which the poll returned, truncated to milliseconds. It
 * is rounded up, so that the truncation adds no waiting time to the iteration.
 * On a 1000 Hz kernel, libuv reads a coarse clock, which can lag by a tick. */
static void on_after_poll(uv_check_t *check)
{
    loop_timer_polled((uv_now(check->loop) + 1) * NS_PER_MS);
}

void server_turns_start(struct server_turns *turns, uv_loop_t *loop)
{
    loop_timer_open();
    CHECK(uv_prepare_init(loop, &turns->before_poll) == 0);
    CHECK(uv_prepare_start(&turns->before_poll, on_turn_over) == 0);
    CHECK(uv_check_init(loop, &turns->after_poll) == 0);
    CHECK(uv_check_start(&turns->after_poll, on_after_poll) == 0);
}

void server_turns_close(struct server_turns *turns)
{
    uv_close((uv_handle_t *)&turns->before_poll, NULL);
    uv_close((uv_handle_t *)&turns->after_poll, NULL);
}
