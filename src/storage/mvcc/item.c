/* Stores, looks up and compacts the revisions of one key. */
#include "item.h"

#include "chorad/base/check.h"
#include "record.h"
#include <stdlib.h>
#include <string.h>

/* The memory that an allocation takes: glibc's malloc adds an 8-byte header and
 * rounds up to a multiple of 16. */
#define CHUNK(size) (((size) + 8 + 15) & ~(size_t)15)

/* One older revision. It is packed, to take 20 bytes instead of 24. */
struct __attribute__((packed, aligned(4))) past {
    int64_t main;
    uint32_t sub;
    uint32_t bytes;
    uint32_t pos : 31; /* in its generation; unused in the oldest one */
    uint32_t tombstone : 1;
};

/* The revisions before the item's newest, in ascending order. There are none if
 * the history exists only to hold a lease. */
struct history {
    int64_t lease;       /* of the newest revision; 0: none */
    int64_t created;     /* of the oldest generation */
    int64_t base;        /* revisions of that generation before at[0] */
    uint64_t bytes;      /* the sum over at[] */
    uint32_t tombstones; /* in at[] */
    uint32_t first;      /* entries of at[] in that generation */
    uint32_t len;
    uint32_t cap;
    struct past at[];
};

static size_t history_size(uint32_t cap)
{
    if (cap == 0)
        return sizeof(struct history);
    return offsetof(struct history, at) + cap * sizeof(struct past);
}

static bool has_only_put(const struct item *item)
{
    return (item->only_put & ITEM_ONCE) != 0;
}

/* Returns the put in item->only_put as an item with one revision. */
static struct item only_put_of(const struct item *item)
{
    union item_ref ref = {.once = item->only_put};
    struct item room;

    return *item_inspect(&ref, &room);
}

void item_clear(struct item *item)
{
    if (!has_only_put(item))
        free(item->older);
    item->older = NULL;
}

/* ---- in the index ---- */

static bool fits_once(const struct item *item)
{
    return item->older == NULL && item->version == 1 && !item->tombstone &&
           item->created == item->main && item->sub >> ITEM_SUB_BITS == 0 &&
           item->bytes >> ITEM_BYTES_BITS == 0 &&
           item->main >> ITEM_MAIN_BITS == 0;
}

static uint64_t once_of(const struct item *item)
{
    return (uint64_t)item->main << (64 - ITEM_MAIN_BITS) |
           (uint64_t)item->sub << (ITEM_BYTES_BITS + 1) |
           (uint64_t)item->bytes << 1 | ITEM_ONCE;
}

void item_keep(union item_ref *ref, const struct item *item)
{
    if (!item_is_once(ref) && ref->item == item)
        return;
    free(item_deleted_of(ref));
    if (fits_once(item)) {
        ref->once = once_of(item);
    } else if (has_only_put(item)) {
        struct item_deleted *deleted = mem_alloc(sizeof(*deleted));

        *deleted = (struct item_deleted){item->only_put, item->main, item->sub};
        ref->deleted = (uint8_t *)deleted + ITEM_DELETED;
    } else {
        ref->item = mem_alloc(sizeof(*item));
        *ref->item = *item;
    }
}

void item_drop(union item_ref *ref)
{
    if (item_deleted_of(ref) != NULL) {
        free(item_deleted_of(ref));
    } else if (!item_is_once(ref)) {
        item_clear(ref->item);
        free(ref->item);
    }
}

size_t item_memory(const union item_ref *ref)
{
    size_t size = CHUNK(sizeof(struct item));

    if (item_is_once(ref) || ref->item == NULL)
        return 0;
    if (item_deleted_of(ref) != NULL)
        return CHUNK(sizeof(struct item_deleted));
    if (ref->item->older != NULL && !has_only_put(ref->item))
        size += CHUNK(history_size(ref->item->older->cap));
    return size;
}

struct mvcc_usage item_usage(const struct item *item, size_t key_len)
{
    struct mvcc_usage usage = {!item->tombstone,
                               item->tombstone ? 0 : item->bytes, 0};
    uint64_t tombstones = item->tombstone;

    if (has_only_put(item)) {
        usage.history_bytes = only_put_of(item).bytes;
    } else if (item->older != NULL) {
        usage.history_bytes = item->older->bytes;
        tombstones += item->older->tombstones;
    }
    if (tombstones > 0)
        usage.history_bytes += tombstones * record_tombstone_bytes(key_len);
    return usage;
}

/* ---- revisions ---- */

/* Moves the item's newest revision into the history. */
static void push_newest(struct item *item)
{
    struct history *h = item->older;
    bool oldest;

    if (h == NULL) {
        h = mem_alloc(history_size(1));
        *h = (struct history){.cap = 1};
    } else if (h->len == h->cap) {
        CHECK(h->cap < UINT32_C(1) << 30);
        if (h->cap == 0)
            h->cap = 1;
        else
            h->cap += h->cap < 16 ? 2 : h->cap / 2;
        h = mem_realloc(h, history_size(h->cap));
    }
    if (h->len == 0) {
        h->created = item->created;
        h->base = item->version - 1;
        h->first = 0;
    }
    h->lease = 0;
    /* Only the oldest generation can lack its beginning, so its versions count
     * from `base`. In later generations each revision stores its own
     * position. */
    oldest =
        h->first == h->len && (h->len == 0 || !h->at[h->len - 1].tombstone);
    h->at[h->len] = (struct past){
        .main = item->main,
        .sub = item->sub,
        .bytes = item->bytes,
        .pos = oldest ? 0 : (uint32_t)(item->version - 1) & 0x7fffffff,
        .tombstone = item->tombstone};
    h->len++;
    h->bytes += item->bytes;
    h->tombstones += item->tombstone;
    if (oldest)
        h->first++;
    item->older = h;
}

/* Moves only_put into a history, which can take more revisions. */
static void expand_only_put(struct item *item)
{
    struct item put = only_put_of(item);

    push_newest(&put);
    item->older = put.older;
}

static void push_revision(struct item *item, int64_t main, uint32_t sub,
                          bool tombstone)
{
    CHECK(main > item->main || (main == item->main && sub > item->sub));
    if (has_only_put(item))
        expand_only_put(item);
    if (tombstone && fits_once(item))
        item->only_put = once_of(item);
    else
        push_newest(item);
    item->main = main;
    item->sub = sub;
}

void item_put(struct item *item, int64_t main, uint32_t sub, uint32_t bytes)
{
    push_revision(item, main, sub, false);
    item->bytes = bytes & ITEM_BYTES_MAX;
    if (item->tombstone) {
        item->created = main;
        item->version = 0;
        item->tombstone = false;
    }
    item->version++;
}

void item_tombstone(struct item *item, int64_t main, uint32_t sub)
{
    CHECK(!item->tombstone);
    push_revision(item, main, sub, true);
    item->bytes = 0;
    item->version++;
    item->tombstone = true;
}

void item_set_lease(struct item *item, int64_t lease)
{
    struct history *h = item->older;

    /* An item with only_put is a tombstone, which has no lease. */
    if (has_only_put(item))
        return;
    if (h == NULL && lease != 0) {
        h = mem_alloc(history_size(0));
        *h = (struct history){0};
        item->older = h;
    }
    if (h != NULL)
        h->lease = lease;
}

int64_t item_lease(const struct item *item)
{
    return item->older != NULL && !has_only_put(item) ? item->older->lease : 0;
}

/* Returns how many revisions of the history have main <= rev. */
static uint32_t history_count(const struct history *h, int64_t rev)
{
    uint32_t lo = 0;
    uint32_t hi = h->len;

    while (lo < hi) {
        uint32_t mid = lo + (hi - lo) / 2;

        if (h->at[mid].main <= rev)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

static void history_get(const struct history *h, uint32_t i,
                        struct item_rev *out)
{
    const struct past *past = &h->at[i];

    out->main = past->main;
    out->sub = past->sub;
    out->bytes = past->bytes;
    out->tombstone = past->tombstone;
    if (i < h->first) {
        out->created = h->created;
        out->version = h->base + i + 1;
    } else {
        out->created = h->at[i - past->pos].main;
        out->version = (int64_t)past->pos + 1;
    }
}

static void get_newest(const struct item *item, struct item_rev *out)
{
    *out = (struct item_rev){.main = item->main,
                             .created = item->created,
                             .version = item->version,
                             .sub = item->sub,
                             .bytes = item->bytes,
                             .tombstone = item->tombstone};
}

uint32_t item_count(const struct item *item, int64_t rev)
{
    if (item->older == NULL)
        return item->main <= rev;
    if (has_only_put(item))
        return item->main <= rev ? 2 : item->created <= rev;
    return item->main <= rev ? item->older->len + 1
                             : history_count(item->older, rev);
}

void item_get(const struct item *item, uint32_t i, struct item_rev *out)
{
    if (has_only_put(item)) {
        struct item put = only_put_of(item);

        get_newest(i == 0 ? &put : item, out);
    } else if (item->older != NULL && i < item->older->len) {
        history_get(item->older, i, out);
    } else {
        get_newest(item, out);
    }
}

bool item_at(const struct item *item, int64_t rev, struct item_rev *out)
{
    uint32_t n;

    if (item->main <= rev) {
        get_newest(item, out);
        return true;
    }
    n = item_count(item, rev);
    if (n == 0)
        return false;
    item_get(item, n - 1, out);
    return true;
}

bool item_live_within(const struct item *item, int64_t rev, uint32_t changes,
                      struct item_rev *out)
{
    if (changes == 0)
        return item_live_at(item, rev, out);
    for (uint32_t n = item_count(item, rev + 1); n > 0; n--) {
        item_get(item, n - 1, out);
        if (out->main <= rev || out->sub < changes)
            return !out->tombstone;
    }
    return false;
}

bool item_reborn_at(const struct item *item, int64_t rev)
{
    const struct history *h = item->older;
    struct item_rev newest;

    if (h == NULL || has_only_put(item) || !item_live_at(item, rev, &newest) ||
        newest.created != rev)
        return false;
    for (uint32_t i = history_count(h, rev); i > 0; i--) {
        if (h->at[i - 1].main != rev)
            return false;
        if (h->at[i - 1].tombstone)
            return true;
    }
    return false;
}

/* Drops the oldest n revisions. n must be less than h->len. */
static void history_drop(struct history *h, uint32_t n)
{
    if (n < h->first) {
        h->base += n;
        h->first -= n;
    } else {
        struct item_rev oldest;
        uint32_t end = n;

        /* The remaining revisions begin in a later generation, which becomes
         * the oldest. */
        history_get(h, n, &oldest);
        h->created = oldest.created;
        h->base = oldest.version - 1;
        while (end < h->len && !h->at[end++].tombstone)
            ;
        h->first = end - n;
    }
    h->len -= n;
    memmove(h->at, h->at + n, h->len * sizeof(h->at[0]));
}

static void drop_oldest(struct item *item, uint32_t n)
{
    struct history *h = item->older;

    if (n == 0)
        return;
    if (n == h->len && h->lease == 0) {
        free(h);
        item->older = NULL;
        return;
    }
    for (uint32_t i = 0; i < n; i++) {
        h->bytes -= h->at[i].bytes;
        h->tombstones -= h->at[i].tombstone;
    }
    if (n == h->len)
        h->len = 0;
    else
        history_drop(h, n);
    /* Shrink only if over half of the capacity is unused, so that a frequently
     * written key keeps some spare entries. */
    if (h->cap > 2 * h->len + 2) {
        h->cap = h->len;
        item->older = mem_realloc(h, history_size(h->cap));
    }
}

enum item_left item_compact(struct item *item, int64_t rev)
{
    uint32_t n;

    if (item->main <= rev) {
        /* A key that was deleted before `rev` exists at no readable revision. A
         * tombstone exactly at `rev` is kept, as in etcd since 3.4.34 and
         * 3.5.16. */
        if (item->tombstone && item->main < rev)
            return ITEM_GONE;
        if (has_only_put(item))
            item->older = NULL;
        else if (item->older != NULL)
            drop_oldest(item, item->older->len);
        return ITEM_KEPT;
    }
    if (item->older == NULL)
        return ITEM_NEWER;
    if (has_only_put(item))
        return item->created <= rev ? ITEM_KEPT : ITEM_NEWER;
    n = history_count(item->older, rev);
    if (n == 0)
        return ITEM_NEWER;
    /* The key was deleted before `rev`, and put again after it. */
    if (item->older->at[n - 1].tombstone && item->older->at[n - 1].main < rev) {
        drop_oldest(item, n);
        return ITEM_NEWER;
    }
    drop_oldest(item, n - 1);
    return ITEM_KEPT;
}
