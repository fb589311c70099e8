/* Accounts for the memory of client requests and responses, and decides which
 * connection must wait when it is scarce. It has no clock and does no I/O.
 *
 * A member has one *budget*. Each shard has a *part* of it, and each connection
 * an *account* in its shard's part. Only the shard's thread uses the part and
 * its accounts, so a charge costs no lock. An account's *share* of an amount is
 * that amount divided by the accounts that compete for it.
 *
 *   requests fill 1/4 of a part: accounts above their share are throttled
 *   requests fill 1/2 of a part: all but the smallest accounts are throttled
 *   all parts exceed the limit:  accounts above their share are refused
 *
 * Throttling cannot deadlock. An account waits either for its own executing
 * requests, which finish without the client, or for the *overdraft*: the right
 * of one account at a time to read on until its partial requests are complete.
 *
 * An account resumes at once if its own charges end its wait, and otherwise at
 * the next tick, which checks every waiting account.
 *
 * Callbacks run inside these functions and must not call them. */
#ifndef CHORAD_BASE_BUDGET_H
#define CHORAD_BASE_BUDGET_H

#include "chorad/base/fair_queue.h"
#include "chorad/base/list.h"
#include "chorad/base/map.h"
#include "chorad/base/mem.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

enum budget_kind {
    BUDGET_RECEIVING, /* headers and first bytes of incomplete requests */
    BUDGET_RESERVED,  /* large incomplete messages; see budget_reserve.c */
    BUDGET_EXECUTING, /* requests that finish without the client */
    BUDGET_WAITING,   /* held by streams, lock waiters and exempt calls */
    BUDGET_SENDING,   /* responses that the client has not read */
    BUDGET_KINDS
};

/* The states of a large message; budget_reserve.c has the transitions. */
enum budget_state {
    BUDGET_IDLE,
    BUDGET_QUEUED,   /* waits for memory for its whole length */
    BUDGET_PROMPT,   /* holds that memory while it arrives quickly */
    BUDGET_SLOW,     /* holds only what has arrived */
    BUDGET_STOPPED,  /* slow, and waits for other slow messages */
    BUDGET_ADMITTED, /* slow, and may arrive to its end */
    BUDGET_STATES
};

/* A longer message needs a reservation. */
#define BUDGET_MESSAGE_BYTES ((size_t)32 * 1024)
/* An account that holds no more is never throttled or refused. */
#define BUDGET_SMALL_BYTES ((size_t)16 * 1024)

struct budget {
    size_t limit;
    struct budget_part *parts;
    unsigned parts_n;
};

struct budget_part {
    struct budget *budget;
    size_t limit;
    /* Written by the shard's thread, read by any. */
    _Atomic size_t bytes[BUDGET_KINDS];
    _Atomic size_t throttled_n;
    size_t holders_n[BUDGET_KINDS]; /* accounts with bytes of that kind */
    struct list waiters;            /* throttled accounts */
    struct budget_account *overdraft;
    unsigned overdraft_ticks;
    struct list overdraft_queue;
    struct fair_queue reservations; /* BUDGET_QUEUED */
    struct list queued;             /* the same messages, oldest first */
    struct list prompt;             /* BUDGET_PROMPT */
    struct list slow;               /* BUDGET_SLOW and BUDGET_STOPPED; FIFO */
    struct list untried; /* BUDGET_STOPPED, and never prompt; oldest first */
    size_t charged[BUDGET_STATES]; /* for the messages in each state */
    size_t lengths[BUDGET_STATES]; /* of the messages in each state */
    struct list
        windows; /* of struct budget_window, least recently used first */
    size_t window_bytes; /* their sum */
    struct map buffers;  /* of struct budget_buffer */
    char padding[64];    /* parts do not share a cache line */
};

enum budget_wait { BUDGET_READS, BUDGET_AWAITS_OWN, BUDGET_AWAITS_OVERDRAFT };

struct budget_account {
    struct budget_part *part;
    size_t bytes[BUDGET_KINDS];
    /* Set by the protocol. Called when it should retry budget_may_read. */
    void (*resume)(void *arg);
    void *resume_arg;
    /* Open streams of lease renewals. They delay throttling. */
    unsigned urgent_n;
    /* For the queue of proposals, which the services keep. */
    struct fair_flow proposals;

    struct fair_flow reservations;
    unsigned queued_n;   /* reservations that wait */
    unsigned arriving_n; /* the other reservations */
    /* Set by a protocol whose sender waits for credit; otherwise 0. */
    uint64_t round_trip_ns;
    enum budget_wait wait;
    struct list in_waiters;
    struct list in_overdraft_queue;
    bool was_throttled;
    unsigned slow_checks;
    unsigned refs;
};

/* ---- budget.c: accounting ---- */

#define BUDGET_DEFAULT_MIN ((size_t)32 << 20)
#define BUDGET_DEFAULT_MAX ((size_t)256 << 20)
/* Returns the default limit for a process that can use `memory_bytes`. */
size_t budget_default(uint64_t memory_bytes);

void budget_init(struct budget *budget, size_t limit, unsigned parts_n);
void budget_close(struct budget *budget);
/* Return totals over all parts. Any thread may call them. */
size_t budget_used(const struct budget *budget, enum budget_kind kind);
size_t budget_throttled(const struct budget *budget);

/* Returns an account with one reference. All charges must be zero when the last
 * one is dropped. */
struct budget_account *budget_account_new(struct budget_part *part);
struct budget_account *budget_account_ref(struct budget_account *account);
void budget_account_unref(struct budget_account *account);

/* Changes one charge from *charged to `bytes`, and stores that in *charged. */
void budget_charge(struct budget_account *account, enum budget_kind kind,
                   size_t *charged, size_t bytes);
/* True if the budget is full, mostly with `kind`, and the account holds more
 * than its share of that kind. */
bool budget_is_exceeded(const struct budget_account *account,
                        enum budget_kind kind);

/* ---- budget_shared.c: buffers that many connections send ---- */

/* A reference to `shared`. While the part has any, it counts the whole buffer once as
 * BUDGET_SENDING. */
struct budget_buffer *budget_buffer_ref(struct budget_part *part,
                                        struct shared *shared);
void budget_buffer_unref(struct budget_buffer *buffer);
/* As budget_charge with BUDGET_SENDING, for unsent bytes of such buffers. They count
 * towards the account's share, but do not fill the budget again. */
void budget_charge_shared(struct budget_account *account, size_t *charged,
                          size_t bytes);

/* ---- budget_throttle.c: backpressure ---- */

/* True if accounts can be throttled, so input should be parsed in small
 * steps. */
bool budget_is_tight(const struct budget_part *part);
/* Returns whether the account may process more input. Call it only when input
 * is pending. After false, `resume` is called once. */
bool budget_may_read(struct budget_account *account);
/* Cancels any pending `resume`. Call it when the connection closes. */
void budget_stop_reading(struct budget_account *account);

/* While this is true, call budget_tick every BUDGET_TICK_MS, and
 * budget_is_stalled for each account once a second. */
#define BUDGET_TICK_MS 100
bool budget_needs_ticks(const struct budget_part *part);
void budget_tick(struct budget_part *part);
/* True if the connection should be closed: for BUDGET_STALL_CHECKS calls in a
 * row it held memory that others need, and `moved`, the bytes read and written
 * since the previous call, was below BUDGET_STALL_BYTES. */
#define BUDGET_STALL_CHECKS 3
#define BUDGET_STALL_BYTES ((size_t)64 * 1024)
/* The same for responses, and for slow messages that delay only other slow ones. It
 * is lower because thousands of healthy clients can share one link. */
#define BUDGET_STALL_LOW_BYTES ((size_t)4 * 1024)
bool budget_is_stalled(struct budget_account *account, size_t moved);

/* ---- budget_reserve.c: large messages ---- */

/* Zeroed memory means no reservation. */
struct budget_reservation {
    struct budget_account *account;
    void (*granted)(struct budget_reservation *reservation);
    enum budget_state state;
    struct fair_item item;
    struct list link;
    size_t length;
    size_t received;
    size_t charged;
    unsigned ticks; /* spent in BUDGET_QUEUED or BUDGET_PROMPT */
};

/* Announces a message of at most `length` bytes. False: it is queued. `granted` is
 * called whenever the message may continue, or may continue faster. */
bool budget_reserve(struct budget_account *account,
                    struct budget_reservation *reservation, size_t length,
                    void (*granted)(struct budget_reservation *reservation));
/* Records how many bytes of the message have arrived, also before budget_reserve. The
 * message may be queued afterwards. Bytes that arrive while it is queued are not
 * charged: the caller stops reading, or charges them as BUDGET_RECEIVING. */
void budget_progress(struct budget_reservation *reservation, size_t received);
/* Returns how many more bytes a sender with flow control may be invited to send. */
size_t budget_credit(const struct budget_reservation *reservation);
/* Ends a reservation in any state. */
void budget_release(struct budget_reservation *reservation);

static inline bool budget_is_queued(const struct budget_reservation *r)
{
    return r->state == BUDGET_QUEUED || r->state == BUDGET_STOPPED;
}

/* Allows a client to send messages of `bytes` without waiting for a reservation. */
struct budget_window {
    struct list link; /* in the part's `windows`, unless `bytes` is 0 */
    size_t bytes;
};

/* Sets the window's size, and marks it as the most recently used. 0 ends it. False: memory
 * is scarce, and nothing has changed. */
bool budget_set_window(struct budget_part *part, struct budget_window *window,
                       size_t bytes);

#endif
