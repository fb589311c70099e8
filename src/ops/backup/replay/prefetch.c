/* Reads and unpacks segments for the replay, and the next ones on other threads.
 *
 * Each prefetched segment has a slot and a thread. The slot belongs to that thread until
 * the replay joins it. A thread reports no error: it leaves the step undone, and the
 * replay performs it when it needs the segment. Errors are therefore those of a
 * sequential replay, and a segment that exceeds a limit needs no special case. */
#include "internal.h"

#include "chorad/base/check.h"

#include <pthread.h>
#include <stdlib.h>

#define SLOTS_MAX 32
/* A download starts only within the first limit, so that memory is left to unpack it. */
#define DOWNLOAD_BYTES_MAX ((uint64_t)32 << 20)
#define HELD_BYTES_MAX ((uint64_t)64 << 20)
/* byte_source_read_all asks for this much beyond the end of the data. */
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
    const struct backup_object *next; /* the first one not yet considered */
    _Atomic uint64_t held_bytes;
    /* A ring of `width` slots, of which `count` are in use from `head` on. */
    struct prefetch_slot slots[SLOTS_MAX];
    size_t width;
    size_t head;
    size_t count;
};

/* ---- a slot's thread ---- */

/* Allocates the buffer whole, because growth would copy it several times. */
static bool reserve_slot_bytes(struct prefetch_slot *slot, struct buf *buf,
                               uint64_t bytes, uint64_t limit)
{
    _Atomic uint64_t *held = &slot->prefetch->held_bytes;
    uint64_t before = atomic_load(held);

    do {
        if (bytes > limit || before > limit - bytes)
            return false;
    } while (!atomic_compare_exchange_weak(held, &before, before + bytes));
    slot->bytes += bytes;
    (void)buf_reserve(buf, bytes + READ_SLACK_BYTES);
    return true;
}

/* Both reads fail if they exceed the reserved size, so neither size is trusted. */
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
        reserve_slot_bytes(slot, &segment->entries,
                           segment->envelope.plain_size, HELD_BYTES_MAX))
        err = loaded_segment_unpack(slot->prefetch->replay, segment, &msg);
    slot->failed = err < 0;
    return NULL;
}

/* ---- the replay's thread ---- */

/* False if memory, descriptors or threads are short. */
static bool start_slot(struct prefetch *p, const struct backup_object *object)
{
    const struct replay_config *config = &p->replay->config;
    struct prefetch_slot *slot = &p->slots[(p->head + p->count) % p->width];
    struct errmsg msg;

    *slot = (struct prefetch_slot){
        .prefetch = p, .store = slot->store, .object = object};
    if (!reserve_slot_bytes(slot, &slot->segment.stored, object->size,
                            DOWNLOAD_BYTES_MAX))
        return false;
    if ((slot->store == NULL &&
         config->open_objects(config->arg, &slot->store, &msg) < 0) ||
        pthread_create(&slot->thread, NULL, run_prefetch, slot) != 0) {
        p->held_bytes -= slot->bytes;
        loaded_segment_close(&slot->segment);
        return false;
    }
    p->count++;
    return true;
}

static void start_slots_after(struct prefetch *p,
                              const struct backup_object *object)
{
    const struct backup_history *history = p->replay->config.history;
    const struct backup_object *end = history->objects + history->object_count;

    if (p->count == 0)
        p->next = object + 1;
    for (; p->count < p->width && p->next < end &&
           p->next->first <= p->last_index;
         p->next++)
        if (p->next->kind == BACKUP_SEGMENT && p->next->last > p->after_index &&
            !start_slot(p, p->next))
            return;
}

/* False if the thread met an error. */
static bool join_first_slot(struct prefetch *p, struct loaded_segment *out)
{
    struct prefetch_slot *slot = &p->slots[p->head];

    CHECK(p->width > 0);
    CHECK(pthread_join(slot->thread, NULL) == 0);
    *out = slot->segment;
    p->held_bytes -= slot->bytes;
    p->head = (p->head + 1) % p->width;
    p->count--;
    return !slot->failed;
}

static void discard_slots(struct prefetch *p)
{
    for (size_t i = 0; i < p->width; i++)
        if (p->slots[i].store != NULL)
            objstore_cancel(p->slots[i].store);
    while (p->count > 0) {
        struct loaded_segment unused;

        (void)join_first_slot(p, &unused);
        loaded_segment_close(&unused);
    }
    for (size_t i = 0; i < p->width; i++) {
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
    p->width = SLOTS_MAX;
    return p;
}

int prefetch_take(struct prefetch *p, const struct backup_object *object,
                  struct loaded_segment *out, struct errmsg *msg)
{
    CHECK(p->count == 0 || p->slots[p->head].object == object);
    *out = (struct loaded_segment){0};
    if (p->count == 0 || join_first_slot(p, out)) {
        start_slots_after(p, object);
        if (loaded_segment_finish(p->replay, object, out, msg) == 0)
            return 0;
    }
    /* Concurrency may have caused the failure, so the second attempt runs alone. */
    discard_slots(p);
    p->width /= 2;
    return loaded_segment_finish(p->replay, object, out, msg);
}

void prefetch_close(struct prefetch *p)
{
    discard_slots(p);
    free(p);
}
