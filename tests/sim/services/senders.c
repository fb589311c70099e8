/* Simulates connections whose requests arrive gradually. They share a shard's memory
 * budget with the real calls. Time is counted in steps of a timer on that shard, so a
 * paused member breaks no rule. */
#include "senders.h"

#include "api_client.h"
#include "base/budget_internal.h"
#include "chorad/connection.h"
#include "plants/plant.h"

#define STEP_NS (50 * SIM_MS)
#define SENDERS 12
/* The budget needs four of its ticks to recognize a slow sender. */
#define RECOGNIZED_STEPS 20
/* A slow message takes longer, and all other senders' first ticks take less. */
#define PROMPT_WAIT_STEPS 100
#define STUCK_STEPS 20

enum sender_kind {
    SENDS_PROMPTLY,
    SENDS_SLOWLY,
    SENDS_INTERLEAVED /* many small requests, which complete together */
};

struct sender {
    enum sender_kind kind;
    struct budget_account *account;
    struct budget_reservation reservation;
    size_t length; /* 0: no request is arriving */
    size_t received;
    size_t step_bytes;
    size_t receiving;
    size_t executing;
    unsigned finishes; /* the chance per step that they do, in 1000 */
    unsigned
        read_steps; /* in a row: the budget counts no tick while it throttles */
    unsigned needless_steps; /* waited although the memory was available */
    bool is_throttled;
};

struct senders {
    struct shard *shard;
    struct shard_timer timer;
    struct loop_task start;
    struct loop_task stop;
    struct sender all[SENDERS];
    unsigned stuck_steps;
};

static void on_resume(void *arg)
{
    ((struct sender *)arg)->is_throttled = false;
}

static void on_granted(struct budget_reservation *reservation)
{
    (void)reservation;
}

static void begin_request(struct sender *s)
{
    size_t limit = s->account->part->limit;

    s->received = s->read_steps = s->needless_steps = 0;
    if (s->kind == SENDS_INTERLEAVED) {
        s->length = sim_between(limit / 8, limit / 2);
        s->step_bytes = s->length / sim_between(2, 8);
        return;
    }
    s->length = sim_between(limit / 16, limit / 8);
    s->step_bytes = s->kind == SENDS_PROMPTLY
                        ? s->length
                        : s->length / sim_between(120, 200) + 1;
    (void)budget_reserve(s->account, &s->reservation, s->length, on_granted);
}

static void end_request(struct sender *s, size_t executing)
{
    budget_charge(s->account, BUDGET_EXECUTING, &s->executing, executing);
    budget_charge(s->account, BUDGET_RECEIVING, &s->receiving, 0);
    budget_release(&s->reservation);
    s->length = 0;
}

/* Returns false if the sender has to wait. */
static bool read_step(struct sender *s)
{
    if (s->is_throttled || budget_is_queued(&s->reservation))
        return false;
    /* on_resume may run before the call returns. */
    s->is_throttled = true;
    if (!budget_may_read(s->account)) {
        s->read_steps = 0;
        return false;
    }
    s->is_throttled = false;
    s->read_steps++;
    s->received += s->step_bytes;
    if (s->received >= s->length)
        end_request(s, s->length);
    else if (s->kind == SENDS_INTERLEAVED)
        budget_charge(s->account, BUDGET_RECEIVING, &s->receiving, s->received);
    else
        budget_progress(&s->reservation, s->received);
    return true;
}

static void check_sender(struct sender *s)
{
    const struct budget_part *part = s->account->part;

    if (s->kind == SENDS_INTERLEAVED) {
        s->needless_steps = s->is_throttled && !budget_is_tight(part)
                                ? s->needless_steps + 1
                                : 0;
        SIM_RULE(s->needless_steps < STUCK_STEPS,
                 "a connection stays throttled although memory is free");
    } else if (s->kind == SENDS_PROMPTLY) {
        s->needless_steps += part_bytes(part, BUDGET_EXECUTING) == 0;
        SIM_RULE(s->needless_steps < PROMPT_WAIT_STEPS,
                 "a prompt sender waits for slow ones");
    } else if (s->reservation.state == BUDGET_STOPPED) {
        s->needless_steps +=
            part->lengths[BUDGET_ADMITTED] <= part->limit / 2 &&
            part_bytes(part, BUDGET_EXECUTING) <= part->limit / 2;
        SIM_RULE(s->needless_steps < STUCK_STEPS,
                 "a slow sender is not admitted although memory is free");
    } else if (s->read_steps > RECOGNIZED_STEPS) {
        SIM_RULE(s->account->bytes[BUDGET_RESERVED] <= s->received,
                 "a slow sender holds %zu bytes, but has sent %zu",
                 s->account->bytes[BUDGET_RESERVED], s->received);
    }
}

static void step_all(struct shard_timer *timer)
{
    struct senders *senders = container_of(timer, struct senders, timer);
    bool moves =
        part_bytes(shard_account(senders->shard)->part, BUDGET_EXECUTING) > 0;
    bool waits = false;

    for (struct sender *s = senders->all; s < senders->all + SENDERS; s++) {
        if (s->executing > 0 && sim_chance(s->finishes))
            budget_charge(s->account, BUDGET_EXECUTING, &s->executing, 0);
        if (s->length == 0 && api_phase < API_QUIET && sim_chance(50))
            begin_request(s);
        if (api_phase >= API_QUIET)
            end_request(s, 0);
        if (s->length > 0 && read_step(s))
            moves = true;
        waits |= s->length > 0;
        if (s->length > 0)
            check_sender(s);
    }
    senders->stuck_steps = waits && !moves ? senders->stuck_steps + 1 : 0;
    SIM_RULE(senders->stuck_steps < STUCK_STEPS,
             "half-received requests wait for each other");
    shard_timer_set(senders->shard, timer,
                    shard_now_ns(senders->shard) + STEP_NS);
}

static void start_on_shard(struct loop_task *task)
{
    struct senders *senders = container_of(task, struct senders, start);

    for (struct sender *s = senders->all; s < senders->all + SENDERS; s++) {
        s->kind = sim_chance(600)   ? SENDS_SLOWLY
                  : sim_chance(500) ? SENDS_PROMPTLY
                                    : SENDS_INTERLEAVED;
        s->finishes = sim_chance(200) ? 15 : 300;
        s->account = budget_account_new(shard_account(senders->shard)->part);
        s->account->resume = on_resume;
        s->account->resume_arg = s;
    }
    shard_timer_init(&senders->timer, step_all);
    step_all(&senders->timer);
}

static void stop_on_shard(struct loop_task *task)
{
    struct senders *senders = container_of(task, struct senders, stop);

    shard_timer_clear(senders->shard, &senders->timer);
    for (struct sender *s = senders->all; s < senders->all + SENDERS; s++) {
        budget_stop_reading(s->account);
        end_request(s, 0);
        budget_account_unref(s->account);
    }
}

struct senders *senders_start(struct shard *shard)
{
    struct senders *senders = mem_zalloc(sizeof(*senders));

    senders->shard = shard;
    senders->start.run = start_on_shard;
    senders->stop.run = stop_on_shard;
    shard_post(shard, &senders->start);
    return senders;
}

void senders_stop(struct senders *senders)
{
    shard_post(senders->shard, &senders->stop);
}

PLANT(announced_held, "announced-held",
      "a slow sender keeps the memory for its announced length",
      "a slow sender holds|a prompt sender waits", FOCUS_SENDERS);
PLANT(throttle_kept, "throttle-kept",
      "a throttled connection resumes only if its own charges change",
      "a connection stays throttled", FOCUS_SENDERS);
PLANT(stopped_forever, "stopped-forever",
      "a slow message that was stopped is never admitted",
      "a slow sender is not admitted", FOCUS_SENDERS);

SIM_WRAP(void, budget_check_pace, struct budget_part *part)
{
    if (!announced_held.on)
        __real_budget_check_pace(part);
}

SIM_WRAP(void, budget_tick, struct budget_part *part)
{
    if (throttle_kept.on)
        budget_check_pace(part);
    else
        __real_budget_tick(part);
}

SIM_WRAP(void, budget_progress, struct budget_reservation *r, size_t received)
{
    __real_budget_progress(r, received);
    if (stopped_forever.on && r->state == BUDGET_STOPPED) {
        list_remove(&r->link);
        list_init(&r->link);
    }
}
