/* Much memory, given back without a pause for anybody. */
#include "chorad/base/mem.h"

#include "chorad/base/thread.h"

#include <malloc.h>
#include <stdlib.h>
#include <sys/mman.h>

/* The kernel takes a millisecond or two for so much. */
#define LARGE_BYTES ((size_t)8 << 20)
/* A multiple of every size of pages. */
#define PIECE_BYTES ((size_t)1 << 20)

/* One munmap would hold the process's map for all of it, and with it each thread
 * whose heap has to grow. */
static void *free_in_pieces(void *ptr)
{
    size_t size = malloc_usable_size(ptr);

    for (size_t at = PIECE_BYTES - (uintptr_t)ptr % PIECE_BYTES;
         at + PIECE_BYTES <= size; at += PIECE_BYTES) {
        (void)madvise((uint8_t *)ptr + at, PIECE_BYTES, MADV_DONTNEED);
        thread_yield();
    }
    free(ptr);
    return NULL;
}

void mem_free_large(void *ptr)
{
    if (malloc_usable_size(ptr) < LARGE_BYTES)
        free(ptr);
    else
        thread_run_aside(free_in_pieces, ptr);
}
