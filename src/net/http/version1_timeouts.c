/* Disconnects slow HTTP/1.1 clients. Each 16 KiB of a body that the handler
 * receives, or of output that the client accepts, extends the input or output
 * deadline by a second. The output deadline is at most SEND_NS away. */
#include "internal.h"

#include "chorad/base/units.h"

/* The timeouts for receiving a body, and for the client to read queued
 * output. */
#define BODY_NS (60 * NS_PER_S)
#define SEND_NS (60 * NS_PER_S)
#define NS_PER_BYTE (NS_PER_S / 16384)

/* The timer is only ever moved earlier, and checks the current deadlines when
 * it fires. Most requests therefore do not touch it. */
static void set_talk_timer(struct talk *t)
{
    uint64_t at_ns = t->in_by_ns < t->out_by_ns ? t->in_by_ns : t->out_by_ns;

    if (at_ns >= t->late_ns)
        return;
    t->late_ns = at_ns;
    shard_timer_set(t->x.shard, &t->late, at_ns);
}

/* Extends the output deadline for the bytes delivered since the last check.
 * Written bytes would not show a slow client's progress: Linux reports a full
 * socket as writable only after a third of its buffer has drained. */
static void buy_output_time(struct talk *t, uint64_t now_ns)
{
    uint64_t delivered = connection_delivered(t->connection);
    uint64_t most_ns = now_ns + SEND_NS;

    if (connection_is_sent(t->connection)) {
        t->out_by_ns = UINT64_MAX;
        return;
    }
    if (t->out_by_ns == UINT64_MAX || delivered <= t->delivered)
        return;
    t->out_by_ns += (delivered - t->delivered) * NS_PER_BYTE;
    if (t->out_by_ns > most_ns)
        t->out_by_ns = most_ns;
    t->delivered = delivered;
}

static void check_talk_time(struct shard_timer *timer)
{
    struct talk *t = container_of(timer, struct talk, late);
    uint64_t now_ns = shard_now_ns(t->x.shard);

    t->late_ns = UINT64_MAX;
    buy_output_time(t, now_ns);
    if (now_ns >= t->in_by_ns || now_ns >= t->out_by_ns)
        connection_abort(t->connection);
    else
        set_talk_timer(t);
}

void talk_time_open(struct talk *t)
{
    shard_timer_init(&t->late, check_talk_time);
    t->late_ns = t->in_by_ns = t->out_by_ns = UINT64_MAX;
}

void talk_wait(struct talk *t, uint64_t ns)
{
    t->in_by_ns = ns == UINT64_MAX ? UINT64_MAX : shard_now_ns(t->x.shard) + ns;
    set_talk_timer(t);
}

/* No deadline applies while the handler receives a streamed body
 * (HTTP_ENDLESS), or while the server itself delays reading. A body that is
 * discarded after the response always has a deadline. */
void talk_wait_for_body(struct talk *t)
{
    bool waits = t->state == SENDING ||
                 (t->x.taken && !t->x.paused && t->x.body_max != HTTP_ENDLESS &&
                  !budget_is_queued(&t->reservation));

    talk_wait(t, waits && talk_has_more(t) ? BODY_NS : UINT64_MAX);
}

void talk_body_came(struct talk *t, size_t bytes)
{
    if (t->in_by_ns != UINT64_MAX)
        t->in_by_ns += bytes * NS_PER_BYTE;
}

void talk_begin_output(struct talk *t)
{
    if (connection_is_sent(t->connection)) {
        t->out_by_ns = shard_now_ns(t->x.shard) + SEND_NS;
        set_talk_timer(t);
    }
    connection_want_output(t->connection);
}
