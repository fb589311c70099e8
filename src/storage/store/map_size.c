/* Chooses the size of LMDB's memory map, and enlarges the map before it fills.
 *
 * The map is address space, not memory. LMDB cannot write beyond its end, and can
 * resize it only while no transaction is open. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/clock.h"
#include "chorad/base/log.h"
#include "chorad/base/units.h"
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>

#define MAP_UNIT_BYTES ((uint64_t)1 << 20)
/* An allowance for the pages that one transaction copies on write. */
#define HEADROOM_BYTES ((uint64_t)32 << 20)
/* An allowance for the pages that one step of a job copies. A compaction that
 * lags deletes up to this many records in a step, each perhaps on its own page. */
#define STEP_PAGES UINT64_C(40000)
/* Under RLIMIT_AS, one map takes at most 1/LIMIT_DIVISOR of the limit, unless
 * the data needs more. A defragmentation or a snapshot installation needs a
 * second map, a replaced file may still have a third, and the heap and the
 * thread stacks need the rest. */
#define LIMIT_DIVISOR 8
/* One attempt to resize waits this long for open reads to end, and blocks new
 * reads meanwhile. */
#define DRAIN_NS (10 * NS_PER_MS)
#define URGENT_RETRY_NS (50 * NS_PER_MS)
#define RETRY_NS NS_PER_S

/* A map smaller than this should grow soon. */
static uint64_t comfortable_size(uint64_t used)
{
    return used + used / 8 + 2 * HEADROOM_BYTES;
}

static bool has_address_space(uint64_t bytes)
{
    void *probe = mmap(NULL, bytes, PROT_NONE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    return probe != MAP_FAILED && munmap(probe, bytes) == 0;
}

uint64_t store_map_size(uint64_t used, uint64_t preferred, uint64_t mapped)
{
    uint64_t least = comfortable_size(used);
    uint64_t size = preferred > 2 * least ? preferred : 2 * least;
    struct rlimit limit;

    if (getrlimit(RLIMIT_AS, &limit) == 0 &&
        size > limit.rlim_cur / LIMIT_DIVISOR)
        size = limit.rlim_cur / LIMIT_DIVISOR;
    if (size < least + least / 8)
        size = least + least / 8;
    /* Some kernels give a process only 512 GiB of address space, whatever its
     * limit, so halve the size until it fits. */
    while (!has_address_space(size - mapped + HEADROOM_BYTES)) {
        if (size == least)
            return 0;
        size = size / 2 > least ? size / 2 : least;
    }
    return (size + MAP_UNIT_BYTES - 1) / MAP_UNIT_BYTES * MAP_UNIT_BYTES;
}

struct map_plan {
    uint64_t bytes; /* 0: the map is large enough, or cannot grow */
    bool urgent;    /* the next transaction may not fit */
};

static struct map_plan plan_growth(const struct store_env *env,
                                   uint64_t write_bytes)
{
    MDB_envinfo info;
    uint64_t used;

    CHECK(mdb_env_info(env->mdb, &info) == 0);
    /* A record can take twice its size in the file, because of partly filled
     * pages. */
    used = (info.me_last_pgno + 1) * env->page_size + 2 * write_bytes;
    if (info.me_mapsize >= comfortable_size(used))
        return (struct map_plan){0};
    return (struct map_plan){
        .bytes = store_map_size(used, 0, info.me_mapsize),
        .urgent = info.me_mapsize < used + HEADROOM_BYTES,
    };
}

static void remap(struct store_env *env, uint64_t bytes)
{
    int err;

    store_map_close(env);
    err = mdb_env_set_mapsize(env->mdb, bytes);
    /* This can fail if another thread has taken the address space since
     * store_map_size probed it. LMDB has already unmapped the old map, so the
     * store cannot continue. */
    if (err != 0)
        log_fatal("failed to enlarge the store's memory map; raise the "
                  "address-space limit (ulimit -v) and restart the member",
                  LOG_U64("map-bytes", bytes),
                  LOG_STR("error", mdb_strerror(err)));
}

void store_env_reserve(struct store_env *env, uint64_t write_bytes)
{
    struct map_plan plan = plan_growth(env, write_bytes);

    if (plan.bytes > 0)
        remap(env, plan.bytes);
}

static bool try_remap(struct store *store, uint64_t bytes)
{
    bool checking;

    /* The page check holds a transaction and pointers into the map, so the map
     * can grow only after it. Let it finish at full speed. */
    atomic_store(&store->check_unthrottled, true);
    pthread_mutex_lock(&store->lock);
    checking = store->checking;
    pthread_mutex_unlock(&store->lock);
    if (checking || atomic_load(&store->env->unchecked) ||
        !store_pause_readers(store, DRAIN_NS)) {
        store->next_remap_ns = clock_mono_ns() + RETRY_NS;
        return false;
    }
    remap(store->env, bytes);
    store_resume_readers(store);
    log_info("enlarged the store's memory map", LOG_STR("path", store->dir),
             LOG_U64("map-bytes", bytes));
    return true;
}

static bool is_shutting_down(struct store *store)
{
    bool down;

    pthread_mutex_lock(&store->lock);
    down = store->stopping || store->failed != 0;
    pthread_mutex_unlock(&store->lock);
    return down;
}

void store_reserve(struct store *store, uint64_t write_bytes)
{
    static const struct timespec pause = {.tv_nsec = URGENT_RETRY_NS};
    struct map_plan plan = plan_growth(store->env, write_bytes);

    if (plan.bytes == 0 ||
        (!plan.urgent && clock_mono_ns() < store->next_remap_ns))
        return;
    /* Retry while the next transaction may not fit. New writes queue up in
     * memory meanwhile. */
    while (plan.bytes > 0 && !try_remap(store, plan.bytes) && plan.urgent &&
           !is_shutting_down(store)) {
        atomic_store(&store->remap_waits, true);
        (void)nanosleep(&pause, NULL);
        plan = plan_growth(store->env, write_bytes);
    }
    atomic_store(&store->remap_waits, false);
}

void store_reserve_step(struct store *store)
{
    MDB_envinfo info;
    uint64_t pages;
    struct map_plan plan;

    CHECK(mdb_env_info(store->env->mdb, &info) == 0);
    pages = info.me_last_pgno < STEP_PAGES ? info.me_last_pgno : STEP_PAGES;
    /* Copied pages keep their size, and plan_growth doubles the argument. */
    plan = plan_growth(store->env, pages * store->env->page_size / 2);
    /* Most steps copy far less, so this attempt does not end a long read. */
    if (plan.bytes > 0 && plan.urgent &&
        clock_mono_ns() >= store->next_remap_ns)
        (void)try_remap(store, plan.bytes);
    store_reserve(store, 0);
}
