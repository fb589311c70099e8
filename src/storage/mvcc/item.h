/* Defines an index item: the revisions of one key, grouped into generations.
 *
 * A generation begins with a put on a key that isn't there and ends with a
 * tombstone. The newest revision stands in the item itself, which is all that
 * most keys have; older ones, while they are not compacted, in a history, where
 * the lease is, too, if the key has one.
 * Only the oldest generation can have lost its beginning, to a compaction or
 * because the index was rebuilt after one.
 *
 * Each put has the length of its record with it: gRPC wants that of an answer
 * before its first byte, and a long one is read only as the client takes it. */
#ifndef CHORAD_MVCC_ITEM_H
#define CHORAD_MVCC_ITEM_H

#include "chorad/base/mem.h"
#include <stdbool.h>
#include <stdint.h>

/* As for any message of protobuf. */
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
    int64_t created; /* 0 where a tombstone is all that is known */
    int64_t version;
    uint32_t sub;
    uint32_t bytes; /* of its record; 0 for a tombstone */
    bool tombstone;
};

/* A key with one revision. */
static inline struct item item_of(const struct item_rev *rev)
{
    return (struct item){.main = rev->main,
                         .created = rev->created,
                         .version = rev->version,
                         .sub = rev->sub,
                         .bytes = rev->bytes & ITEM_BYTES_MAX,
                         .tombstone = rev->tombstone};
}

void item_clear(struct item *item);

/* What the index keeps of an item. A key that was put once, as most are, is a
 * number of 8 bytes: main, sub, bytes, and a 1, which no pointer has. Any other
 * item, or one whose numbers don't fit, has memory of its own, where it stays until
 * its key goes. The exception is a key that was put once and then deleted: it has a
 * struct item_deleted, so that deleting millions of keys takes little memory. */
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
/* Ten years of 3,000 writes a second, a transaction of --max-txn-ops, 64 KiB. */
#define ITEM_MAIN_BITS 40
#define ITEM_SUB_BITS 7
#define ITEM_BYTES_BITS 16

static inline bool item_is_once(const union item_ref *ref)
{
    return (ref->once & ITEM_ONCE) != 0;
}

/* NULL if the item has another form. */
static inline struct item_deleted *item_deleted_of(const union item_ref *ref)
{
    if ((ref->once & (ITEM_ONCE | ITEM_DELETED)) != ITEM_DELETED)
        return NULL;
    return (struct item_deleted *)(void *)(ref->deleted - ITEM_DELETED);
}

/* In its own memory, or made in `room`. */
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

/* Takes over what `item_inspect` gave for it and somebody has changed; or, into a
 * `ref` that is empty, any item. */
void item_keep(union item_ref *ref, const struct item *item);
void item_drop(union item_ref *ref);
/* Bytes beside the 8, the allocator's overhead included. */
size_t item_memory(const union item_ref *ref);

/* Appends a revision, newer than all others: a put, which has no lease yet, or,
 * on a live key, a tombstone. */
void item_put(struct item *item, int64_t main, uint32_t sub, uint32_t bytes);
void item_tombstone(struct item *item, int64_t main, uint32_t sub);

/* The lease of the newest revision; 0: none. */
void item_set_lease(struct item *item, int64_t lease);
int64_t item_lease(const struct item *item);

/* How many revisions there are with main <= rev, and each of them, the oldest
 * being 0. */
uint32_t item_count(const struct item *item, int64_t rev);
void item_get(const struct item *item, uint32_t i, struct item_rev *out);

/* The newest revision with main <= rev, be it a tombstone; false if there is
 * none. */
bool item_at(const struct item *item, int64_t rev, struct item_rev *out);

/* Whether the key is there at `rev`; fills `out` if so. */
static inline bool item_live_at(const struct item *item, int64_t rev,
                                struct item_rev *out)
{
    return item_at(item, rev, out) && !out->tombstone;
}

/* Whether the key is there at `rev` because the transaction of that revision
 * has put it after having deleted it. */
bool item_reborn_at(const struct item *item, int64_t rev);

enum item_left {
    ITEM_GONE,  /* nothing is left: to be taken out of the index */
    ITEM_NEWER, /* only revisions above rev */
    ITEM_KEPT,  /* one revision up to rev, and all above */
};

/* Forgets what a compaction at `rev` doesn't keep: of the revisions up to rev
 * it keeps the newest, if that is live or a tombstone of exactly rev. */
enum item_left item_compact(struct item *item, int64_t rev);

#endif
