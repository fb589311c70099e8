/* Provides allocation that aborts when memory runs out (for sizes the server
 * chooses), allocation that returns an error (for sizes a client chooses),
 * per-request arenas, growable buffers and reference-counted bytes. */
#ifndef CHORAD_BASE_MEM_H
#define CHORAD_BASE_MEM_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Borrowed bytes. Each function that takes or returns them documents the
 * owner. */
struct bytes {
    const uint8_t *data;
    size_t len;
};

static inline struct bytes bytes_of(const void *data, size_t len)
{
    return (struct bytes){data, len};
}

static inline struct bytes bytes_of_string(const char *text)
{
    return bytes_of(text, strlen(text));
}

/* Compares in memcmp order; a prefix sorts before the longer string. */
int bytes_cmp(struct bytes a, struct bytes b);

static inline bool bytes_has_prefix(struct bytes b, struct bytes prefix)
{
    return b.len >= prefix.len &&
           bytes_cmp(bytes_of(b.data, prefix.len), prefix) == 0;
}

/* Disables glibc's fastbins, whose consolidation can stall a thread. Call it
 * before starting a second thread. */
void mem_tune(void);

/* Like free(), but a block of 8 MiB or more is normally freed on a background
 * thread, so that the caller does not wait for the kernel. */
void mem_free_large(void *ptr);

/* Asks for free heap pages to be returned to the kernel in a few seconds. The
 * allocator itself only returns those at the end of a heap. */
void mem_trim_soon(void);

/* Allocate sizes that the server chooses. They abort instead of returning NULL.
 * Release the memory with free(). */
void *mem_alloc(size_t size);
void *mem_zalloc(size_t size);
void *mem_realloc(void *ptr, size_t size);
char *mem_strdup(const char *s);
/* Returns the formatted string, which the caller frees. */
char *mem_printf(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* Returns `array`, reallocated if its capacity `*cap` is less than `need` items
 * of `size` bytes. The capacity doubles, starting at 4; NULL with a capacity of 0
 * is an empty array. Aborts if out of memory or if the size overflows. */
void *mem_grow(void *array, size_t *cap, size_t need, size_t size)
    __attribute__((warn_unused_result));

/* Allocates a size that a client or peer chooses. NULL if out of memory. */
void *mem_try_alloc(size_t size);
/* The same, zeroed. Fresh pages use no RAM until they are written. */
void *mem_try_zalloc(size_t size);

/* 1 under AddressSanitizer. Pooling and bump allocators then use one malloc for
 * each allocation, so that overflows and use after free are detected. */
#if defined(__SANITIZE_ADDRESS__)
#define MEM_ALWAYS_ALONE 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define MEM_ALWAYS_ALONE 1
#endif
#endif
#ifndef MEM_ALWAYS_ALONE
#define MEM_ALWAYS_ALONE 0
#endif

/* ---- arena ---------------------------------------------------------- */

struct arena_block;

/* A bump allocator whose allocations are all freed together. Zeroed memory is a
 * valid empty arena. */
struct arena {
    struct arena_block *head; /* newest block; links to the older ones */
    uint8_t *at;
    uint8_t *end;
};

/* Returns uninitialised, 16-byte aligned memory; aborts if out of memory.
 * Untrusted sizes are bounded by the message that they were decoded from. */
void *arena_alloc(struct arena *arena, size_t size);
void *arena_zalloc(struct arena *arena, size_t size);
void *arena_dup(struct arena *arena, const void *data, size_t len);
char *arena_strdup(struct arena *arena, const char *text);
/* Returns a copy of `text`, and frees the original. */
char *arena_take_string(struct arena *arena, char *text);
/* Frees all allocations, but keeps one block for reuse. */
void arena_reset(struct arena *arena);
void arena_close(struct arena *arena);

/* ---- growable buffer ------------------------------------------------ */

/* Zeroed memory is a valid empty buffer; close with buf_close. */
struct buf {
    uint8_t *data;
    size_t len;
    size_t cap;
};

/* Ensures capacity for `extra` more bytes and returns their address; the caller
 * then increases `len`. Aborts if out of memory. */
uint8_t *buf_reserve(struct buf *buf, size_t extra);
void buf_append(struct buf *buf, const void *data, size_t len);
void buf_printf(struct buf *buf, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
void buf_close(struct buf *buf);

/* ---- shared bytes --------------------------------------------------- */

/* Immutable once published; freed with the last reference. */
struct shared {
    atomic_uint refs;
    size_t len;
    uint8_t data[];
};

/* Returns `len` uninitialised bytes with one reference; aborts if out of
 * memory. */
struct shared *shared_new(size_t len);
struct shared *shared_ref(struct shared *s);
/* Accepts NULL. */
void shared_unref(struct shared *s);

#endif
