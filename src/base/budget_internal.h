/* Declares what the files of the memory budget share. */
#ifndef CHORAD_BASE_BUDGET_INTERNAL_H
#define CHORAD_BASE_BUDGET_INTERNAL_H

#include "chorad/base/budget.h"

static inline size_t part_bytes(const struct budget_part *part,
                                enum budget_kind kind)
{
    return atomic_load_explicit(&part->bytes[kind], memory_order_relaxed);
}

/* Adds modulo SIZE_MAX + 1. With one writer, this needs no atomic addition. */
static inline void part_add(_Atomic size_t *counter, size_t n)
{
    size_t now = atomic_load_explicit(counter, memory_order_relaxed);

    atomic_store_explicit(counter, now + n, memory_order_relaxed);
}

/* Changes the account's counter, but not the part's bytes. */
void budget_count_account(struct budget_account *account, enum budget_kind kind,
                          size_t *charged, size_t bytes);
/* Changes the counters only; wakes no account. */
void budget_count(struct budget_account *account, enum budget_kind kind,
                  size_t *charged, size_t bytes);
/* Resumes the accounts that a change of this one allows to read. */
void budget_resume_readers(struct budget_account *account);
/* Grants the queued reservations that fit. */
void budget_grant(struct budget_part *part);
/* Takes the unused memory back from prompt messages that arrive too slowly. */
void budget_check_pace(struct budget_part *part);
/* Returns the bytes per second below which an arriving message has stalled; 0 if no
 * other message waits for it. */
size_t budget_required_rate(const struct budget_part *part);

#endif
