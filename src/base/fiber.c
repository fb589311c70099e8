/* Implements fibers with the C library's user contexts. */
#include "chorad/base/fiber.h"

#include "chorad/base/check.h"
#include "chorad/base/mem.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <ucontext.h>

/* The usual default size of a thread's stack. Only the pages that are used take
 * memory. */
#define STACK_BYTES ((size_t)8 << 20)
/* The size of the inaccessible guard at the stack's end, which makes an
 * overflow crash. It is a multiple of every page size. */
#define GUARD_BYTES ((size_t)64 << 10)

struct fiber {
    ucontext_t own;
    ucontext_t caller;
    void *stack;
    void (*run)(void *arg);
    void *arg;
    size_t left; /* work left in the current slice */
    bool suspended;
};

static _Thread_local struct fiber *current;

static void leave_fiber(struct fiber *fiber, bool suspended)
{
    fiber->suspended = suspended;
    CHECK(swapcontext(&fiber->own, &fiber->caller) == 0);
}

static void fiber_main(void)
{
    struct fiber *fiber = current;

    for (;;) {
        fiber->run(fiber->arg);
        leave_fiber(fiber, false);
    }
}

static void make_fiber_context(struct fiber *fiber)
{
    CHECK(getcontext(&fiber->own) == 0);
    fiber->own.uc_stack.ss_sp = fiber->stack;
    fiber->own.uc_stack.ss_size = STACK_BYTES;
    makecontext(&fiber->own, fiber_main, 0);
}

struct fiber *fiber_new(void (*run)(void *arg), void *arg)
{
    struct fiber *fiber = mem_zalloc(sizeof(*fiber));

    fiber->run = run;
    fiber->arg = arg;
    fiber->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    CHECK(fiber->stack != MAP_FAILED);
    CHECK(mprotect(fiber->stack, GUARD_BYTES, PROT_NONE) == 0);
    make_fiber_context(fiber);
    return fiber;
}

void fiber_free(struct fiber *fiber)
{
    if (fiber == NULL)
        return;
    CHECK(munmap(fiber->stack, STACK_BYTES) == 0);
    free(fiber);
}

bool fiber_step(struct fiber *fiber, size_t slice)
{
    CHECK(current == NULL);
    fiber->left = slice;
    current = fiber;
    CHECK(swapcontext(&fiber->caller, &fiber->own) == 0);
    current = NULL;
    return !fiber->suspended;
}

bool fiber_is_suspended(const struct fiber *fiber)
{
    return fiber->suspended;
}

void fiber_spend(size_t work)
{
    struct fiber *fiber = current;

    if (fiber == NULL)
        return;
    if (work < fiber->left)
        fiber->left -= work;
    else
        leave_fiber(fiber, true);
}
