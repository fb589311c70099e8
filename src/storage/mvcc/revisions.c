/* Lists the revisions of a range's keys from the index, without reading a record. */
#include "internal.h"

/* The lock is released after the key with which this many keys and changes are visited. */
#define REVISIONS_PER_LOCK 4096

struct revision_walk {
    const struct mvcc_search *search;
    mvcc_revision_cb visit;
    void *arg;
    struct buf key;
    size_t work;
};

static void walk_item_revisions(struct revision_walk *walk,
                                const struct item *item, struct bytes key)
{
    for (uint32_t i = item_count(item, walk->search->to); i > 0; i--) {
        struct item_rev rev;

        item_get(item, i - 1, &rev);
        if (rev.main < walk->search->from)
            return;
        walk->work++;
        walk->visit(walk->arg, key, rev.main, rev.tombstone);
    }
}

/* Starts at walk->key, and returns true if it has left the next key there. Needs the lock. */
static bool walk_some_revisions(struct revision_walk *walk,
                                const struct index *index)
{
    struct bytes start = bytes_of(walk->key.data, walk->key.len);
    struct index_cursor cursor;
    const struct item *item;
    struct bytes end;

    if (!range_bounds(walk->search->end, &end)) {
        item = index_find(index, start, &cursor.room);
        if (item != NULL)
            walk_item_revisions(walk, item, start);
        return false;
    }
    index_seek(index, start, false, end, &cursor);
    for (walk->work = 0; (item = index_next(&cursor)) != NULL; walk->work++) {
        walk->key.len = 0;
        index_key(&cursor, &walk->key);
        if (walk->work >= REVISIONS_PER_LOCK)
            return true;
        if (item->main >= walk->search->from)
            walk_item_revisions(walk, item,
                                bytes_of(walk->key.data, walk->key.len));
    }
    return false;
}

void mvcc_visit_revisions(struct mvcc_reader *reader,
                          const struct mvcc_search *search,
                          mvcc_revision_cb visit, void *arg)
{
    struct revision_walk walk = {.search = search, .visit = visit, .arg = arg};
    struct mvcc *mvcc = reader->mvcc;
    bool has_more = true;

    buf_append(&walk.key, search->key.data, search->key.len);
    while (has_more) {
        pthread_rwlock_rdlock(&mvcc->lock);
        has_more = walk_some_revisions(&walk, &mvcc->index);
        pthread_rwlock_unlock(&mvcc->lock);
    }
    buf_close(&walk.key);
}
