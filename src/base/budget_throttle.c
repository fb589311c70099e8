/* Decides which accounts (connections) may read more requests, and which have
 * stalled. The overdraft is the right of one account at a time to keep reading
 * while memory is scarce, so that it can complete its partial requests. */
#include "budget_internal.h"

#include "chorad/base/check.h"
#include "chorad/base/queue.h"

/* An account needs no overdraft for up to this many bytes of incomplete
 * requests: one message without a reservation, and headers of ordinary size. */
#define ONE_REQUEST_BYTES (BUDGET_MESSAGE_BYTES + BUDGET_SMALL_BYTES)
/* An account loses the overdraft after this many ticks, so that a slow client
 * cannot keep it. */
#define OVERDRAFT_TICKS 2

static size_t codec_bytes(const struct budget_part *part)
{
    return part_bytes(part, BUDGET_RECEIVING) +
           part_bytes(part, BUDGET_EXECUTING);
}

bool budget_is_tight(const struct budget_part *part)
{
    return codec_bytes(part) > part->limit / 4;
}

static size_t request_share(const struct budget_part *part)
{
    size_t receiving = part->holders_n[BUDGET_RECEIVING];
    size_t executing = part->holders_n[BUDGET_EXECUTING];
    size_t n = receiving > executing ? receiving : executing;

    return part->limit / 4 / (n > 0 ? n : 1);
}

/* HTTP/2 clients interleave the frames of their streams, so an account's
 * incomplete requests can exceed its share before any of them is complete. */
static bool needs_overdraft(const struct budget_account *account)
{
    size_t receiving = account->bytes[BUDGET_RECEIVING];

    return receiving > ONE_REQUEST_BYTES && budget_is_tight(account->part) &&
           receiving > request_share(account->part);
}

static enum budget_wait reason_to_wait(const struct budget_account *account)
{
    const struct budget_part *part = account->part;
    size_t executing = account->bytes[BUDGET_EXECUTING];
    size_t held = account->bytes[BUDGET_RECEIVING] + executing;

    if (held <= BUDGET_SMALL_BYTES || !budget_is_tight(part) ||
        part->overdraft == account)
        return BUDGET_READS;
    if (codec_bytes(part) <= part->limit / 2 &&
        (account->urgent_n > 0 || held <= request_share(part)))
        return BUDGET_READS;
    if (executing > 0)
        return BUDGET_AWAITS_OWN;
    /* An account that is receiving a large message must not wait for the
     * overdraft, because other accounts may be waiting for the memory that is
     * reserved for that message. */
    if (account->arriving_n > 0 || !needs_overdraft(account))
        return BUDGET_READS;
    return BUDGET_AWAITS_OVERDRAFT;
}

static void end_wait(struct budget_account *account)
{
    if (account->wait == BUDGET_READS)
        return;
    if (account->wait == BUDGET_AWAITS_OVERDRAFT)
        list_remove(&account->in_overdraft_queue);
    list_remove(&account->in_waiters);
    account->wait = BUDGET_READS;
    account->was_throttled = true;
    part_add(&account->part->throttled_n, SIZE_MAX);
}

static void resume_account(struct budget_account *account)
{
    end_wait(account);
    account->resume(account->resume_arg);
}

static void review_wait(struct budget_account *account)
{
    if (account->wait != BUDGET_READS &&
        reason_to_wait(account) != account->wait)
        resume_account(account);
}

/* Gives a free overdraft to the first waiting account, unless executing
 * requests exceed a quarter of the part: the account's requests would add to
 * them. */
static void pass_overdraft(struct budget_part *part)
{
    struct list *first = list_first(&part->overdraft_queue);

    if (first == NULL || part->overdraft != NULL ||
        part_bytes(part, BUDGET_EXECUTING) > part->limit / 4)
        return;
    part->overdraft =
        container_of(first, struct budget_account, in_overdraft_queue);
    part->overdraft_ticks = 0;
    resume_account(part->overdraft);
}

void budget_resume_readers(struct budget_account *account)
{
    struct budget_part *part = account->part;

    if (part->overdraft == account &&
        (!needs_overdraft(account) ||
         account->bytes[BUDGET_EXECUTING] > part->limit / 4))
        part->overdraft = NULL;
    review_wait(account);
    pass_overdraft(part);
}

bool budget_may_read(struct budget_account *account)
{
    struct budget_part *part = account->part;

    if (account->wait != BUDGET_READS)
        return false;
    if (part->overdraft == account)
        budget_resume_readers(account);
    account->wait = reason_to_wait(account);
    if (account->wait == BUDGET_READS)
        return true;
    part_add(&part->throttled_n, 1);
    list_add(&part->waiters, &account->in_waiters);
    if (account->wait == BUDGET_AWAITS_OWN)
        return false;
    if (account->urgent_n > 0)
        list_add_first(&part->overdraft_queue, &account->in_overdraft_queue);
    else
        list_add(&part->overdraft_queue, &account->in_overdraft_queue);
    pass_overdraft(part);
    return false;
}

void budget_stop_reading(struct budget_account *account)
{
    end_wait(account);
    if (account->part->overdraft != account)
        return;
    account->part->overdraft = NULL;
    pass_overdraft(account->part);
}

bool budget_needs_ticks(const struct budget_part *part)
{
    return part->overdraft != NULL || budget_is_tight(part) ||
           !list_is_empty(&part->waiters) ||
           part->lengths[BUDGET_QUEUED] + part->lengths[BUDGET_PROMPT] +
                   part->lengths[BUDGET_STOPPED] >
               0 ||
           part_bytes(part, BUDGET_SENDING) > part->limit / 4;
}

void budget_tick(struct budget_part *part)
{
    /* The overdraft's holder is never throttled, because all accounts that wait
     * for the overdraft depend on its progress. */
    CHECK(part->overdraft == NULL || part->overdraft->wait == BUDGET_READS);
    if (part->overdraft != NULL && ++part->overdraft_ticks >= OVERDRAFT_TICKS)
        part->overdraft = NULL;
    budget_check_pace(part);
    LIST_FOR_EACH (link, &part->waiters)
        review_wait(container_of(link, struct budget_account, in_waiters));
    pass_overdraft(part);
}

static bool blocks_others(const struct budget_account *account, size_t moved)
{
    if (moved < BUDGET_STALL_LOW_BYTES &&
        budget_is_exceeded(account, BUDGET_SENDING))
        return true;
    if (account->arriving_n > 0 && moved < budget_required_rate(account->part))
        return true;
    /* A client cannot complete a message that is queued for memory, so its
     * incomplete requests are then no sign of a stall. */
    return account->queued_n == 0 &&
           budget_is_exceeded(account, BUDGET_RECEIVING);
}

bool budget_is_stalled(struct budget_account *account, size_t moved)
{
    bool throttled = account->was_throttled || account->wait != BUDGET_READS;

    /* An account that waits for its own requests must have some executing.
     * Otherwise it could wait for as long as other clients keep memory
     * scarce. */
    CHECK(account->wait != BUDGET_AWAITS_OWN ||
          account->bytes[BUDGET_EXECUTING] > 0);
    account->was_throttled = false;
    if (throttled || moved >= BUDGET_STALL_BYTES ||
        !blocks_others(account, moved))
        account->slow_checks = 0;
    else
        account->slow_checks++;
    return account->slow_checks >= BUDGET_STALL_CHECKS;
}
