/* A front that moves on, and a count that leaks. */
#include "sweep.h"

/* Others' ranges come in between. With more keys than that behind the front,
 * whoever had moved it is done. */
#define STALE_MAX 5000
/* It is over half a second after its last key. */
#define PASSED_MAX (SWEEP_KEYS + 500 * SWEEP_KEYS_PER_MS)

static void move_front(struct sweep *sweep, struct bytes to, uint64_t passed)
{
    sweep->front.len = 0;
    buf_append(&sweep->front, to.data, to.len);
    sweep->passed = passed < PASSED_MAX ? passed : PASSED_MAX;
    sweep->stale = 0;
}

bool sweep_note(struct sweep *sweep, struct bytes last, size_t keys,
                uint64_t now_ms)
{
    uint64_t leaked = (now_ms - sweep->at_ms) * SWEEP_KEYS_PER_MS;

    sweep->at_ms = now_ms;
    sweep->passed -= leaked < sweep->passed ? leaked : sweep->passed;
    sweep->stale += keys;
    if (bytes_cmp(last, bytes_of(sweep->front.data, sweep->front.len)) > 0)
        move_front(sweep, last, sweep->passed + keys);
    else if (sweep->stale > STALE_MAX)
        move_front(sweep, last, 0);
    return sweep->passed > SWEEP_KEYS;
}

void sweep_close(struct sweep *sweep)
{
    buf_close(&sweep->front);
}
