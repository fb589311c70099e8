/* Records failed logins in a small table that is searched linearly. */
#include "attempts.h"

#include "chorad/auth.h"
#include "chorad/base/check.h"
#include "chorad/base/units.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define FAILURES_MAX 7 /* caps the delay at 64 seconds */
/* The limit on concurrent attempts of one user and address. A password check is
 * slow, so a client could otherwise send any number of guesses before the first
 * one fails. */
#define OPEN_MAX 8

struct attempt {
    char *who; /* NULL: the slot is free */
    unsigned failures;
    unsigned open;    /* attempts in progress */
    uint64_t next_ns; /* earliest time of the next attempt */
};

struct attempts {
    pthread_mutex_t lock;
    struct attempt places[ATTEMPTS_MAX];
};

struct attempts *attempts_new(void)
{
    struct attempts *attempts = mem_zalloc(sizeof(*attempts));

    CHECK(pthread_mutex_init(&attempts->lock, NULL) == 0);
    return attempts;
}

void attempts_free(struct attempts *attempts)
{
    if (attempts == NULL)
        return;
    for (size_t i = 0; i < ATTEMPTS_MAX; i++)
        free(attempts->places[i].who);
    (void)pthread_mutex_destroy(&attempts->lock);
    free(attempts);
}

/* Returns the table key, "ADDRESS USER". It is unambiguous, because an address
 * contains no space. Cutting the name at AUTH_NAME_MAX affects no existing
 * user. */
static char *name_attempt(const char *address, struct bytes user)
{
    int len = user.len < AUTH_NAME_MAX ? (int)user.len : AUTH_NAME_MAX;

    return mem_printf("%s %.*s", address, len, (const char *)user.data);
}

/* ---- with the lock held ---- */

static struct attempt *find_attempt(struct attempts *attempts, const char *who)
{
    for (size_t i = 0; i < ATTEMPTS_MAX; i++)
        if (attempts->places[i].who != NULL &&
            strcmp(attempts->places[i].who, who) == 0)
            return &attempts->places[i];
    return NULL;
}

static struct attempt *new_attempt(struct attempts *attempts, const char *who,
                                   uint64_t now_ns)
{
    struct attempt *place = &attempts->places[0];

    for (size_t i = 1; i < ATTEMPTS_MAX; i++)
        if (attempts->places[i].next_ns < place->next_ns)
            place = &attempts->places[i];
    free(place->who);
    *place = (struct attempt){.who = mem_strdup(who), .next_ns = now_ns};
    return place;
}

static void forget_attempt(struct attempt *attempt)
{
    free(attempt->who);
    *attempt = (struct attempt){0};
}

static uint64_t delay_ns(const struct attempt *attempt)
{
    return NS_PER_S << (attempt->failures - 1);
}

/* Returns the seconds to wait, or starts an attempt and returns 0. */
static unsigned begin_attempt(struct attempt *attempt, uint64_t now_ns)
{
    if (attempt->next_ns > now_ns)
        return (unsigned)((attempt->next_ns - now_ns + NS_PER_S - 1) /
                          NS_PER_S);
    if (attempt->open == OPEN_MAX)
        return 1;
    attempt->open++;
    if (attempt->failures > 0)
        attempt->next_ns = now_ns + delay_ns(attempt);
    return 0;
}

static void end_attempt(struct attempt *attempt, uint64_t now_ns,
                        enum attempt_end end)
{
    /* `open` may be 0 if the entry was evicted and recreated meanwhile. */
    if (attempt->open > 0)
        attempt->open--;
    if (end == ATTEMPT_DONE)
        attempt->failures = 0;
    if (end == ATTEMPT_FAILED) {
        if (attempt->failures < FAILURES_MAX)
            attempt->failures++;
        attempt->next_ns = now_ns + delay_ns(attempt);
    }
    if (attempt->failures == 0)
        attempt->next_ns = now_ns;
    if (attempt->failures == 0 && attempt->open == 0)
        forget_attempt(attempt);
}

/* ---- any thread ---- */

unsigned attempts_begin(struct attempts *attempts, const char *address,
                        struct bytes user, uint64_t now_ns)
{
    char *who = name_attempt(address, user);
    struct attempt *attempt;
    unsigned wait_s;

    pthread_mutex_lock(&attempts->lock);
    attempt = find_attempt(attempts, who);
    if (attempt == NULL)
        attempt = new_attempt(attempts, who, now_ns);
    wait_s = begin_attempt(attempt, now_ns);
    pthread_mutex_unlock(&attempts->lock);
    free(who);
    return wait_s;
}

void attempts_end(struct attempts *attempts, const char *address,
                  struct bytes user, uint64_t now_ns, enum attempt_end end)
{
    char *who = name_attempt(address, user);
    struct attempt *attempt;

    pthread_mutex_lock(&attempts->lock);
    attempt = find_attempt(attempts, who);
    if (attempt == NULL && end == ATTEMPT_FAILED)
        attempt = new_attempt(attempts, who, now_ns);
    if (attempt != NULL)
        end_attempt(attempt, now_ns, end);
    pthread_mutex_unlock(&attempts->lock);
    free(who);
}
