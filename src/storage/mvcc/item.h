/* Defines an index item: the revisions of one key, grouped into generations.
 *
 * A generation begins with a put on an absent key and ends with a tombstone. The item
 * itself holds the newest revision, which is the only one for most keys. A separate
 * history holds the older revisions until they are compacted, and the key's lease. Only
 * the oldest generation can lack its beginning, because of a compaction or because the
 * index was rebuilt after one.
 *
 * Each put stores the length of its record. gRPC needs a response's length before its
 * first byte, and a long response is read only as fast as the client receives it. */
#ifndef CHORAD_MVCC_ITEM_H
#define CHORAD_MVCC_ITEM_H

#include "chorad/mvcc.h"
#include <stdbool.h>
#include <stdint.h>

/* The size limit of a protobuf message. */
#define ITEM_BYTES_MAX 0x7fffffffu

struct history;

struct item {
    int64_t main; /* the newest revision */
    int64_t created;
    int64_t version;
    union {
        struct history *older; /* NULL: there is none */
        /* With ITEM_ONCE set: the item is a tombstone, and this is the only put before
         * it, in the format of item_ref.once. */
        uint64_t only_put;
    };
    uint32_t sub;
    uint32_t bytes : 31;
    bool tombstone : 1;
};

struct item_rev {
    int64_t main;
    int64_t created; /* 0 if only a tombstone is known */
    int64_t version;
    uint32_t sub;
    uint32_t bytes; /* of its record; 0 for a tombstone */
    bool tombstone;
};

/* Returns an item with one revision. */
static inline struct item item_of(const struct item_rev *rev)
{
    return (struct item){.main = rev->main,
                         .created = rev->created,
                         .version = rev->version,
                         .sub = rev->sub,
                         .bytes = rev->bytes & ITEM_BYTES_MAX,
                         .tombstone = rev->tombstone};
}

/* Frees the item's history. */
void item_clear(struct item *item);

/* The form in which the index stores an item. Most keys were put only once, and are
 * packed into 8 bytes: main, sub, bytes, and a low bit of 1, which no pointer has. A
 * key that was put once and then deleted is packed into a struct item_deleted, so that
 * deleting millions of keys takes little memory. Any other item, or one whose numbers
 * do not fit, has its own allocation, whose address is stable until the key is
 * removed. */
union item_ref {
    uint64_t once;
    struct item *item;
    uint8_t *deleted; /* ITEM_DELETED bytes into a struct item_deleted */
};

struct item_deleted {
    uint64_t only_put;
    int64_t main;
    uint32_t sub;
};

#define ITEM_ONCE 1u
#define ITEM_DELETED 2u
/* Enough for ten years of 3,000 writes per second, a transaction of --max-txn-ops
 * operations, and a record of 64 KiB. */
#define ITEM_MAIN_BITS 40
#define ITEM_SUB_BITS 7
#define ITEM_BYTES_BITS 16

static inline bool item_is_once(const union item_ref *ref)
{
    return (ref->once & ITEM_ONCE) != 0;
}

/* Returns the struct item_deleted, or NULL if the item has another form. */
static inline struct item_deleted *item_deleted_of(const union item_ref *ref)
{
    if ((ref->once & (ITEM_ONCE | ITEM_DELETED)) != ITEM_DELETED)
        return NULL;
    return (struct item_deleted *)(void *)(ref->deleted - ITEM_DELETED);
}

/* Returns the item. A packed item is expanded into `room`. */
static inline struct item *item_inspect(const union item_ref *ref,
                                        struct item *room)
{
    int64_t main = (int64_t)(ref->once >> (64 - ITEM_MAIN_BITS));
    uint32_t bytes = (uint32_t)ref->once >> 1;
    uint32_t sub = bytes >> ITEM_BYTES_BITS;
    const struct item_deleted *deleted = item_deleted_of(ref);

    if (deleted != NULL) {
        *room = (struct item){
            .main = deleted->main,
            .created = (int64_t)(deleted->only_put >> (64 - ITEM_MAIN_BITS)),
            .version = 2,
            .only_put = deleted->only_put,
            .sub = deleted->sub,
            .tombstone = true};
        return room;
    }
    if (!item_is_once(ref))
        return ref->item;
    *room = (struct item){.main = main,
                          .created = main,
                          .version = 1,
                          .sub = sub & ((1u << ITEM_SUB_BITS) - 1),
                          .bytes = bytes & ((1u << ITEM_BYTES_BITS) - 1)};
    return room;
}

/* Stores an item in `ref`, taking ownership of its history. The item must be the
 * (modified) result of item_inspect for `ref`, unless `ref` is empty. */
void item_keep(union item_ref *ref, const struct item *item);
void item_drop(union item_ref *ref);
/* Returns the item's heap memory, including the allocator's overhead. */
size_t item_memory(const union item_ref *ref);

/* Returns the bytes of the item's records, without a scan of its history. */
struct mvcc_usage item_usage(const struct item *item, size_t key_len);

/* Append a revision that is newer than all others: a put, initially without a lease, or
 * a tombstone on a live key. */
void item_put(struct item *item, int64_t main, uint32_t sub, uint32_t bytes);
void item_tombstone(struct item *item, int64_t main, uint32_t sub);

/* Set and return the lease of the newest revision; 0: none. */
void item_set_lease(struct item *item, int64_t lease);
int64_t item_lease(const struct item *item);

/* Returns the number of revisions with main <= rev. */
uint32_t item_count(const struct item *item, int64_t rev);
/* Returns the i-th revision; the oldest is 0. */
void item_get(const struct item *item, uint32_t i, struct item_rev *out);

/* Finds the newest revision with main <= rev, which may be a tombstone. Returns false
 * if there is none. */
bool item_at(const struct item *item, int64_t rev, struct item_rev *out);

/* Returns whether the key exists at `rev`, and fills `out` if so. */
static inline bool item_live_at(const struct item *item, int64_t rev,
                                struct item_rev *out)
{
    return item_at(item, rev, out) && !out->tombstone;
}

/* As item_live_at, after the first `changes` changes of revision rev + 1. */
bool item_live_within(const struct item *item, int64_t rev, uint32_t changes,
                      struct item_rev *out);

/* Returns whether the key exists at `rev` because the transaction of that
 * revision deleted it and then put it again. */
bool item_reborn_at(const struct item *item, int64_t rev);

enum item_left {
    ITEM_GONE,  /* nothing is left: remove the key from the index */
    ITEM_NEWER, /* only revisions above rev */
    ITEM_KEPT,  /* one revision up to rev, and all above */
};

/* Drops the revisions that a compaction at `rev` removes. Of those up to `rev`
 * it keeps only the newest, and drops that too if it is a tombstone older than
 * `rev`. */
enum item_left item_compact(struct item *item, int64_t rev);

#endif
