/* Allocation, arena, buffer and shared bytes. */
#include "chorad/base/mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static struct bytes str(const char *s)
{
    return bytes_of(s, strlen(s));
}

static void test_bytes_cmp(void **state)
{
    (void)state;
    assert_true(bytes_cmp(str("a"), str("b")) < 0);
    assert_true(bytes_cmp(str("b"), str("a")) > 0);
    assert_true(bytes_cmp(str("a"), str("ab")) < 0);
    assert_true(bytes_cmp(str("ab"), str("a")) > 0);
    assert_true(bytes_cmp(str("\xff"), str("a")) > 0);
    assert_int_equal(bytes_cmp(str("ab"), str("ab")), 0);
    assert_int_equal(bytes_cmp(bytes_of(NULL, 0), str("")), 0);
    assert_true(bytes_cmp(bytes_of(NULL, 0), str("a")) < 0);
}

static void test_alloc(void **state)
{
    uint8_t *zeros = mem_zalloc(64);
    char *copy = mem_strdup("copy");
    char *text = mem_printf("%d-%s", 5, "x");
    void *none = mem_alloc(0);

    (void)state;
    for (int i = 0; i < 64; i++)
        assert_int_equal(zeros[i], 0);
    assert_string_equal(copy, "copy");
    assert_string_equal(text, "5-x");
    assert_non_null(none);
    copy = mem_realloc(copy, 1000);
    assert_string_equal(copy, "copy");
    free(zeros);
    free(copy);
    free(text);
    free(none);
}

static void test_grow(void **state)
{
    size_t *items = NULL;
    size_t cap = 0;

    (void)state;
    assert_null(mem_grow(items, &cap, 0, sizeof(*items)));
    assert_int_equal(cap, 0);
    for (size_t n = 0, expected = 4; n < 100; n++) {
        if (n == expected)
            expected *= 2;
        items = mem_grow(items, &cap, n + 1, sizeof(*items));
        assert_int_equal(cap, expected);
        items[n] = n;
    }
    assert_ptr_equal(mem_grow(items, &cap, 1, sizeof(*items)), items);
    assert_int_equal(cap, 128);
    items = mem_grow(items, &cap, 1025, sizeof(*items));
    assert_int_equal(cap, 2048);
    assert_true(malloc_usable_size(items) >= cap * sizeof(*items));
    for (size_t i = 0; i < 100; i++)
        assert_int_equal(items[i], i);
    free(items);
}

static bool grow_aborts(size_t need, size_t size)
{
    pid_t pid = fork();
    int status;

    assert_true(pid >= 0);
    if (pid == 0) {
        struct rlimit no_core = {0, 0};
        size_t cap = 0;

        (void)setrlimit(RLIMIT_CORE, &no_core);
        (void)signal(SIGABRT, SIG_DFL);
        (void)alarm(60); /* a capacity that wraps to 0 doubles forever */
        free(mem_grow(NULL, &cap, need, size));
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT;
}

static void test_grow_aborts_on_overflow(void **state)
{
    (void)state;
    assert_false(grow_aborts(5, 8));
    assert_true(grow_aborts(SIZE_MAX / 8 + 1, 8)); /* the size in bytes */
    assert_true(grow_aborts(SIZE_MAX, 1));         /* the capacity */
}

/* Also where it lies in the heap, on pages that it shares with others. */
static void test_free_large(void **state)
{
    const size_t size = (20 << 20) + 1000;
    uint8_t *blocks[3];
    size_t used;

    (void)state;
    (void)mallopt(M_MMAP_MAX, 0);
    for (int i = 0; i < 3; i++)
        blocks[i] = memset(mem_alloc(size), 1, size);
    used = mallinfo2().uordblks;
    mem_free_large(blocks[1]);
    mem_free_large(mem_alloc(1));
    mem_free_large(NULL);
    /* The sanitizers have heaps of their own, which this doesn't count. */
    for (int ms = 0; used > size && mallinfo2().uordblks > used - size / 2;
         ms++) {
        assert_in_range(ms, 0, 60000);
        (void)usleep(1000);
    }
    for (int i = 0; i < 3; i += 2) {
        assert_null(memchr(blocks[i], 0, size));
        free(blocks[i]);
    }
}

static void test_try_alloc_refuses(void **state)
{
    /* Not a constant, lest the compiler warn of the impossible size. */
    volatile size_t huge = SIZE_MAX / 2;
    void *ptr = mem_try_alloc(16);

    (void)state;
    assert_non_null(ptr);
    free(ptr);
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__) &&         \
    !defined(__clang__)
    assert_null(mem_try_alloc(huge));
#else
    (void)huge;
#endif
}

/* Each allocation is filled with its own byte; all must still hold it at the
 * end. */
static void test_arena_keeps_all_apart(void **state)
{
    enum { N = 500 };
    static const size_t sizes[] = {0, 1, 15, 16, 17, 100, 3000, 70000, 40};
    struct arena arena = {0};
    uint8_t *ptrs[N];

    (void)state;
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < N; i++) {
            size_t size = sizes[i % 9];

            ptrs[i] = arena_alloc(&arena, size);
            assert_int_equal((uintptr_t)ptrs[i] % 16, 0);
            memset(ptrs[i], i & 0xff, size);
        }
        for (int i = 0; i < N; i++) {
            for (size_t k = 0; k < sizes[i % 9]; k++)
                assert_int_equal(ptrs[i][k], i & 0xff);
        }
        arena_reset(&arena);
    }
    arena_close(&arena);
}

static void test_arena_zalloc_after_reset(void **state)
{
    struct arena arena = {0};
    uint8_t *ptr;

    (void)state;
    memset(arena_alloc(&arena, 1000), 0xff, 1000);
    arena_reset(&arena);
    ptr = arena_zalloc(&arena, 1000);
    for (int i = 0; i < 1000; i++)
        assert_int_equal(ptr[i], 0);
    arena_close(&arena);
}

static void test_arena_dup(void **state)
{
    struct arena arena = {0};

    (void)state;
    assert_memory_equal(arena_dup(&arena, "hello", 6), "hello", 6);
    assert_non_null(arena_dup(&arena, NULL, 0));
    arena_close(&arena);
    arena_reset(&arena);
    arena_close(&arena);
}

static void test_buf(void **state)
{
    struct buf buf = {0};

    (void)state;
    buf_append(&buf, NULL, 0);
    for (int i = 0; i < 1000; i++)
        buf_printf(&buf, "%04d", i);
    assert_int_equal(buf.len, 4000);
    assert_memory_equal(buf.data + 4 * 777, "0777", 4);
    buf_append(&buf, "tail", 4);
    memcpy(buf_reserve(&buf, 100000), "end", 3);
    assert_true(buf.cap >= buf.len + 100000);
    buf.len += 3;
    assert_memory_equal(buf.data + 4000, "tailend", 7);
    buf_close(&buf);
    assert_int_equal(buf.len, 0);
}

/* As many bytes as there is room for: the NUL behind them needs one more. */
static void test_buf_printf_fills_room(void **state)
{
    (void)state;
    for (int len = 60; len < 70; len++) {
        struct buf buf = {0};

        buf_printf(&buf, "%0*d", len, 7);
        assert_int_equal(buf.len, len);
        assert_int_equal(buf.data[len - 1], '7');
        buf_close(&buf);
    }
}

static void test_buf_printf_long(void **state)
{
    struct buf buf = {0};

    (void)state;
    buf_printf(&buf, "%063d", 1);
    buf_printf(&buf, "%0500d", 2);
    assert_int_equal(buf.len, 563);
    assert_int_equal(buf.data[62], '1');
    assert_int_equal(buf.data[562], '2');
    buf_close(&buf);
}

static void *ref_and_unref(void *arg)
{
    struct shared *s = arg;

    for (int i = 0; i < 10000; i++)
        shared_unref(shared_ref(s));
    shared_unref(s);
    return NULL;
}

static void test_shared(void **state)
{
    struct shared *s = shared_new(5);
    pthread_t threads[4];

    (void)state;
    assert_int_equal(s->len, 5);
    memcpy(s->data, "share", 5);
    for (int i = 0; i < 4; i++)
        assert_int_equal(
            pthread_create(&threads[i], NULL, ref_and_unref, shared_ref(s)), 0);
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_int_equal(atomic_load(&s->refs), 1);
    assert_memory_equal(s->data, "share", 5);
    shared_unref(s);
    shared_unref(NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bytes_cmp),
        cmocka_unit_test(test_alloc),
        cmocka_unit_test(test_grow),
        cmocka_unit_test(test_grow_aborts_on_overflow),
        cmocka_unit_test(test_free_large),
        cmocka_unit_test(test_try_alloc_refuses),
        cmocka_unit_test(test_arena_keeps_all_apart),
        cmocka_unit_test(test_arena_zalloc_after_reset),
        cmocka_unit_test(test_arena_dup),
        cmocka_unit_test(test_buf),
        cmocka_unit_test(test_buf_printf_fills_room),
        cmocka_unit_test(test_buf_printf_long),
        cmocka_unit_test(test_shared),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
