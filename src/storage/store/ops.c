/* Queues operations in blocks of memory until they are flushed. */
#include "internal.h"

#include "chorad/base/check.h"
#include "chorad/base/mapping.h"
#include <stdlib.h>

#define BLOCK_BYTES (256 << 10)
/* The pool holds enough blocks for a batch of 10,000 typical operations. */
#define POOL_BLOCKS 16
/* Once one Raft entry has queued more bytes than the pool holds, blocks of this
 * size take the place of further blocks of BLOCK_BYTES. */
#define LARGE_BLOCK_BYTES ((size_t)8 << 20)

static size_t round_up(size_t n)
{
    return (n + 7) & ~(size_t)7;
}

static size_t op_bytes(const struct op *op)
{
    size_t len = sizeof(*op) + op->key_len + op->value_len;

    if (op->kind == OP_MARK)
        return sizeof(struct op_mark);
    return round_up(op->kind == OP_PUT ? len + STORE_CRC_LEN : len);
}

static struct ops_block *new_large_block(void)
{
    struct ops_block *block = mapping_new(LARGE_BLOCK_BYTES);

    *block = (struct ops_block){.size = LARGE_BLOCK_BYTES - sizeof(*block),
                                .mapped = true};
    return block;
}

static void destroy_ops_block(struct ops_block *block)
{
    if (block->mapped)
        mapping_free(block, LARGE_BLOCK_BYTES);
    else
        free(block);
}

/* The loop thread allocates blocks and the flush thread frees them. The pool
 * avoids returning each batch's memory to the allocator from another thread. */
static struct ops_block *new_ops_block(struct ops *ops, size_t need)
{
    struct ops_block *block = NULL;
    size_t size = BLOCK_BYTES - sizeof(*block);

    if (need <= size && ops->count.bytes - ops->marked_bytes >
                            (uint64_t)POOL_BLOCKS * BLOCK_BYTES)
        return new_large_block();
    if (need <= size) {
        pthread_mutex_lock(&ops->pool_lock);
        block = ops->pool;
        if (block != NULL) {
            ops->pool = block->next;
            ops->pooled--;
        }
        pthread_mutex_unlock(&ops->pool_lock);
    } else {
        size = need;
    }
    if (block == NULL)
        block = mem_alloc(sizeof(*block) + size);
    *block = (struct ops_block){.size = size};
    return block;
}

static void free_ops_block(struct ops *ops, struct ops_block *block)
{
    bool keep = false;

    if (block->size == BLOCK_BYTES - sizeof(*block)) {
        pthread_mutex_lock(&ops->pool_lock);
        keep = ops->pooled < POOL_BLOCKS;
        if (keep) {
            block->next = ops->pool;
            ops->pool = block;
            ops->pooled++;
        }
        pthread_mutex_unlock(&ops->pool_lock);
    }
    if (!keep)
        destroy_ops_block(block);
}

void store_ops_init(struct ops *ops)
{
    CHECK(pthread_mutex_init(&ops->pool_lock, NULL) == 0);
    ops->pool = NULL;
    ops->pooled = 0;
    ops->count = (struct ops_count){0};
    ops->marked_bytes = 0;
    ops->tail = (struct ops_place){new_ops_block(ops, 0), 0};
    ops->head = ops->tail;
}

static void free_list(struct ops_block *block)
{
    while (block != NULL) {
        struct ops_block *next = block->next;

        destroy_ops_block(block);
        block = next;
    }
}

void store_ops_close(struct ops *ops)
{
    free_list(ops->head.block);
    free_list(ops->pool);
    pthread_mutex_destroy(&ops->pool_lock);
}

/* Reserves `size` contiguous bytes. Space for one more struct op always remains
 * in the block, for OP_NEXT_BLOCK. */
static struct op *reserve_op(struct ops *ops, size_t size)
{
    struct ops_place *tail = &ops->tail;
    struct op *op;

    if (tail->block->size - tail->at < size + sizeof(struct op)) {
        struct ops_block *block = new_ops_block(ops, size + sizeof(struct op));

        /* The flush thread may have stopped at this position, after the last
         * mark. OP_NEXT_BLOCK directs it to the new block. */
        op = (struct op *)(void *)(tail->block->data + tail->at);
        *op = (struct op){.kind = OP_NEXT_BLOCK};
        tail->block->next = block;
        *tail = (struct ops_place){block, 0};
    }
    op = (struct op *)(void *)(tail->block->data + tail->at);
    tail->at += size;
    ops->count.entries++;
    ops->count.bytes += size;
    return op;
}

struct op *store_ops_append(struct ops *ops, enum op_kind kind,
                            enum store_bucket bucket, size_t key_len,
                            size_t value_len, uint64_t pages)
{
    struct op head = {
        .kind = (uint8_t)kind,
        .bucket = (uint8_t)bucket,
        .key_len = (uint16_t)key_len,
        .value_len = (uint32_t)value_len,
    };
    struct op *op;

    CHECK(bucket < STORE_BUCKETS);
    /* STORE_MAX_KEY does not limit the keys of a Put. Such a key is stored in
     * the record's value, and the record's key is the revision. */
    CHECK(key_len > 0 && key_len <= STORE_MAX_KEY);
    CHECK(value_len < UINT32_MAX - STORE_CRC_LEN);
    op = reserve_op(ops, op_bytes(&head));
    *op = head;
    ops->count.seq++;
    ops->count.others += bucket != STORE_KEY && bucket != STORE_LEASE;
    ops->count.pages += pages;
    return op;
}

void store_ops_append_mark(struct ops *ops, uint64_t index, uint64_t term)
{
    struct op_mark *mark =
        (struct op_mark *)(void *)reserve_op(ops, sizeof(*mark));

    *mark = (struct op_mark){
        .kind = OP_MARK,
        .index = index,
        .term = term,
        .count = ops->count,
    };
    ops->marked_bytes = ops->count.bytes;
}

struct op *store_ops_next(struct ops_place *place)
{
    struct op *op = (struct op *)(void *)(place->block->data + place->at);

    /* The next block is already linked: the loop thread publishes a position
     * only after it has written everything before it. */
    if (op->kind == OP_NEXT_BLOCK) {
        *place = (struct ops_place){place->block->next, 0};
        op = (struct op *)(void *)place->block->data;
    }
    place->at += op_bytes(op);
    return op;
}

/* Keeps the block of `place`, because the loop thread may be writing to the
 * rest of it. */
void store_ops_release(struct ops *ops, struct ops_place place)
{
    while (ops->head.block != place.block) {
        struct ops_block *block = ops->head.block;

        ops->head.block = block->next;
        free_ops_block(ops, block);
    }
    ops->head.at = place.at;
}
