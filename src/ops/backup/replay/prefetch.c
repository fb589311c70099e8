/* Reads and unpacks segments for the replay, and prefetches the following
 * segments on other threads.
 *
 * Each prefetched segment has a slot and a thread. The slot belongs to that
 * thread until the replay joins it. A thread that cannot read or unpack its
 * segment, because of an error or the memory limit, reports no message. The
 * replay does the remaining work itself when it needs the segment, and reports
 * only its own errors.
 *
 * The next slot that starts reuses the buffers of the last replayed segment,
 * because new buffers would cost a page fault for each page. */
#include "internal.h"

#include "chorad/base/check.h"

#include <pthread.h>
#include <stdlib.h>

#define SLOTS_MAX 32
/* A failure halves the number of usable slots. This many segments without a
 * failure add one slot. */
#define SEGMENTS_PER_SLOT 8
#define CREDIT_MAX ((size_t)SLOTS_MAX * SEGMENTS_PER_SLOT)
/* The limit on the memory that is charged to the slots. With zstd's buffers and
 * the free memory in malloc's arenas, the real use is about 70 MiB. */
#define HELD_BYTES_MAX ((uint64_t)40 << 20)
/* byte_source_read_all reserves up to this much beyond the end of the data. */
#define READ_SLACK_BYTES ((size_t)128 << 10)

struct prefetch_slot {
    struct prefetch *prefetch;
    struct objstore *store; /* kept for the slot's next segment */
    pthread_t thread;
    const struct backup_object *object;
    struct loaded_segment segment;
    uint64_t bytes; /* its part of held_bytes */
    bool failed;
};

struct prefetch {
    const struct replay *replay;
    uint64_t after_index;
    uint64_t last_index;
    const struct backup_object *next; /* the next object to consider */
    _Atomic uint64_t held_bytes;
    /* A ring, of which `count` slots are in use from `head` on. */
    struct prefetch_slot slots[SLOTS_MAX];
    size_t head;
    size_t count;
    /* At most credit / SEGMENTS_PER_SLOT slots may be in use. A segment that
     * loads at the first attempt adds 1, and a failure halves the credit. */
    size_t credit;
};

/* ---- a slot's thread ---- */

static bool charge_slot(struct prefetch_slot *slot, uint64_t bytes)
{
    _Atomic uint64_t *held = &slot->prefetch->held_bytes;
    uint64_t before = atomic_load(held);

    do {
        if (bytes > HELD_BYTES_MAX - before)
            return false;
    } while (!atomic_compare_exchange_weak(held, &before, before + bytes));
    slot->bytes += bytes;
    return true;
}

/* Empties `buf` and ensures that it can hold `bytes`. Returns false if that
 * would exceed the memory limit. The buffer is allocated at its full size,
 * because growth would copy it several times. The slot must already have been
 * charged for the buffer's current capacity. */
static bool fit_slot_buffer(struct prefetch_slot *slot, struct buf *buf,
                            uint64_t bytes)
{
    buf->len = 0;
    if (bytes > HELD_BYTES_MAX)
        return false;
    bytes += READ_SLACK_BYTES;
    if (bytes <= buf->cap)
        return true;
    if (!charge_slot(slot, bytes - buf->cap))
        return false;
    buf_close(buf);
    (void)buf_reserve(buf, bytes);
    return true;
}

/* The download fails if it exceeds the size in the listing, and the unpacking
 * fails if it exceeds the size in the envelope. Neither size therefore needs to
 * be trusted. */
static void *run_prefetch(void *arg)
{
    struct prefetch_slot *slot = arg;
    struct loaded_segment *segment = &slot->segment;
    struct buf *stored = &segment->stored;
    struct errmsg msg;
    int err = objstore_get(slot->store, backup_name_of(slot->object).text,
                           slot->object->size, stored, &msg);

    if (err == 0)
        err = backup_decode(bytes_of(stored->data, stored->len), slot->object,
                            &segment->envelope, &msg);
    segment->is_read = err == 0;
    if (err == 0 &&
        fit_slot_buffer(slot, &segment->entries, segment->envelope.plain_size))
        err = loaded_segment_unpack(slot->prefetch->replay, segment, &msg);
    slot->failed = err < 0;
    return NULL;
}

/* ---- the replay's thread ---- */

/* Moves the buffer out of `spare`, unless it is much larger than `bytes`. In
 * that case, returns an empty buffer. */
static struct buf take_spare_buffer(struct buf *spare, uint64_t bytes)
{
    struct buf taken = {0};

    if (spare->cap / 8 <= bytes + READ_SLACK_BYTES) {
        taken = *spare;
        *spare = (struct buf){0};
    }
    return taken;
}

/* Starts a thread that prefetches `object`. Returns false if memory,
 * descriptors or threads are not available. */
static bool start_slot(struct prefetch *p, const struct backup_object *object,
                       struct loaded_segment *previous)
{
    const struct replay_config *config = &p->replay->config;
    struct prefetch_slot *slot = &p->slots[(p->head + p->count) % SLOTS_MAX];
    struct loaded_segment *segment = &slot->segment;
    /* An estimate from the previous segment. The true size is known only after
     * the download. */
    uint64_t plain_size = previous->envelope.plain_size;
    struct errmsg msg;

    *slot = (struct prefetch_slot){
        .prefetch = p, .store = slot->store, .object = object};
    segment->stored = take_spare_buffer(&previous->stored, object->size);
    segment->entries = take_spare_buffer(&previous->entries, plain_size);
    /* The second charge is for the copy that an S3 stream holds. */
    if (!charge_slot(slot, segment->stored.cap + segment->entries.cap) ||
        !charge_slot(slot, object->size) ||
        !fit_slot_buffer(slot, &segment->stored, object->size) ||
        !fit_slot_buffer(slot, &segment->entries, plain_size) ||
        (slot->store == NULL &&
         config->open_objects(config->arg, &slot->store, &msg) < 0) ||
        pthread_create(&slot->thread, NULL, run_prefetch, slot) != 0) {
        p->held_bytes -= slot->bytes;
        loaded_segment_close(segment);
        return false;
    }
    p->count++;
    return true;
}

static void start_slots_after(struct prefetch *p,
                              const struct backup_object *object,
                              struct loaded_segment *previous)
{
    const struct backup_history *history = p->replay->config.history;
    const struct backup_object *end = history->objects + history->object_count;

    if (p->count == 0)
        p->next = object + 1;
    for (; p->count < p->credit / SEGMENTS_PER_SLOT && p->next < end &&
           p->next->first <= p->last_index;
         p->next++)
        if (p->next->kind == BACKUP_SEGMENT && p->next->last > p->after_index &&
            !start_slot(p, p->next, previous))
            return;
}

/* Waits for the oldest slot's thread and moves its segment to `out`. Returns
 * false if the thread had an error. */
static bool join_first_slot(struct prefetch *p, struct loaded_segment *out)
{
    struct prefetch_slot *slot = &p->slots[p->head];

    CHECK(pthread_join(slot->thread, NULL) == 0);
    *out = slot->segment;
    p->held_bytes -= slot->bytes;
    p->head = (p->head + 1) % SLOTS_MAX;
    p->count--;
    return !slot->failed;
}

static void discard_slots(struct prefetch *p)
{
    for (size_t i = 0; i < SLOTS_MAX; i++)
        if (p->slots[i].store != NULL)
            objstore_cancel(p->slots[i].store);
    while (p->count > 0) {
        struct loaded_segment unused;

        (void)join_first_slot(p, &unused);
        loaded_segment_close(&unused);
    }
    for (size_t i = 0; i < SLOTS_MAX; i++) {
        objstore_close(p->slots[i].store);
        p->slots[i].store = NULL;
    }
    p->head = 0;
}

struct prefetch *prefetch_open(const struct replay *replay, uint64_t last_index)
{
    struct prefetch *p = mem_zalloc(sizeof(*p));

    p->replay = replay;
    p->after_index = replay->status.at.index;
    p->last_index = last_index;
    p->credit = CREDIT_MAX;
    return p;
}

int prefetch_take(struct prefetch *p, const struct backup_object *object,
                  struct loaded_segment *out, struct errmsg *msg)
{
    struct loaded_segment previous = *out;
    bool ok;

    CHECK(p->count == 0 || p->slots[p->head].object == object);
    *out = (struct loaded_segment){0};
    ok = p->count == 0 || join_first_slot(p, out);
    if (ok)
        start_slots_after(p, object, &previous);
    loaded_segment_close(&previous);
    if (ok && loaded_segment_finish(p->replay, object, out, msg) == 0) {
        p->credit += p->credit < CREDIT_MAX;
        return 0;
    }
    /* Concurrency may have caused the failure, so the second attempt runs alone. */
    discard_slots(p);
    p->credit /= 2;
    return loaded_segment_finish(p->replay, object, out, msg);
}

void prefetch_close(struct prefetch *p)
{
    discard_slots(p);
    free(p);
}
