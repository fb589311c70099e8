/* Caches a shard's freed memory blocks by size, so that a request can reuse the
 * blocks of earlier ones. */
#include "internal.h"

#include "chorad/base/check.h"

#include <stdlib.h>
#include <string.h>

/* The most memory that is cached for each block size. */
#define KEPT_BYTES ((size_t)256 * 1024)

struct block {
    union {
        struct block *next; /* in the free list */
        size_t size;        /* while the block is in use */
    };
    _Alignas(16) uint8_t data[];
};

/* Returns the index of the free list for `size`. List i holds blocks of
 * (i + 1) * BLOCK_STEP bytes. */
static size_t free_list_of(size_t size)
{
    return (size + BLOCK_STEP - 1) / BLOCK_STEP - 1;
}

static struct block *new_shard_block(size_t size)
{
    struct block *block;

    CHECK(size <= SIZE_MAX - sizeof(*block));
    block = mem_alloc(sizeof(*block) + size);
    block->size = size;
    return block;
}

void *shard_alloc(struct shard *shard, size_t size)
{
    struct free_list *list;
    struct block *block;

    /* Each block starts with its size, so shard_free needs no size argument. */
    if (size == 0 || size > SHARD_BLOCK_BYTES || MEM_ALWAYS_ALONE)
        return new_shard_block(size)->data;
    list = &shard->blocks[free_list_of(size)];
    size = (free_list_of(size) + 1) * BLOCK_STEP;
    block = list->first;
    if (block == NULL)
        return new_shard_block(size)->data;
    list->first = block->next;
    list->n--;
    block->size = size;
    return block->data;
}

static struct block *block_of(void *ptr)
{
    return (struct block *)(void *)((uint8_t *)ptr - sizeof(struct block));
}

void shard_free(struct shard *shard, void *ptr)
{
    struct free_list *list;
    struct block *block;

    if (ptr == NULL)
        return;
    block = block_of(ptr);
    if (block->size == 0 || block->size > SHARD_BLOCK_BYTES ||
        MEM_ALWAYS_ALONE) {
        free(block);
        return;
    }
    list = &shard->blocks[free_list_of(block->size)];
    /* Bound the cache, so that memory from a burst is not kept forever. */
    if (list->n >= KEPT_BYTES / block->size) {
        free(block);
        return;
    }
    block->next = list->first;
    list->first = block;
    list->n++;
}

void *shard_realloc(struct shard *shard, void *ptr, size_t size)
{
    struct block *block;
    void *copy;

    if (ptr == NULL)
        return shard_alloc(shard, size);
    block = block_of(ptr);
    if (size <= block->size && size > 0)
        return ptr;
    copy = shard_alloc(shard, size);
    memcpy(copy, ptr, size < block->size ? size : block->size);
    shard_free(shard, ptr);
    return copy;
}

void memory_close(struct shard *shard)
{
    for (size_t i = 0; i < BLOCK_SIZES; i++)
        while (shard->blocks[i].first != NULL) {
            struct block *block = shard->blocks[i].first;

            shard->blocks[i].first = block->next;
            free(block);
        }
}
