/* Grants memory for large messages, in fair order among the accounts. */
#include "budget_internal.h"

#include "chorad/base/queue.h"

/* A message becomes an executing request, so both count. The last reservation
 * may exceed the bound: a message of any size gets through. */
static bool can_reserve(const struct budget_part *part)
{
    return part_bytes(part, BUDGET_RESERVED) +
               part_bytes(part, BUDGET_EXECUTING) <=
           part->limit / 2;
}

bool budget_lacks_reservations(const struct budget_part *part)
{
    return !fair_queue_is_empty(&part->reservations) &&
           part_bytes(part, BUDGET_RESERVED) > part->limit / 4;
}

bool budget_reserve(struct budget_account *account,
                    struct budget_reservation *reservation, size_t bytes,
                    void (*granted)(struct budget_reservation *reservation))
{
    struct budget_part *part = account->part;

    reservation->account = account;
    if (fair_queue_is_empty(&part->reservations) && can_reserve(part)) {
        budget_count(account, BUDGET_RESERVED, &reservation->charged, bytes);
        return true;
    }
    reservation->granted = granted;
    reservation->wanted = bytes;
    account->queued_n++;
    fair_queue_add(&part->reservations, &account->reservations,
                   &reservation->item, bytes);
    return false;
}

void budget_grant(struct budget_part *part)
{
    while (!fair_queue_is_empty(&part->reservations) && can_reserve(part)) {
        struct budget_reservation *r =
            container_of(fair_queue_take(&part->reservations),
                         struct budget_reservation, item);

        budget_count(r->account, BUDGET_RESERVED, &r->charged, r->wanted);
        r->wanted = 0;
        r->account->queued_n--;
        /* The time in the queue was not the client's fault. */
        r->account->slow_checks = 0;
        r->granted(r);
        budget_resume_readers(r->account);
    }
}

void budget_release(struct budget_reservation *reservation)
{
    struct budget_account *account = reservation->account;

    if (budget_is_queued(reservation)) {
        fair_queue_remove(&account->part->reservations, &reservation->item);
        reservation->wanted = 0;
        account->queued_n--;
    } else if (reservation->charged > 0) {
        budget_charge(account, BUDGET_RESERVED, &reservation->charged, 0);
    }
}
