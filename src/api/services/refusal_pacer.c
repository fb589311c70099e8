/* Recognizes the retries of a refused call by their timing, and slows them down. */
#include "refusal_pacer.h"

#include "chorad/base/units.h"

#define STEP_NS (50 * NS_PER_MS)
#define STEPS_MAX 20
/* The Go client's limit. More attempts are a program that repeats its request. */
#define RETRIES_MAX 100
/* With up to seven endpoints, the client backs off for about 25 ms before at least every
 * fourth attempt, and the other members add their delays. A call that keeps returning sooner
 * has been served elsewhere in between. */
#define PROMPT_RETURNS_MAX 3
#define RETRY_GAP_MIN_NS (20 * NS_PER_MS)
#define RETRY_GAP_DELAYS_MAX 8

static uint64_t refusal_delay_ns(uint32_t retries)
{
    if (retries >= RETRIES_MAX)
        return STEP_NS;
    return STEP_NS * (retries < STEPS_MAX ? retries + 1 : STEPS_MAX);
}

uint64_t refusal_pacer_due_ns(struct refusal_pacer *pacer, uint32_t key,
                              uint64_t now_ns)
{
    struct paced_call *call = &pacer->slots[key % REFUSAL_PACER_SLOTS];
    uint64_t gap_max_ns =
        RETRY_GAP_DELAYS_MAX * refusal_delay_ns(call->retries);

    if (call->key != key || now_ns > call->refused_ns + gap_max_ns)
        *call = (struct paced_call){.key = key};
    else if (now_ns >= call->refused_ns + RETRY_GAP_MIN_NS)
        *call = (struct paced_call){.key = key, .retries = call->retries + 1};
    else if (++call->prompt_returns > PROMPT_RETURNS_MAX)
        call->retries = 0;
    call->refused_ns = now_ns + refusal_delay_ns(call->retries);
    return call->refused_ns;
}
