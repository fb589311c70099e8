/* Grants memory for large messages, and lets prompt senders overtake slow ones.
 *
 *   QUEUED --fair order--> PROMPT --too slow--> SLOW ----FIFO----> ADMITTED
 *      |                                         |                     ^
 *      '---- queued behind many slow ones -------'--> STOPPED --FIFO---'
 *
 * The bounds below are fractions of one shard's part of the budget (budget.h).
 *
 * A prompt message holds memory for its whole length. If it falls behind the
 * pace that completes it in two seconds, it becomes slow and holds only the
 * bytes that have arrived. It continues while slow messages hold at most a
 * quarter of the part, and is then stopped until it is admitted, which lets it
 * arrive to its end. The lengths of admitted messages may total half of the
 * part. Once large messages and executing requests hold more than half of the
 * part, a new message becomes prompt only if the prompt ones total at most an
 * eighth.
 *
 * A message is known to be slow only after a prompt phase, and the bytes that
 * arrive in that phase stay in memory. So once the lengths of slow messages
 * exceed half of the part, a message that has been queued for a second is
 * stopped *untried*, without a prompt phase. The queue then holds only recent
 * arrivals. While the queue is empty, the newest untried message gets its
 * prompt phase, within the slow messages' quarter.
 *
 * Incomplete messages cannot deadlock. Prompt and admitted ones need no further
 * grant, and a message waits only while one of those, or an executing request,
 * exists. A grant checks the bounds without counting the new message, so that a
 * message of any size can complete. */
#include "budget_internal.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"
#include "chorad/base/units.h"

#define GRACE_TICKS 3
#define GRACE_TICKS_MAX 15
#define PACE_TICKS 20
#define CROWD_TICKS 10
/* A prompt sender may have this multiple of its received bytes in flight. The
 * bytes in flight still arrive if its message is stopped, so the multiple is
 * lower while other messages wait. */
#define CREDIT_FACTOR 16
#define CONTENDED_CREDIT_FACTOR 4
/* A budget_window counts as this multiple of its size, because a client can use
 * it on several streams at once. */
#define WINDOW_WEIGHT 4

static size_t slow_bytes(const struct budget_part *part)
{
    return part_bytes(part, BUDGET_RESERVED) - part->lengths[BUDGET_PROMPT];
}

/* A reserved message becomes an executing request, so both kinds count against
 * the limit. */
static bool can_reserve(const struct budget_part *part)
{
    size_t executing = part_bytes(part, BUDGET_EXECUTING);
    size_t reserved = part_bytes(part, BUDGET_RESERVED);
    size_t prompt = part->lengths[BUDGET_PROMPT];

    if (reserved + executing <= part->limit / 2)
        return true;
    return prompt <= part->limit / 8 && prompt + executing <= part->limit / 2 &&
           reserved <= part->limit;
}

static unsigned *counter_of(const struct budget_reservation *r)
{
    return budget_is_queued(r) ? &r->account->queued_n
                               : &r->account->arriving_n;
}

static void charge_message(struct budget_reservation *r)
{
    bool is_whole = r->state == BUDGET_PROMPT || r->received > r->length;
    size_t *sum = &r->account->part->charged[r->state];

    if (budget_is_queued(r))
        return;
    *sum -= r->charged;
    budget_count(r->account, BUDGET_RESERVED, &r->charged,
                 is_whole ? r->length : r->received);
    *sum += r->charged;
}

/* The caller moves the message between the queues. */
static void set_message_state(struct budget_reservation *r,
                              enum budget_state state)
{
    size_t *lengths = r->account->part->lengths;
    size_t *charged = r->account->part->charged;

    charged[r->state] -= r->charged;
    charged[state] += r->charged;
    if (r->state != BUDGET_IDLE) {
        lengths[r->state] -= r->length;
        --*counter_of(r);
    }
    r->state = state;
    if (r->state != BUDGET_IDLE) {
        lengths[r->state] += r->length;
        ++*counter_of(r);
    }
    charge_message(r);
}

static void make_prompt(struct budget_reservation *r)
{
    r->ticks = 0;
    list_add(&r->account->part->prompt, &r->link);
    set_message_state(r, BUDGET_PROMPT);
}

bool budget_reserve(struct budget_account *account,
                    struct budget_reservation *reservation, size_t length,
                    void (*granted)(struct budget_reservation *reservation))
{
    struct budget_part *part = account->part;

    CHECK(reservation->state == BUDGET_IDLE);
    reservation->account = account;
    reservation->granted = granted;
    reservation->length = length;
    if (fair_queue_is_empty(&part->reservations) && can_reserve(part)) {
        make_prompt(reservation);
        return true;
    }
    set_message_state(reservation, BUDGET_QUEUED);
    reservation->ticks = 0;
    list_add(&part->queued, &reservation->link);
    fair_queue_add(&part->reservations, &account->reservations,
                   &reservation->item, length);
    return false;
}

void budget_progress(struct budget_reservation *r, size_t received)
{
    r->received = received;
    if (r->state != BUDGET_SLOW && r->state != BUDGET_ADMITTED)
        return;
    charge_message(r);
    if (r->state == BUDGET_SLOW &&
        slow_bytes(r->account->part) > r->account->part->limit / 4)
        set_message_state(r, BUDGET_STOPPED);
}

size_t budget_credit(const struct budget_reservation *r)
{
    size_t missing = r->length > r->received ? r->length - r->received : 0;
    const size_t *lengths;
    size_t factor;

    if (r->state != BUDGET_PROMPT)
        return r->state == BUDGET_ADMITTED ? missing : 0;
    lengths = r->account->part->lengths;
    factor = lengths[BUDGET_QUEUED] + lengths[BUDGET_STOPPED] > 0
                 ? CONTENDED_CREDIT_FACTOR
                 : CREDIT_FACTOR;
    return r->received < missing / factor ? r->received * factor : missing;
}

static void announce_grant(struct budget_reservation *r, bool has_waited)
{
    /* The client could not send while it was queued, so that time does not
     * count as a stall. */
    if (has_waited)
        r->account->slow_checks = 0;
    r->granted(r);
    budget_resume_readers(r->account);
}

static void grant_prompt(struct budget_reservation *r)
{
    list_remove(&r->link);
    make_prompt(r);
    announce_grant(r, true);
}

static bool can_try(const struct budget_part *part)
{
    return fair_queue_is_empty(&part->reservations) && can_reserve(part) &&
           !budget_is_tight(part) &&
           part->charged[BUDGET_PROMPT] + part->charged[BUDGET_SLOW] +
                   part->charged[BUDGET_STOPPED] <=
               part->limit / 4;
}

void budget_grant(struct budget_part *part)
{
    struct list *next;

    while (((next = list_first(&part->slow)) != NULL ||
            (next = list_first(&part->untried)) != NULL) &&
           part->lengths[BUDGET_ADMITTED] <= part->limit / 2 &&
           part_bytes(part, BUDGET_EXECUTING) <= part->limit / 2) {
        struct budget_reservation *r =
            container_of(next, struct budget_reservation, link);
        bool has_waited = budget_is_queued(r);

        list_remove(&r->link);
        set_message_state(r, BUDGET_ADMITTED);
        announce_grant(r, has_waited);
    }
    while (!fair_queue_is_empty(&part->reservations) && can_reserve(part))
        grant_prompt(container_of(fair_queue_take(&part->reservations),
                                  struct budget_reservation, item));
    while (!list_is_empty(&part->untried) && can_try(part))
        grant_prompt(
            container_of(part->untried.prev, struct budget_reservation, link));
}

/* If slow messages crowd the part, stops the messages that have been queued for
 * CROWD_TICKS. It does nothing while many requests are executing, because the
 * queue may then be waiting for those and not for slow senders. */
static void stop_crowd(struct budget_part *part)
{
    size_t slow = part->lengths[BUDGET_SLOW] + part->lengths[BUDGET_STOPPED] +
                  part->lengths[BUDGET_ADMITTED];

    if (slow <= part->limit / 2 ||
        part_bytes(part, BUDGET_EXECUTING) > part->limit / 8)
        return;
    LIST_FOR_EACH (link, &part->queued) {
        struct budget_reservation *r =
            container_of(link, struct budget_reservation, link);

        if (++r->ticks <= CROWD_TICKS)
            continue;
        fair_queue_remove(&part->reservations, &r->item);
        list_remove(link);
        list_add(&part->untried, link);
        set_message_state(r, BUDGET_STOPPED);
    }
}

/* Returns the ticks before a prompt message's pace is checked. They include
 * three round trips, which a distant client needs to get all its flow-control
 * credit. */
static unsigned grace_ticks(const struct budget_account *account)
{
    uint64_t ticks =
        GRACE_TICKS + 3 * account->round_trip_ns / (BUDGET_TICK_MS * NS_PER_MS);

    return ticks < GRACE_TICKS_MAX ? (unsigned)ticks : GRACE_TICKS_MAX;
}

void budget_check_pace(struct budget_part *part)
{
    stop_crowd(part);
    LIST_FOR_EACH (link, &part->prompt) {
        struct budget_reservation *r =
            container_of(link, struct budget_reservation, link);
        unsigned grace = grace_ticks(r->account);

        /* A throttled client cannot send, so that time does not count. */
        if (r->account->wait != BUDGET_READS || ++r->ticks <= grace)
            continue;
        if (r->ticks - grace < PACE_TICKS &&
            r->received >= r->length / PACE_TICKS * (r->ticks - grace))
            continue;
        list_remove(link);
        list_add(&part->slow, link);
        set_message_state(r, BUDGET_SLOW);
    }
    budget_grant(part);
}

size_t budget_required_rate(const struct budget_part *part)
{
    if (part->lengths[BUDGET_QUEUED] > 0 &&
        slow_bytes(part) > part->limit - part->limit / 8)
        return BUDGET_STALL_BYTES;
    return part->lengths[BUDGET_STOPPED] > 0 ? BUDGET_STALL_LOW_BYTES : 0;
}

void budget_release(struct budget_reservation *r)
{
    r->received = 0;
    if (r->state == BUDGET_IDLE)
        return;
    if (r->state == BUDGET_QUEUED)
        fair_queue_remove(&r->account->part->reservations, &r->item);
    if (r->state != BUDGET_ADMITTED)
        list_remove(&r->link);
    set_message_state(r, BUDGET_IDLE);
    budget_grant(r->account->part);
    budget_resume_readers(r->account);
}

bool budget_set_window(struct budget_part *part, struct budget_window *window,
                       size_t bytes)
{
    size_t total = part->window_bytes - window->bytes + bytes;

    if (bytes > window->bytes &&
        (total > part->limit / 2 / WINDOW_WEIGHT ||
         part->lengths[BUDGET_QUEUED] > 0 || budget_is_tight(part)))
        return false;
    if (window->bytes > 0)
        list_remove(&window->link);
    if (bytes > 0)
        list_add(&part->windows, &window->link);
    part->window_bytes = total;
    window->bytes = bytes;
    return true;
}
