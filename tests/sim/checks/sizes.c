/* Recounts the bytes of a member's records, from its index and from its store. */
#include "sizes.h"

#include "folder_sizes.h"
#include "node/internal.h"
#include "plants/plant.h"
#include "storage/mvcc/internal.h"
#include "storage/mvcc/record.h"

#include <stdlib.h>

PLANT(forgets_deleted_keys, "usage-without-deleted",
      "the usage leaves out the history of deleted keys",
      "but a recount gives");

SIM_WRAP(struct mvcc_usage, item_usage, const struct item *item, size_t key_len)
{
    return forgets_deleted_keys.on && item->tombstone
               ? (struct mvcc_usage){0}
               : __real_item_usage(item, key_len);
}

static void expect_usage(const struct life *life, const char *what,
                         struct mvcc_usage got, struct mvcc_usage want)
{
    SIM_RULE(got.keys == want.keys && got.live_bytes == want.live_bytes &&
                 got.history_bytes == want.history_bytes,
             "%u counts %" PRIu64 " keys, %" PRIu64 " live and %" PRIu64
             " history bytes for %s, but a recount gives %" PRIu64 ", %" PRIu64
             " and %" PRIu64,
             life->slot, got.keys, got.live_bytes, got.history_bytes, what,
             want.keys, want.live_bytes, want.history_bytes);
}

/* Adds a key's next record. */
static void add_record(struct mvcc_usage *usage, size_t bytes, bool tombstone)
{
    usage->history_bytes += usage->live_bytes + (tombstone ? bytes : 0);
    usage->live_bytes = tombstone ? 0 : bytes;
    usage->keys = !tombstone;
}

/* ---- from the index ---- */

static struct mvcc_usage recount_item(const struct item *item, struct bytes key)
{
    struct mvcc_usage usage = {0};
    struct record tombstone;

    record_encode(&tombstone, &(struct mvcc_fields){.key = key});
    for (uint32_t i = 0; i < item_count(item, INT64_MAX); i++) {
        struct item_rev rev;

        item_get(item, i, &rev);
        add_record(&usage, rev.tombstone ? tombstone.len : rev.bytes,
                   rev.tombstone);
    }
    return usage;
}

/* Tasks switch only while the index is consistent, so this needs no lock. */
static void recount_index(const struct life *life, const struct index *index)
{
    const struct bytes none = bytes_of("", 0);
    struct mvcc_usage sum = {0};
    struct index_cursor cursor;
    const struct item *item;
    struct buf key = {0};

    index_seek(index, none, false, bytes_of(NULL, 0), &cursor);
    for (size_t n = 0; (item = index_next(&cursor)) != NULL; n++) {
        key.len = 0;
        index_key(&cursor, &key);
        if (n % 16 == 1)
            expect_usage(
                life, "the keys before one",
                index_usage(index, none, bytes_of(key.data, key.len), 0), sum);
        mvcc_usage_add(&sum, recount_item(item, bytes_of(key.data, key.len)));
    }
    expect_usage(life, "its index",
                 index_usage(index, none, bytes_of(NULL, 0), 0), sum);
    buf_close(&key);
}

void sizes_step(const struct life *life)
{
    static struct checked {
        const struct life *life;
        uint64_t swaps;
        int64_t compacted;
    } checked[SIM_SLOTS];
    const struct mvcc *mvcc = life->node->domain.mvcc;
    struct checked now = {life, mvcc->swaps, mvcc->finished};
    struct checked *last = &checked[life->slot];

    if (last->life == life && last->swaps == now.swaps &&
        last->compacted == now.compacted)
        return;
    *last = now;
    recount_index(life, &mvcc->index);
}

/* ---- from the store ---- */

struct recount {
    struct arena arena;
    struct stored_key *keys; /* sorted */
    size_t n;
    size_t cap;
    size_t visited;
    bool differs; /* a key of the index does not match */
};

static struct stored_key *find_stored_key(struct recount *r, struct bytes key)
{
    size_t at = 0;
    size_t hi = r->n;

    while (at < hi) {
        size_t mid = at + (hi - at) / 2;

        if (bytes_cmp(r->keys[mid].key, key) < 0)
            at = mid + 1;
        else
            hi = mid;
    }
    if (at < r->n && bytes_cmp(r->keys[at].key, key) == 0)
        return &r->keys[at];
    r->keys = mem_grow(r->keys, &r->cap, r->n + 1, sizeof(*r->keys));
    memmove(r->keys + at + 1, r->keys + at, (r->n++ - at) * sizeof(*r->keys));
    r->keys[at] = (struct stored_key){
        .key = bytes_of(arena_dup(&r->arena, key.data, key.len), key.len)};
    return &r->keys[at];
}

static int add_stored_record(void *arg, struct bytes key, struct bytes record)
{
    struct rev_key at;
    int err = rev_decode(key, &at);

    if (err == 0)
        add_record(&find_stored_key(arg, record_key(record))->usage, record.len,
                   at.tombstone);
    return err;
}

static int match_key(void *arg, struct bytes key, struct mvcc_usage usage)
{
    struct recount *r = arg;
    const struct stored_key *stored = &r->keys[r->visited];

    r->differs |= r->visited == r->n || bytes_cmp(stored->key, key) != 0 ||
                  memcmp(&stored->usage, &usage, sizeof(usage)) != 0;
    r->visited++;
    return r->differs ? MVCC_ENOUGH : 0;
}

/* Returns false if a write or a compaction came in between. */
static bool try_recount(const struct life *life, struct recount *r)
{
    const struct domain *domain = &life->node->domain;
    struct mvcc *mvcc = domain->mvcc;
    int64_t rev = mvcc_revision(mvcc);
    int64_t compacted = mvcc_compacted(mvcc);
    struct mvcc_usage sum = {0};
    struct mvcc_usage total;
    struct mvcc_reader *reader;
    struct store_size size;
    bool folders_match;

    if (mvcc_is_compacting(mvcc))
        return false;
    SIM_RULE(store_flush_wait(domain->store) == 0 &&
                 store_load(domain->store, STORE_KEY, add_stored_record, r) ==
                     0 &&
                 mvcc_reader_open(mvcc, &reader) == 0,
             "%u cannot read its records", life->slot);
    (void)mvcc_visit_usage(reader, &(struct mvcc_range){.key = bytes_of("", 0)},
                           match_key, r);
    mvcc_reader_close(reader);
    folders_match = folder_sizes_match(mvcc, r->keys, r->n);
    total = mvcc_total_usage(mvcc);
    size = store_size(domain->store);
    if (mvcc_revision(mvcc) != rev || mvcc_compacted(mvcc) != compacted ||
        mvcc->txn.open)
        return false;
    for (size_t i = 0; i < r->n; i++)
        mvcc_usage_add(&sum, r->keys[i].usage);
    expect_usage(life, "its store", total, sum);
    SIM_RULE(!r->differs && r->visited == r->n,
             "%u lists a key's usage, but a recount gives another", life->slot);
    SIM_RULE(folders_match,
             "%u measures or finds a folder that a recount does not confirm",
             life->slot);
    SIM_RULE(mvcc_usage_bytes(sum) < size.in_use &&
                 size.in_use <= size.occupied && size.occupied <= size.total,
             "%u has %" PRIu64 " bytes of records, and %" PRIu64
             " in use of %" PRIu64,
             life->slot, mvcc_usage_bytes(sum), size.in_use, size.total);
    return true;
}

void sizes_check_store(const struct life *life)
{
    for (bool is_done = false; !is_done;) {
        struct recount r = {0};

        r.keys = mem_grow(NULL, &r.cap, 1, sizeof(*r.keys));
        is_done = try_recount(life, &r);
        free(r.keys);
        arena_close(&r.arena);
        if (!is_done)
            task_sleep(50 * SIM_MS);
    }
}
