/* Two moving averages of the log's syncs: of the last few, and of many that had
 * no long work beside them. */
#include "chorad/base/backoff.h"

#include "chorad/base/units.h"
#include <stdatomic.h>

/* About so many syncs count in each. */
#define RECENT_SYNCS 16
#define USUAL_SYNCS 256
/* Who hasn't been heard of for that long is no longer at work. */
#define GONE_NS (200 * NS_PER_MS)

/* No two of them have to agree: a rest that is a little off does no harm. */
static _Atomic uint64_t recent_ns;
static _Atomic uint64_t usual_ns;
static _Atomic uint64_t synced_at_ns;
static _Atomic uint64_t worked_at_ns;

static bool is_gone_by(uint64_t at_ns, uint64_t now_ns)
{
    return at_ns == 0 || at_ns + GONE_NS < now_ns;
}

static uint64_t move_average(uint64_t average, uint64_t value, unsigned n)
{
    return average == 0 ? value : (average * (n - 1) + value) / n;
}

void backoff_note_sync(uint64_t took_ns, uint64_t now_ns)
{
    synced_at_ns = now_ns;
    recent_ns = move_average(recent_ns, took_ns, RECENT_SYNCS);
    if (usual_ns == 0 || is_gone_by(worked_at_ns, now_ns))
        usual_ns = move_average(usual_ns, took_ns, USUAL_SYNCS);
}

bool backoff_others_write(uint64_t now_ns)
{
    return !is_gone_by(synced_at_ns, now_ns);
}

uint64_t backoff_throttle_ns(uint64_t worked_ns, uint64_t now_ns)
{
    uint64_t recent = recent_ns;
    uint64_t usual = usual_ns;
    double times;

    worked_at_ns = now_ns;
    if (!backoff_others_write(now_ns))
        return 0;
    if (recent <= usual || usual == 0)
        return worked_ns;
    times = (double)recent / (double)usual;
    return (uint64_t)((double)worked_ns *
                      (times < BACKOFF_MAX ? times : BACKOFF_MAX));
}
