/* Reads past changes in revision order, mainly for watchers. They come from the
 * store, and then from the tail: the records that are not flushed yet. Also
 * finds the changes of one range in the index. */
#include "internal.h"

#include "record.h"
#include <stdlib.h>

/* The most tail entries that are copied while the lock is held. */
#define CHUNK_ENTRIES 256
/* The most keys that are searched while the lock is held. */
#define SEARCH_CHUNK_KEYS 2048

struct changes {
    struct mvcc_reader *reader;
    mvcc_change_cb visit;
    void *arg;
    int64_t to;
    int64_t left; /* main revisions that may still be started */
    size_t room;  /* bytes of records until no further revision is started */
    int64_t last; /* the main revision visited last */
    int64_t next; /* the first main revision not visited */
    bool pinned;
    bool full; /* the limit of revisions or bytes is reached */
    bool done; /* the range has no more changes */
    int err;   /* from `visit`, or from a damaged record */
};

/* Passes one change to the visitor, and returns false to stop. The limits apply
 * only between main revisions, because a watcher resumes at the next revision
 * and would miss the rest of a partial one. */
static bool pass_change(struct changes *c, const struct rev_key *at,
                        struct bytes record)
{
    struct mvcc_change change = {.rev = at->rev,
                                 .tombstone = at->tombstone,
                                 .key = record_key(record),
                                 .record = record};

    if (at->rev.main != c->last) {
        if (c->left == 0 || c->room == 0) {
            c->full = true;
            c->next = at->rev.main;
            return false;
        }
        c->left--;
        c->last = at->rev.main;
    }
    c->room -= record.len < c->room ? record.len : c->room;
    c->err = c->visit(c->arg, &change);
    return c->err == 0;
}

static int pass_stored(void *arg, struct bytes key, struct bytes record)
{
    struct changes *c = arg;
    struct rev_key at;

    if (rev_decode(key, &at) != 0) {
        c->err = ERR_CORRUPT;
        return STORE_ENOUGH;
    }
    if (at.rev.main > c->to)
        return STORE_ENOUGH;
    return pass_change(c, &at, record) ? 0 : STORE_ENOUGH;
}

/* Visits the stored changes from `from` up to, but excluding, `tail_main`. The
 * tail is trimmed only at transaction boundaries, so the store has every main
 * revision before the tail's first. */
static int pass_from_store(struct changes *c, struct mvcc_rev from,
                           int64_t tail_main)
{
    int64_t to = c->to;
    uint8_t space[REV_KEY_MAX];
    struct rev_key at = {.rev = from};
    int err = store_read_begin(c->reader->store);

    if (err < 0)
        return err;
    if (c->to >= tail_main)
        c->to = tail_main - 1;
    err = store_scan(c->reader->store, STORE_KEY, rev_encode(at, space),
                     pass_stored, c);
    store_read_end(c->reader->store);
    c->to = to;
    return err < 0 ? err : c->err;
}

/* Copies up to CHUNK_ENTRIES tail entries, starting at `from`, and returns
 * their number. Needs the lock. */
static size_t take_entries(struct changes *c, const struct mvcc_rev *from)
{
    const struct tail *tail = &c->reader->mvcc->tail;
    size_t i = tail_search(tail, from->main, (uint32_t)from->sub);
    size_t n = 0;

    for (; i < tail->len && n < CHUNK_ENTRIES; i++) {
        const struct tail_entry *entry = tail_at(tail, i);

        if (entry->main > c->to)
            break;
        c->reader->entries[n++] = *entry;
    }
    return n;
}

static void pass_entries(struct changes *c, size_t n, struct mvcc_rev *from)
{
    for (size_t i = 0; i < n; i++) {
        const struct tail_entry *entry = &c->reader->entries[i];
        struct rev_key at = {.rev = {entry->main, entry->sub},
                             .tombstone = entry->tombstone};

        if (!pass_change(c, &at, tail_record(entry)))
            return;
        /* A transaction can be longer than a chunk, so the next chunk may
         * resume in the middle of it. */
        *from = (struct mvcc_rev){entry->main, (int64_t)entry->sub + 1};
    }
}

/* Visits one chunk of the tail, or the stored changes before the tail, and
 * advances *from. */
static int pass_some(struct changes *c, struct mvcc_rev *from)
{
    struct mvcc *mvcc = c->reader->mvcc;
    int64_t begin = from->main;
    int64_t tail_main;
    size_t n;
    int err;

    /* The tail's records stay in memory until reader_exit, even if a flush
     * removes them from the tail. */
    reader_enter(c->reader);
    pthread_rwlock_rdlock(&mvcc->lock);
    if (begin < oldest_readable(mvcc, c->pinned)) {
        pthread_rwlock_unlock(&mvcc->lock);
        reader_exit(c->reader);
        return ERR_COMPACTED;
    }
    tail_main = tail_first_main(&mvcc->tail);
    n = begin < tail_main ? 0 : take_entries(c, from);
    pthread_rwlock_unlock(&mvcc->lock);

    if (begin >= tail_main) {
        pass_entries(c, n, from);
        reader_exit(c->reader);
        c->done = n == 0;
        return c->err;
    }
    reader_exit(c->reader);
    err = pass_from_store(c, *from, tail_main);
    /* If the tail has been trimmed meanwhile, the next step reads the trimmed
     * records from the store. */
    *from = (struct mvcc_rev){tail_main, 0};
    c->done = tail_main > c->to;
    /* A concurrent compaction may have deleted records before the scan saw
     * them. */
    if (err >= 0 && begin < oldest_readable(mvcc, c->pinned))
        err = ERR_COMPACTED;
    return err;
}

int mvcc_changes(struct mvcc_reader *reader, const struct mvcc_past *past,
                 mvcc_change_cb visit, void *arg, int64_t *next)
{
    int64_t current = mvcc_revision(reader->mvcc);
    struct mvcc_rev at = {.main = past->from < 1 ? 1 : past->from,
                          .sub = past->from_sub};
    struct changes c = {.reader = reader,
                        .visit = visit,
                        .arg = arg,
                        .to = past->to < current ? past->to : current,
                        .left = past->max_revs,
                        .room =
                            past->max_bytes > 0 ? past->max_bytes : SIZE_MAX,
                        .last = -1,
                        .pinned = past->pinned};
    int err = 0;

    if (past->from < oldest_readable(reader->mvcc, past->pinned))
        return ERR_COMPACTED;
    /* Allocated on first use, because most readers never read changes. */
    if (reader->entries == NULL)
        reader->entries = mem_alloc(CHUNK_ENTRIES * sizeof(*reader->entries));
    c.next = c.to + 1;
    c.done = at.main > c.to;
    while (err == 0 && !c.done && !c.full)
        err = pass_some(&c, &at);
    *next = c.next;
    return err;
}

/* ---- searching the index ---- */

struct searcher {
    struct mvcc_search *search;
    int64_t budget;
    mvcc_found_cb found;
    void *arg;
};

static void search_item(struct searcher *s, const struct item *item)
{
    s->budget--;
    if (item->main < s->search->from)
        return;
    for (uint32_t i = item_count(item, s->search->to); i > 0; i--) {
        struct item_rev rev;

        item_get(item, i - 1, &rev);
        if (rev.main < s->search->from)
            return;
        s->budget--;
        s->found(s->arg, (struct mvcc_rev){rev.main, rev.sub});
    }
}

/* Searches the next keys, and empties `resume` after the last. Needs the lock. */
static void search_chunk(struct searcher *s, const struct index *index)
{
    struct mvcc_search *search = s->search;
    struct buf *resume = &search->resume;
    struct bytes start =
        resume->len > 0 ? bytes_of(resume->data, resume->len) : search->key;
    struct index_cursor cursor;
    const struct item *item;
    struct bytes end;

    if (!range_bounds(search->end, &end)) {
        item = index_find(index, start, &cursor.room);
        if (item != NULL)
            search_item(s, item);
        return;
    }
    index_seek(index, start, false, end, &cursor);
    resume->len = 0;
    for (size_t n = 0; (item = index_next(&cursor)) != NULL; n++) {
        if (n == SEARCH_CHUNK_KEYS || s->budget <= 0) {
            index_key(&cursor, resume);
            return;
        }
        search_item(s, item);
    }
}

bool mvcc_search_changes(struct mvcc_reader *reader, struct mvcc_search *search,
                         int64_t *budget, mvcc_found_cb found, void *arg)
{
    struct searcher s = {search, *budget, found, arg};
    struct mvcc *mvcc = reader->mvcc;

    do {
        int64_t pruned;

        pthread_rwlock_rdlock(&mvcc->lock);
        /* A compaction also removes some changes of its own revision. */
        pruned = oldest_readable(mvcc, true);
        if (search->from <= pruned)
            search->from = pruned + 1;
        search_chunk(&s, &mvcc->index);
        pthread_rwlock_unlock(&mvcc->lock);
    } while (search->resume.len > 0 && s.budget > 0);
    *budget = s.budget;
    return search->resume.len == 0;
}
