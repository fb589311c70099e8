/* Keeps the pins, and decides whether a compaction may begin to remove records. */
#include "pin.h"

#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/queue.h"
#include "chorad/base/quota_full.h"
#include "chorad/base/rare.h"
#include "chorad/base/units.h"

#include <stdlib.h>

#define GROWTH_MAX ((uint64_t)1 << 30)
/* How long a client's pin may make no progress while a caller or a
 * defragmentation waits for the compaction. This is shorter than etcdctl's
 * default timeout of 5 s, so that a stalled client does not make the waiting
 * command time out. */
#define URGENT_STALL_NS (2 * NS_PER_S)

/* With pin_lock held. */
static void add_pin(struct mvcc *mvcc, struct mvcc_pin *pin, int64_t rev)
{
    pin->mvcc = mvcc;
    pin->rev = rev;
    list_add_first(&mvcc->pins, &pin->link);
}

struct mvcc_pin *mvcc_pin(struct mvcc *mvcc, int64_t rev,
                          enum mvcc_pin_holder holder)
{
    struct mvcc_pin *pin = mem_zalloc(sizeof(*pin));

    pin->may_stall = holder != MVCC_PIN_MEMBER;
    pin->is_watcher = holder == MVCC_PIN_WATCHER;
    mvcc_pin_progress(pin);
    pthread_mutex_lock(&mvcc->pin_lock);
    add_pin(mvcc, pin, rev);
    pthread_mutex_unlock(&mvcc->pin_lock);
    return pin;
}

void mvcc_pin_move(struct mvcc_pin *pin, int64_t rev)
{
    pthread_mutex_lock(&pin->mvcc->pin_lock);
    pin->rev = rev;
    pthread_mutex_unlock(&pin->mvcc->pin_lock);
}

void mvcc_pin_progress(struct mvcc_pin *pin)
{
    atomic_store_explicit(&pin->progress_ns, clock_mono_ns(),
                          memory_order_relaxed);
}

void mvcc_unpin(struct mvcc_pin *pin)
{
    if (pin == NULL)
        return;
    pin_remove(pin);
    free(pin);
}

void pin_add_strict(struct mvcc *mvcc, struct mvcc_pin *pin)
{
    *pin = (struct mvcc_pin){.strict = true};
    /* Read the compacted revision under pin_lock. A compaction to a higher
     * revision could otherwise begin to remove records before the pin is in the
     * list. */
    pthread_mutex_lock(&mvcc->pin_lock);
    add_pin(mvcc, pin, atomic_load(&mvcc->compacted));
    pthread_mutex_unlock(&mvcc->pin_lock);
}

void pin_remove(struct mvcc_pin *pin)
{
    pthread_mutex_lock(&pin->mvcc->pin_lock);
    list_remove(&pin->link);
    pthread_mutex_unlock(&pin->mvcc->pin_lock);
}

/* While a compaction waits for pins, the occupied pages may grow by half of their
 * distance to 90 % of the quota, and by at most GROWTH_MAX. The remaining space
 * is for writes during the compaction, so that they do not raise the NOSPACE
 * alarm. */
struct pin_wait pin_begin_wait(const struct mvcc *mvcc, int64_t rev,
                               bool is_urgent)
{
    uint64_t size = store_size(mvcc->store).occupied;
    uint64_t usable = quota_full_bytes(mvcc->config.quota_bytes);
    uint64_t growth = usable > size ? (usable - size) / 2 : 0;

    if (usable == 0 || growth > GROWTH_MAX)
        growth = GROWTH_MAX;
    return (struct pin_wait){.rev = rev,
                             .began_ns = clock_mono_ns(),
                             .size_bytes = size + growth,
                             .is_urgent = is_urgent};
}

void mvcc_overtake_watchers(struct mvcc *mvcc)
{
    atomic_store(&mvcc->overtaking, atomic_load(&mvcc->compacted));
}

/* Returns why the wait has to end, or NULL. */
static const char *reached_bound(const struct mvcc *mvcc,
                                 const struct pin_wait *wait, uint64_t now_ns)
{
    if (store_size(mvcc->store).occupied >= wait->size_bytes ||
        wait->rev <= atomic_load(&mvcc->expedited))
        return "the database needs the space";
    return now_ns - wait->began_ns >= mvcc->config.pin_wait_ns
               ? "the clients took too long"
               : NULL;
}

static uint64_t allowed_stall_ns(const struct mvcc *mvcc,
                                 const struct pin_wait *wait)
{
    bool is_urgent = wait->is_urgent || store_is_defragmenting(mvcc->store);

    return is_urgent && URGENT_STALL_NS < mvcc->config.pin_stall_ns
               ? URGENT_STALL_NS
               : mvcc->config.pin_stall_ns;
}

static void log_wait(struct pin_wait *wait, uint64_t now_ns)
{
    MARK_RARE("mvcc: compaction waits for a pin");
    if (wait->is_logged || now_ns - wait->began_ns < NS_PER_S)
        return;
    wait->is_logged = true;
    log_info("the compaction is waiting for readers of older revisions",
             LOG_I64("revision", wait->rev));
}

bool pin_try_prune(struct mvcc *mvcc, struct pin_wait *wait)
{
    uint64_t now_ns = clock_mono_ns();
    uint64_t stall_ns = allowed_stall_ns(mvcc, wait);
    const char *bound = reached_bound(mvcc, wait, now_ns);
    bool skips_watchers = wait->rev <= atomic_load(&mvcc->overtaking);
    uint64_t overtaken = 0;
    bool waits = false;

    pthread_mutex_lock(&mvcc->pin_lock);
    for (const struct list *link = mvcc->pins.next;
         link != &mvcc->pins && !waits; link = link->next) {
        const struct mvcc_pin *pin = container_of(link, struct mvcc_pin, link);
        bool has_stalled = pin->may_stall &&
                           atomic_load(&pin->progress_ns) + stall_ns < now_ns;

        if (pin->rev >= wait->rev)
            continue;
        waits = pin->strict || (bound == NULL && !has_stalled &&
                                !(skips_watchers && pin->is_watcher));
        overtaken += pin->may_stall && pin->rev >= atomic_load(&mvcc->pruned);
    }
    if (!waits && atomic_load(&mvcc->pruned) < wait->rev)
        atomic_store(&mvcc->pruned, wait->rev);
    pthread_mutex_unlock(&mvcc->pin_lock);
    if (waits) {
        log_wait(wait, now_ns);
    } else if (overtaken > 0) {
        MARK_RARE("mvcc: compaction overtakes a pin");
        if (bound == NULL && skips_watchers)
            bound = "a prefix at its limit needs the space";
        log_warn("compacting revisions that slow clients are still reading",
                 LOG_I64("revision", wait->rev), LOG_U64("readers", overtaken),
                 LOG_STR("reason",
                         bound != NULL ? bound : "the clients have stalled"));
    }
    return !waits;
}
