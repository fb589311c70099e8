/* Returns memory to the kernel on one thread, so that event loops do not wait for
 * munmap or malloc_trim. The thread starts on first use and is never joined. */
#include "chorad/base/mem.h"

#include "chorad/base/clock.h"
#include "chorad/base/units.h"

#include <malloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

/* mem_free_large frees smaller blocks on the calling thread. The kernel needs a
 * millisecond or two to free this much. */
#define LARGE_BYTES ((size_t)8 << 20)
/* A multiple of every page size. */
#define PIECE_BYTES ((size_t)1 << 20)
#define QUEUE_MAX 16
#define TRIM_DELAY_NS (2 * NS_PER_S)
/* malloc blocks while its arena is trimmed: limit that to 1/1000 of the time. */
#define TRIM_SHARE 1000

static struct {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    bool started;
    void *queue[QUEUE_MAX];
    size_t n;
    uint64_t trim_at_ns; /* 0: no trim is requested */
    uint64_t trim_not_before_ns;
} reclaim = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* One large munmap would hold the address space lock, and block every thread whose
 * heap has to grow. */
static void free_in_pieces(void *ptr)
{
    size_t size = malloc_usable_size(ptr);

    for (size_t at = PIECE_BYTES - (uintptr_t)ptr % PIECE_BYTES;
         at + PIECE_BYTES <= size; at += PIECE_BYTES)
        (void)madvise((uint8_t *)ptr + at, PIECE_BYTES, MADV_DONTNEED);
    free(ptr);
}

/* Does one piece of work or waits for one. Called with the lock held. */
static void reclaim_step(void)
{
    uint64_t now_ns = clock_mono_ns();

    if (reclaim.n > 0) {
        void *ptr = reclaim.queue[--reclaim.n];

        pthread_mutex_unlock(&reclaim.lock);
        free_in_pieces(ptr);
        pthread_mutex_lock(&reclaim.lock);
    } else if (reclaim.trim_at_ns == 0) {
        pthread_cond_wait(&reclaim.wake, &reclaim.lock);
    } else if (now_ns < reclaim.trim_at_ns) {
        struct timespec until = {(time_t)(reclaim.trim_at_ns / NS_PER_S),
                                 (long)(reclaim.trim_at_ns % NS_PER_S)};

        pthread_cond_timedwait(&reclaim.wake, &reclaim.lock, &until);
    } else if (now_ns < reclaim.trim_not_before_ns) {
        reclaim.trim_at_ns = reclaim.trim_not_before_ns;
    } else {
        reclaim.trim_at_ns = 0;
        pthread_mutex_unlock(&reclaim.lock);
        (void)malloc_trim(0);
        pthread_mutex_lock(&reclaim.lock);
        reclaim.trim_not_before_ns =
            now_ns + TRIM_SHARE * (clock_mono_ns() - now_ns);
    }
}

static void *run_reclaim(void *arg)
{
    (void)pthread_setname_np(pthread_self(), "reclaim");
    pthread_mutex_lock(&reclaim.lock);
    for (;;)
        reclaim_step();
    return arg;
}

/* Called with the lock held. False if the thread cannot be started. */
static bool wake_reclaim(void)
{
    pthread_condattr_t attr;
    pthread_t thread;

    if (!reclaim.started) {
        pthread_condattr_init(&attr);
        pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
        pthread_cond_init(&reclaim.wake, &attr);
        pthread_condattr_destroy(&attr);
        if (pthread_create(&thread, NULL, run_reclaim, NULL) != 0)
            return false;
        (void)pthread_detach(thread);
        reclaim.started = true;
    }
    pthread_cond_signal(&reclaim.wake);
    return true;
}

void mem_free_large(void *ptr)
{
    if (malloc_usable_size(ptr) >= LARGE_BYTES) {
        pthread_mutex_lock(&reclaim.lock);
        if (reclaim.n < QUEUE_MAX && wake_reclaim()) {
            reclaim.queue[reclaim.n++] = ptr;
            ptr = NULL;
        }
        pthread_mutex_unlock(&reclaim.lock);
    }
    free(ptr);
}

void mem_trim_soon(void)
{
    pthread_mutex_lock(&reclaim.lock);
    if (reclaim.trim_at_ns == 0 && wake_reclaim())
        reclaim.trim_at_ns = clock_mono_ns() + TRIM_DELAY_NS;
    pthread_mutex_unlock(&reclaim.lock);
}
