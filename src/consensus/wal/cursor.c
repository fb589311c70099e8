/* Reads the committed entries of a WAL that its member is appending to and purging.
 *
 * A later record can replace an entry, so entries are pending until one of these shows
 * that they are committed: a hard state, a snapshot record, or an entry with the term of
 * the caller's commit position and no higher index (Raft's log matching property). */
#include "chorad/wal.h"

#include "direct_source.h"
#include "replay.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* A record that is being written is invalid for a moment. One that stays invalid for
 * this many calls is damaged. */
#define INVALID_CALLS_MAX 5

struct wal_cursor {
    const char *dir;
    struct wal_name name;
    char *path; /* NULL before the first read */
    struct wal_direct_source direct;
    struct wal_reader reader;
    unsigned invalid_calls;

    uint64_t next;      /* the index to return next */
    uint64_t committed; /* pending entries up to this index are final */
    struct buf
        entries; /* of struct raft_entry; entry `next` is at `returned` */
    size_t returned;
};

/* ---- pending entries ---- */

static struct raft_entry *cursor_entries(const struct wal_cursor *c)
{
    return (void *)c->entries.data;
}

static uint64_t pending_end(const struct wal_cursor *c)
{
    return c->next + c->entries.len / sizeof(struct raft_entry) - c->returned;
}

static bool is_pending(const struct wal_cursor *c, struct wal_position at)
{
    return at.index >= c->next && at.index < pending_end(c) &&
           cursor_entries(c)[c->returned + at.index - c->next].term == at.term;
}

static void drop_pending_from(struct wal_cursor *c, uint64_t index)
{
    while (pending_end(c) > c->next && pending_end(c) > index) {
        c->entries.len -= sizeof(struct raft_entry);
        raft_entry_unref((void *)(c->entries.data + c->entries.len));
    }
}

static void drop_returned(struct wal_cursor *c)
{
    size_t bytes = c->returned * sizeof(struct raft_entry);

    if (bytes == 0)
        return;
    for (size_t i = 0; i < c->returned; i++)
        raft_entry_unref(&cursor_entries(c)[i]);
    c->entries.len -= bytes;
    memmove(c->entries.data, c->entries.data + bytes, c->entries.len);
    c->returned = 0;
}

static uint64_t pending_up_to(const struct wal_cursor *c, uint64_t index)
{
    return index < pending_end(c) ? index : pending_end(c) - 1;
}

static int entry_is_gone(const struct wal_cursor *c, struct errmsg *msg)
{
    return err_set(msg, ERR_NOTFOUND, "entry %" PRIu64 " is not in the WAL",
                   c->next);
}

/* ---- records ---- */

static int add_pending(struct wal_cursor *c, struct bytes data)
{
    struct raft_entry entry;

    if (raftpb_entry_get(&entry, data, c->reader.window) < 0)
        return ERR_CORRUPT;
    drop_pending_from(c, entry.index);
    if (entry.index == pending_end(c)) {
        buf_append(&c->entries, &entry, sizeof(entry));
        return 0;
    }
    raft_entry_unref(&entry);
    return entry.index < c->next ? 0 : ERR_NOTFOUND;
}

/* Handles a snapshot record. One at or after `next` that matches no pending
 * entry came from the leader and replaced the entries up to its index, so the
 * result is ERR_NOTFOUND. */
static int pass_snapshot(struct wal_cursor *c, struct bytes data)
{
    struct wal_snapshot snapshot;

    if (wal_snapshot_get(&snapshot, data) < 0)
        return ERR_CORRUPT;
    raft_conf_state_close(&snapshot.conf_state);
    if (snapshot.index < c->next)
        return 0;
    if (!is_pending(c, (struct wal_position){snapshot.index, snapshot.term}))
        return ERR_NOTFOUND;
    c->committed = snapshot.index;
    return 0;
}

static int pass_record(struct wal_cursor *c, const struct wal_record *record,
                       struct errmsg *msg)
{
    struct raft_hard_state state = {0};
    int err = 0;

    if (record->type == WAL_ENTRY) {
        err = add_pending(c, record->data);
    } else if (record->type == WAL_SNAPSHOT) {
        err = pass_snapshot(c, record->data);
    } else if (record->type == WAL_STATE) {
        err = raftpb_hard_state_get(&state, record->data);
        c->committed = pending_up_to(c, state.commit);
    }
    if (err == ERR_NOTFOUND)
        return entry_is_gone(c, msg);
    return err < 0 ? wal_reader_damaged(&c->reader, msg, "malformed record")
                   : 0;
}

/* ---- segments ---- */

/* Finds the segment after the current one or, before the first read, the
 * segment that holds entry `next`. */
static int find_next_segment(const struct wal_cursor *c, struct wal_name *out,
                             bool *found, struct errmsg *msg)
{
    struct wal_name *names = NULL;
    size_t count = 0;
    int err = wal_dir_list(c->dir, &names, &count, msg);

    *found = false;
    for (size_t i = 0; i < count; i++) {
        if (c->path == NULL ? names[i].index <= c->next
                            : names[i].seq > c->name.seq && !*found) {
            *out = names[i];
            *found = true;
        }
    }
    free(names);
    return err;
}

/* Discards what was read ahead, and finds the file's current size. */
static int reload_segment(struct wal_cursor *c, struct errmsg *msg)
{
    int err;

    wal_reader_close(&c->reader);
    c->reader.ended = false;
    wal_direct_close(&c->direct);
    err = wal_direct_open(&c->direct, c->path, msg);
    if (err == 0 && c->direct.source.size < c->reader.offset)
        return entry_is_gone(c, msg);
    return err;
}

static int enter_segment(struct wal_cursor *c, struct wal_name name,
                         struct errmsg *msg)
{
    free(c->path);
    c->name = name;
    c->path = wal_segment_path(c->dir, name);
    /* No segment is read as `last`, so an invalid record is always an error and
     * never a torn write. read_again decides whether to retry. */
    wal_reader_next_segment(&c->reader, &c->direct.source, false);
    return reload_segment(c, msg);
}

/* Opens the segment that holds entry `next` if none is open. Otherwise a read
 * has found no valid record: reads again from the file's current contents, and
 * switches to the next segment if this one has ended. */
static int read_again(struct wal_cursor *c, struct wal_record *record,
                      bool *got, struct errmsg *msg)
{
    struct wal_name name;
    bool complete;
    /* The next segment is looked up before the read. If it exists, the current
     * segment has stopped growing, so the read sees all of it. */
    int err = find_next_segment(c, &name, &complete, msg);

    *got = false;
    if (err < 0)
        return err;
    if (c->path == NULL)
        return complete ? enter_segment(c, name, msg) : entry_is_gone(c, msg);
    err = reload_segment(c, msg);
    if (err < 0)
        return err;
    err = wal_reader_next(&c->reader, record, msg);
    if (err < 0)
        return complete || ++c->invalid_calls >= INVALID_CALLS_MAX ? err
                                                                   : ERR_AGAIN;
    *got = !c->reader.ended;
    if (*got)
        return 0;
    return complete ? enter_segment(c, name, msg) : ERR_AGAIN;
}

static int advance_cursor(struct wal_cursor *c, struct errmsg *msg)
{
    struct wal_record record;
    bool got = c->path != NULL &&
               wal_reader_next(&c->reader, &record, msg) == 0 &&
               !c->reader.ended;
    int err = got ? 0 : read_again(c, &record, &got, msg);

    if (err < 0 || !got)
        return err;
    c->invalid_calls = 0;
    return pass_record(c, &record, msg);
}

/* ---- the cursor ---- */

struct wal_cursor *wal_cursor_open(const char *dir, uint64_t first)
{
    struct wal_cursor *c = mem_zalloc(sizeof(*c));

    c->dir = dir;
    c->next = first;
    return c;
}

uint64_t wal_cursor_index(const struct wal_cursor *c)
{
    return c->next;
}

int wal_cursor_next(struct wal_cursor *c, struct wal_position commit,
                    struct raft_entry *out, struct errmsg *msg)
{
    while (c->committed < c->next) {
        struct wal_position at = {pending_up_to(c, commit.index), commit.term};
        int err;

        if (is_pending(c, at)) {
            c->committed = at.index;
            break;
        }
        drop_returned(c);
        err = advance_cursor(c, msg);
        if (err < 0)
            return err;
    }
    *out = cursor_entries(c)[c->returned++];
    c->next++;
    return 0;
}

void wal_cursor_close(struct wal_cursor *c)
{
    if (c == NULL)
        return;
    drop_pending_from(c, 0);
    drop_returned(c);
    buf_close(&c->entries);
    wal_reader_close(&c->reader);
    wal_direct_close(&c->direct);
    free(c->path);
    free(c);
}
