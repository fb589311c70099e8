/* Removes compacted revisions from the index, in chunks that hold the lock
 * briefly. It lists the dropped revisions, so that no record has to be looked
 * up in the index later. */
#include "compaction.h"

/* The limits of one chunk, during which readers and the event loop wait for the
 * lock. */
#define CHUNK_ITEMS 64
#define CHUNK_BYTES 1048576 /* of removed keys */
#define CHUNK_DROPPED_REVS 1024
/* Each chunk counts as at least this many revisions of a step's budget, so that
 * a step also ends if it drops nothing. */
#define CHUNK_COST 4

/* Adds to c->dropped the item's revisions up to c->request.rev, except the
 * newest of them: that one is either kept, or a tombstone that compact_store.c
 * deletes anyway. Returns false if they do not all fit into `max` entries. The
 * next chunk then continues with this key, whose old revisions cannot change
 * meanwhile. */
static bool note_dropped(struct compaction *c, const struct item *item,
                         size_t max)
{
    uint32_t n = item_count(item, c->request.rev);

    for (; c->noted + 1 < n; c->noted++) {
        struct item_rev at;

        if (c->n_dropped == max)
            return false;
        item_get(item, c->noted, &at);
        c->dropped[c->n_dropped++] = (struct mvcc_rev){at.main, at.sub};
    }
    c->noted = 0;
    return true;
}

/* Compacts one chunk of the index under the lock. Returns false at the end of
 * the index. */
static bool compact_chunk(struct compaction *c)
{
    struct mvcc *mvcc = c->mvcc;
    size_t ends[CHUNK_ITEMS];
    const struct item *item = NULL;
    struct index_cursor cursor;
    size_t start = 0;
    size_t notes_max = c->n_dropped + CHUNK_DROPPED_REVS;
    size_t n_gone = 0;

    /* Grow the array before taking the lock, because that may copy
     * megabytes. */
    c->dropped =
        mem_grow(c->dropped, &c->cap_dropped, notes_max, sizeof(c->dropped[0]));
    pthread_rwlock_wrlock(&mvcc->lock);
    index_seek(&mvcc->index, bytes_of(c->resume.data, c->resume.len),
               c->resumes && c->noted == 0, bytes_of(NULL, 0), &cursor);
    for (size_t n = 0; n < CHUNK_ITEMS && c->gone.len < CHUNK_BYTES &&
                       c->n_dropped < notes_max;
         n++) {
        struct item_rev newest;
        enum item_left left;

        item = index_next(&cursor);
        if (item == NULL || !note_dropped(c, item, notes_max))
            break;
        c->any_live =
            c->any_live || (item_live_at(item, c->request.rev, &newest) &&
                            !item_reborn_at(item, c->request.rev));
        left =
            index_compact(&mvcc->index, &cursor, c->request.rev, &c->scratch);
        c->any_kept = c->any_kept || left == ITEM_KEPT;
        if (left != ITEM_GONE)
            continue;
        index_key(&cursor, &c->gone);
        ends[n_gone++] = c->gone.len;
    }
    if (item != NULL) {
        c->resume.len = 0;
        index_key(&cursor, &c->resume);
    }
    /* Remove keys only after the walk, because a removal invalidates the
     * cursor. */
    for (size_t i = 0; i < n_gone; i++) {
        index_remove(&mvcc->index,
                     bytes_of(c->gone.data + start, ends[i] - start));
        start = ends[i];
    }
    c->gone.len = 0;
    c->resumes = true;
    pthread_rwlock_unlock(&mvcc->lock);
    return item != NULL;
}

bool compaction_step_index(struct compaction *c, size_t budget)
{
    size_t enough = c->n_dropped + budget;

    /* The first chunk starts at the empty key, which a restored snapshot may
     * have. Give that key a non-NULL pointer. */
    buf_reserve(&c->resume, 1);
    for (size_t i = 0; i < budget / CHUNK_COST && c->n_dropped < enough; i++)
        if (!compact_chunk(c))
            return true;
    return false;
}
