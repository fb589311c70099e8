/* Implements the arena, a bump allocator. */
#include "chorad/base/mem.h"

#include "chorad/base/check.h"

#include <stdlib.h>
#include <string.h>

#define ALIGN ((size_t)16)
#define BLOCK_MIN ((size_t)2048)
#define BLOCK_MAX ((size_t)65536)

struct arena_block {
    struct arena_block *next;
    size_t size; /* of data */
    _Alignas(16) uint8_t data[];
};

static struct arena_block *new_arena_block(size_t size)
{
    struct arena_block *block;

    CHECK(size <= SIZE_MAX - sizeof(*block));
    block = mem_alloc(sizeof(*block) + size);
    block->size = size;
    return block;
}

/* Allocates a block for a single allocation. It is linked after the head, so
 * that the head's free space stays in use. */
static void *alloc_alone(struct arena *arena, size_t size)
{
    struct arena_block *block = new_arena_block(size);

    if (arena->head == NULL) {
        block->next = NULL;
        arena->head = block;
        arena->at = arena->end = block->data + size;
    } else {
        block->next = arena->head->next;
        arena->head->next = block;
    }
    return block->data;
}

/* A large allocation gets its own block, so that little space is wasted at the
 * ends of the shared blocks. */
static void *alloc_slow(struct arena *arena, size_t size, size_t rounded)
{
    struct arena_block *block;
    size_t block_size = BLOCK_MIN;

    /* AddressSanitizer detects an overflow only if the allocation ends where
     * its block ends. */
    if (MEM_ALWAYS_ALONE)
        return alloc_alone(arena, size);
    if (rounded > BLOCK_MAX / 4)
        return alloc_alone(arena, rounded);
    /* Block sizes double up to BLOCK_MAX, so that a request needs few
     * blocks. */
    if (arena->head != NULL)
        block_size = arena->head->size * 2;
    while (block_size < rounded)
        block_size *= 2;
    if (block_size > BLOCK_MAX)
        block_size = BLOCK_MAX;
    block = new_arena_block(block_size);
    block->next = arena->head;
    arena->head = block;
    arena->at = block->data + rounded;
    arena->end = block->data + block_size;
    return block->data;
}

void *arena_alloc(struct arena *arena, size_t size)
{
    size_t rounded = (size + ALIGN - 1) & ~(ALIGN - 1);
    uint8_t *ptr = arena->at;

    /* Rounding up must not overflow. */
    CHECK(rounded >= size);
    if (ptr == NULL || rounded > (size_t)(arena->end - ptr))
        return alloc_slow(arena, size, rounded);
    arena->at = ptr + rounded;
    return ptr;
}

void *arena_zalloc(struct arena *arena, size_t size)
{
    return memset(arena_alloc(arena, size), 0, size);
}

void *arena_dup(struct arena *arena, const void *data, size_t len)
{
    void *copy = arena_alloc(arena, len);

    if (len > 0)
        memcpy(copy, data, len);
    return copy;
}

char *arena_strdup(struct arena *arena, const char *text)
{
    return arena_dup(arena, text, strlen(text) + 1);
}

char *arena_take_string(struct arena *arena, char *text)
{
    char *copy = arena_strdup(arena, text);

    free(text);
    return copy;
}

static void free_blocks(struct arena_block *block)
{
    while (block != NULL) {
        struct arena_block *next = block->next;

        free(block);
        block = next;
    }
}

/* Keeps one block, so that the arena's next use usually needs no malloc. */
void arena_reset(struct arena *arena)
{
    struct arena_block *kept = arena->head;

    /* Do not keep an oversized block, because an idle arena would hold it
     * indefinitely. */
    if (kept == NULL || kept->size > BLOCK_MAX || MEM_ALWAYS_ALONE) {
        arena_close(arena);
        return;
    }
    free_blocks(kept->next);
    kept->next = NULL;
    arena->at = kept->data;
    arena->end = kept->data + kept->size;
}

void arena_close(struct arena *arena)
{
    free_blocks(arena->head);
    *arena = (struct arena){0};
}
